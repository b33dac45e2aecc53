package operations

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/drill"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
)

// The first minute of a new user: one command, one endpoint, a write, a read
// that a replica served, and nothing left behind.
func TestUpServesAtOnceAndLeavesNothing(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	start := time.Now()
	c := harness.StartCluster(t, "")
	if took := time.Since(start); took > time.Duration(10**harness.DrillSlack)*time.Second {
		t.Errorf("ready after %v; promised are 10 s, and %v times that passes here", took, *harness.DrillSlack)
	}
	harness.MustDo(t, c.Proxy(), "SET", "abc", "hahahahah")
	harness.AwaitValue(t, c.Proxy(), "abc", "hahahahah")
	c.AwaitHealthy()
	harness.Await(t, 10*time.Second, "the metrics show a read served by a replica", func() error {
		harness.MustDo(t, c.Proxy(), "GETRANGE", "abc", "0", "-1") // the master may answer a cheap read
		if harness.ProxyReads(t, c, "replica") == 0 {
			return fmt.Errorf("no read went to a replica")
		}
		return nil
	})
	harness.Await(t, 20*time.Second, "status lists the nodes", func() error {
		out, _, status := harness.Execute(t, time.Minute, "status", "--dir", c.Opts.Dir)
		if status != 0 || !strings.Contains(out, "master "+harness.Local(c.Opts.NodePort)) || strings.Count(out, "replica") < 2 {
			return fmt.Errorf("status %d:\n%s", status, out)
		}
		return nil
	})
	for _, port := range []int{c.Opts.ProxyPort, c.Opts.NodePort, c.Opts.SentinelPort} {
		awaitOutput(c, 0, "", "health", harness.Local(port))
	}
	c.Stop()
	if _, _, status := harness.Execute(t, time.Minute, "health", c.Proxy()); status != 1 {
		t.Errorf("health of a stopped proxy: status %d, want 1", status)
	}
	if _, err := os.Stat(filepath.Join(c.Opts.Dir, up.StateFile)); err == nil {
		t.Error("up.json is left")
	}
}

func TestDataIsTiedToItsPorts(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--nodes 1 --sentinels 1")
	c.Stop()
	out, err := exec.Command(harness.Program(), append([]string{"up", "--dir", c.Opts.Dir, "--nodes", "1", "--sentinels", "1"},
		strings.Fields(harness.ClusterPorts(t)+" --node-port 9")...)...).CombinedOutput()
	if want := fmt.Sprintf("--node-port %d", c.Opts.NodePort); err == nil || !strings.Contains(string(out), want) {
		t.Errorf("%v\n%s\nshould name %s", err, out, want)
	}
}

func TestBadInputIsNamed(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	busy := harness.StartCluster(t, "--nodes 1 --sentinels 1")
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	busyPort := strconv.Itoa(busy.Opts.ProxyPort)
	for _, tc := range []struct {
		name string
		args []string
		want []string
	}{
		{"a taken port, up", append(strings.Fields("up --dir "+t.TempDir()+" "+harness.ClusterPorts(t)), "--proxy-port", busyPort), []string{busyPort, "--proxy-port"}},
		{"a taken port, node", []string{"node", "--dir", t.TempDir(), "--port", busyPort, "--control-port", "0"}, []string{busyPort, "address already in use"}},
		{"a taken port, proxy", []string{"proxy", "--port", busyPort, "--master", "127.0.0.1:1"}, []string{busyPort, "address already in use"}},
		{"a directory that cannot be", []string{"node", "--port", "0", "--dir", file}, []string{file}},
		{"an unknown key", []string{"node", "--maxmemry", "1gb"}, []string{"maxmemry", "maxmemory"}},
		{"a key of another part", []string{"proxy", "--appendonly", "yes"}, []string{"appendonly", "node"}},
		{"a wrong value", []string{"node", "--port", "many"}, []string{"port"}},
		{"a sentinel that does not list itself", []string{"sentinel", "--dir", t.TempDir(), "--raft.id", "s9",
			"--raft.members", "s1=127.0.0.1:1 s2=127.0.0.1:2 s3=127.0.0.1:3"}, []string{"s9"}},
		{"a sentinel alone", []string{"sentinel", "--dir", t.TempDir()}, []string{"members"}},
		{"an unknown command", []string{"nod"}, []string{"nod"}},
		{"an unknown drill", []string{"drill", "kill-everyone"}, []string{"kill-everyone"}},
		{"no group", []string{"status", "--dir", t.TempDir()}, []string{"holdfast up"}},
	} {
		out, stderr, status := harness.Execute(t, time.Minute, tc.args...)
		if status == 0 {
			t.Errorf("%s: status 0", tc.name)
		}
		for _, want := range tc.want {
			if !strings.Contains(out+stderr, want) {
				t.Errorf("%s: no %q in %q", tc.name, want, out+stderr)
			}
		}
		if strings.Contains(stderr, "goroutine ") {
			t.Errorf("%s: a stack trace: %s", tc.name, stderr)
		}
	}
	if got := harness.MustDo(t, busy.Proxy(), "PING"); got != "PONG" {
		t.Errorf("the group that held the port: %q", got)
	}
}

func TestPasswordOfAURLIsNotQuoted(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	for _, line := range []string{"health", "health --ready", "health --alive", "status", "status --sentinel", "status --proxy",
		"check-server", "proxy --master", "proxy --sentinels", "proxy --cluster", "serve --peers", "remove", "node --replicaof", "cli -h"} {
		args := append(strings.Fields(line), "redis://:hidden@127.0.0.1:1")
		if args[0] == "cli" {
			args = append(args, "ping")
		}
		if out, stderr, status := harness.Execute(t, time.Minute, args...); status == 0 || strings.Contains(out+stderr, "hidden") {
			t.Errorf("%s: status %d: %s", line, status, out+stderr)
		}
	}
}

// One requirepass is enough: up gives every component what it needs to log in to the
// others, and status and drill log in with it.
func TestUpWithAPassword(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--requirepass secret")
	if _, err := harness.Do(t, time.Minute, c.Proxy(), "GET", "k"); err == nil || !strings.HasPrefix(err.Error(), "NOAUTH") {
		t.Errorf("a client without a password: %v", err)
	}
	ctx := view.WithPassword(t.Context(), "secret")
	harness.Await(t, 60*time.Second, "the group is whole", func() error { return drill.Whole(ctx, c.Opts.Dir) })
	harness.Await(t, 20*time.Second, "status reaches every component", func() error {
		out, stderr, status := harness.Execute(t, time.Minute, "status", "--dir", c.Opts.Dir, "-a", "secret")
		if status != 0 || strings.Contains(out, "down") || strings.Contains(out, "NOAUTH") {
			return fmt.Errorf("status %d: %s%s", status, out, stderr)
		}
		return nil
	})
	out, stderr, status := harness.Execute(t, time.Minute, "drill", "switchover", "--dir", c.Opts.Dir, "-h", c.Proxy(), "--duration", "200ms")
	if status != 0 || !strings.Contains(out, "0") {
		t.Errorf("drill %d: %s%s", status, out, stderr)
	}
	out, stderr, status = harness.Execute(t, time.Minute, "status", "--sentinel", harness.Local(c.Opts.SentinelPort))
	if status != 1 || !strings.Contains(out+stderr, "NOAUTH") {
		t.Errorf("status without the password %d: %s%s", status, out, stderr)
	}
}
