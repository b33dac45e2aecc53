package compat

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// MONITOR shows reads, PINGs and aborted transactions too, though replicas and the proxy could answer them, and
// nothing that the proxy asks by itself. CLIENT PAUSE holds them up.
func TestMonitorAndPauseConcernAllRequests(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, harness.Fast+noFailover)
	c.AwaitHealthy()
	harness.MustDo(t, c.Proxy(), "SET", "k", "v")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	monitor := harness.Dial(t, c.Proxy(), client.Options{})
	if _, err := monitor.Do(ctx, "MONITOR"); err != nil {
		t.Fatal(err)
	}
	harness.MustDo(t, c.Proxy(), "GET", "k")
	harness.MustDo(t, c.Proxy(), "PING")
	harness.WantNext(t, "a transaction", harness.Pipelined(t, c.Proxy(), []string{"MULTI"}, []string{"GET"}, []string{"EXEC"}), "OK", "-ERR wrong number", "-EXECABORT")
	for _, want := range []string{`"GET" "k"`, `"PING"`, `"multi"`, `"exec"`} {
		for line := ""; !strings.Contains(line, want); {
			v, err := monitor.Receive(ctx)
			if err != nil {
				t.Fatalf("MONITOR does not show %s: %v", want, err)
			}
			if line = v.Text; strings.Contains(line, `"INFO"`) {
				t.Errorf("MONITOR shows what the proxy asks: %s", line)
			}
		}
	}
	monitor.Close()

	const pause = time.Second
	began := time.Now()
	harness.MustDo(t, c.Proxy(), "CLIENT", "PAUSE", fmt.Sprint(pause.Milliseconds()))
	ping := harness.Pipelined(t, c.Proxy(), []string{"PING"})
	get := harness.Pipelined(t, c.Proxy(), []string{"GET", "k"})
	harness.WantNext(t, "PING", ping, "PONG")
	if waited := time.Since(began); waited < pause {
		t.Errorf("PING was answered %v after the pause began", waited)
	}
	harness.WantNext(t, "GET", get, "v")
}
