package operations

import (
	"path/filepath"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// awaitPage waits until a path of the proxy's admin port answers with the words. An error begins with its status.
func awaitPage(c *harness.Cluster, path, words string) {
	c.T.Helper()
	awaitAnswer(c.T, harness.Local(c.Opts.AdminPort)+path, strings.Contains, words)
}

// Both sides of a pair show their state through a planned switch, the loss of a site, and its return.
func TestPairIsVisible(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	const flags, passes, refuses = harness.Fast + "--nodes 1 --sentinels 1", "ok\n", "503 Service Unavailable: this group is "
	says := func(c *harness.Cluster, status int, words string, args ...string) {
		t.Helper()
		awaitOutput(c, status, words, append(args, "--dir", c.Opts.Dir)...)
	}
	a, b := harness.StartCluster(t, flags), harness.StartCluster(t, flags)
	harness.MustDo(t, a.Proxy(), "SET", "key", "value")
	awaitPage(b, "/primary", passes)

	says(b, 0, "", "follow", a.Master().Addr)
	says(b, 0, "standby of "+a.Master().Addr+": following, ", "status", "--wait", "30s")
	says(b, 0, `"site":{"state":"following"`, "status", "--json")
	says(a, 0, "primary with standby "+b.Master().Addr+": connected, ", "status")
	awaitPage(a, "/primary", passes)
	for path, words := range map[string]string{"/primary": refuses + "following", "/readyz": passes, "/healthz": passes, "/live.json": `"site":{"state":"following"`} {
		awaitPage(b, path, words)
	}
	says(b, 0, "", "health")
	harness.MustDo(t, b.Master().Addr, "PUBLISH", "__sentinel__:hello", "from a new sentinel")
	says(b, 1, "this group is a standby", "drill", "kill-master")
	file := filepath.Join(t.TempDir(), "dump.rdb")
	awaitOutput(b, 0, "", "cli", "-u", "redis://"+b.Master().Addr, "--rdb", file)
	says(b, 1, "This group is a standby", "cli", "--restore", file)

	says(b, 0, "", "promote")
	awaitPage(b, "/primary", passes)
	awaitPage(a, "/primary", refuses+"following")

	b.Stop()
	says(a, 1, "problem (source-disconnected)", "status")
	says(a, 0, "", "promote", "--force")
	awaitPage(a, "/primary", passes)
	says(a, 1, "problem (standby-disconnected)", "status")
	says(a, 0, "notice (forced-promotion)", "status", "--wait", "30s")

	for range 2 { // the second time, it is fenced from the start
		b.Stop()
		b = harness.StartClusterIn(t, b.Opts.Dir, b.Ports(), flags)
		says(b, 1, "problem (site-fenced)", "status")
		awaitPage(b, "/primary", refuses+"fenced")
	}
}
