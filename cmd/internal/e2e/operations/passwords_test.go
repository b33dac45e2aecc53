package operations

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// The command-line tools log in to the sentinels with the same options as a proxy, and report
// which user was rejected.
func TestAskingAsAUserOfTheSentinels(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	dir, port := t.TempDir(), freeport.Port(t)
	node := harness.NewService(t, "node", dir, port, fmt.Sprintf("control-port %d", freeport.Port(t)))
	sentinel := harness.NewService(t, "sentinel", dir, freeport.Port(t), "sentinel raft-id s1", "sentinel raft-single yes", "user default off",
		"user ops on >word +@all allchannels", "user weak on >word +@holdfast",
		"sentinel sentinel-user ops", "sentinel sentinel-pass word", "sentinel write-acks mymaster 0",
		fmt.Sprintf("sentinel raft-listen 127.0.0.1:%d", freeport.Port(t)), fmt.Sprintf("sentinel monitor mymaster 127.0.0.1 %d 1", port))
	node.Start(t)
	sentinel.Start(t)
	file := filepath.Join(dir, "proxy.toml")
	text := fmt.Sprintf("port = %d\nsentinels = [%q]\ngroup = \"mymaster\"\nsentinel-user = \"ops\"\nsentinel-pass = \"word\"\n", freeport.Port(t), harness.Local(sentinel.Port))
	harness.WriteFile(t, file, text)
	place := []string{"status", "--sentinel", harness.Local(sentinel.Port)}
	for _, ask := range [][]string{
		append(place, "--sentinel-user", "ops", "--sentinel-pass", "word", "--wait", "1m"),
		append(place, "--sentinel-user", "ops", "-a", "word"),
		{"status", "--file", file, "-a", "another"},
		{"health", harness.Local(sentinel.Port), "--user", "ops", "-a", "word", "--timeout", "1m"},
	} {
		if out, stderr, status := harness.Execute(t, 2*time.Minute, ask...); status != 0 || strings.Contains(out+stderr, "refuse") {
			t.Errorf("%q exits %d: %s%s", ask, status, out, stderr)
		}
	}
	startWithFiles(t, "proxy", dir, file).expect("OK", "SET", "k", "v")
	for want, ask := range map[string][]string{
		" refuses the default user (NOAUTH":      place,
		" refuses the default user (WRONGPASS":   append(place, "-a", "word"),
		" refuses user ops (WRONGPASS":           append(place, "--sentinel-user", "ops", "--sentinel-pass", "wrong"),
		" refuses user weak (NOPERM":             append(place, "--sentinel-user", "weak", "--sentinel-pass", "word"),
		"--sentinel-user needs a password":       append(place, "--sentinel-user", "ops"),
		" refuses the login as the default user": {"health", harness.Local(sentinel.Port), "-a", "word", "--timeout", "30s"},
	} {
		out, stderr, _ := harness.Execute(t, time.Minute, ask...)
		if !strings.Contains(out+stderr, want) || !strings.Contains(out+stderr, "-user and --") && !strings.Contains(want, "needs") {
			t.Errorf("%q does not say %q: %s%s", ask, want, out, stderr)
		}
	}
}

// A sentinel that cannot authenticate to its nodes reports the missing setting, and does not
// mistake them for plain Redis.
func TestSentinelWithoutThePassword(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	dir, port := t.TempDir(), freeport.Port(t)
	node := harness.NewService(t, "node", dir, port, "requirepass secret", fmt.Sprintf("control-port %d", freeport.Port(t)))
	sentinel := harness.NewService(t, "sentinel", dir, freeport.Port(t), "sentinel raft-id s1", "sentinel raft-single yes",
		fmt.Sprintf("sentinel raft-listen 127.0.0.1:%d", freeport.Port(t)), fmt.Sprintf("sentinel monitor mymaster 127.0.0.1 %d 1", port))
	node.Start(t)
	sentinel.Start(t)
	why := fmt.Sprintf("127.0.0.1:%d refuses the sentinels' login (NOAUTH Authentication required.): set auth-pass", port)
	sentinel.AwaitLog(t, "+waiting master mymaster", why)
	testkit.AwaitReply(t, harness.Local(sentinel.Port), why, "INFO sentinel")
	harness.MustDo(t, harness.Local(sentinel.Port), "SENTINEL", "SET", "mymaster", "auth-pass", "secret")
	harness.Await(t, 20*time.Second, "the group begins", func() error {
		return harness.CheckText(harness.MustDo(t, harness.Local(sentinel.Port), "INFO", "sentinel"), "phase=stable")
	})
}
