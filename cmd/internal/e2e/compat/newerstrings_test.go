package compat

import (
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// The string commands of newer servers and Valkey's names work in a running group.
func TestNewerStringsAndValkeyNames(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, noFailover)
	c.AwaitHealthy()
	proxy, master, sentinel := c.Proxy(), c.Master().Addr, c.Leader().Addr
	host, port, _ := net.SplitHostPort(master)
	// This replica runs to the end, because the feature level cannot rise until the sentinels have reached it.
	old := redistest.Start(t, "--replicaof", host, port).Addr

	t.Run("an older replica follows", func(t *testing.T) {
		wantAnswer(t, proxy, "OK", "SET", "synced", "yes")
		harness.AwaitKey(t, old, "synced", "yes")
		for _, request := range []string{
			"MSETEX 4 a 1 b 2 c 3 d 4 EX 1000", "SET a 5 IFEQ 1", "INCREX b BYINT 9 UBOUND 6 SATURATE", "DELEX c IFNE 0",
			"DELIFEQ d 4", "BITOP ANDOR e a b", "BITOP ONE f a", "SET synced again",
		} {
			harness.MustDo(t, proxy, strings.Fields(request)...)
		}
		harness.AwaitKey(t, old, "synced", "again")
		for _, addr := range []string{proxy, old} {
			for key, value := range map[string]string{"a": "5", "b": "6", "c": "", "d": "", "e": "4", "f": "5"} {
				wantAnswer(t, addr, value, "GET", key)
			}
		}
	})
	t.Run("scripts", func(t *testing.T) {
		const script = "return tostring(server == redis)"
		wantAnswer(t, proxy, "true", "EVAL", script, "0")
		wantAnswer(t, proxy, script, "SCRIPT", "SHOW", answerOf(t, proxy, "SCRIPT", "LOAD", script))
		testkit.AwaitReply(t, proxy, "lib ", `FUNCTION LOAD "#!lua name=lib\nserver.register_function('f', function() return server.call('PING') end)"`)
		wantAnswer(t, proxy, "PONG", "FCALL", "f", "0")
		if _, err := harness.Do(t, time.Minute, proxy, "SCRIPT", "SHOW", "none"); err == nil || !strings.HasPrefix(err.Error(), "NOSCRIPT") {
			t.Errorf("SCRIPT SHOW of an unknown script: %v", err)
		}
	})
	t.Run("clients", func(t *testing.T) {
		for _, addr := range []string{proxy, master, sentinel} {
			wantAnswer(t, addr, "OK", "CLIENT", "CAPA", "redirect", "other")
			wantAnswer(t, addr, "", "CLIENT", "LIST", "TYPE", "primary")
			harness.MustDo(t, addr, "CLIENT", "KILL", "TYPE", "primary")
		}
		if got := answerOf(t, c.Replicas()[0].Addr, "CLIENT", "LIST", "TYPE", "PRIMARY"); !strings.Contains(got, "flags=M") {
			t.Errorf("a replica lists %q as its primary", got)
		}
	})
	t.Run("sentinels", func(t *testing.T) {
		primaries, err := harness.Do(t, time.Minute, sentinel, "SENTINEL", "PRIMARIES")
		if err != nil || len(primaries.Elems) != 1 {
			t.Fatal(primaries, err)
		}
		group := primaries.Elems[0].Pairs()["name"].Text
		for _, sub := range []string{"PRIMARY", "GET-PRIMARY-ADDR-BY-NAME"} {
			if v, err := harness.Do(t, time.Minute, sentinel, "SENTINEL", sub, group); !slices.Contains(v.Strings(), port) {
				t.Errorf("SENTINEL %s: %v, %v", sub, v, err)
			}
		}
		harness.MustDo(t, sentinel, "SENTINEL", "IS-PRIMARY-DOWN-BY-ADDR", host, port, "0", "*")
		wantAnswer(t, sentinel, "OK", "SENTINEL", "SET", group, "primary-reboot-down-after-period", "0")
	})
}

func answerOf(t *testing.T, addr string, args ...string) string {
	t.Helper()
	v, err := harness.Do(t, time.Minute, addr, args...)
	if err != nil {
		t.Fatalf("%q at %s: %v", args, addr, err)
	}
	return v.Text
}

func wantAnswer(t *testing.T, addr, want string, args ...string) {
	t.Helper()
	if got := answerOf(t, addr, args...); got != want {
		t.Errorf("%q at %s: got %q, want %q", args, addr, got, want)
	}
}
