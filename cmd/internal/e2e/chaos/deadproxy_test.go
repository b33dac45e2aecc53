package chaos

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/up"
)

// TestProxyThatIsCutOff separates a replica's host from the others, which the master cannot tell from its death. The
// master closes that proxy's links, so later jobs reach other workers. When the host returns, its clients have lost
// nothing and get nothing twice. The master was promoted, and down-after-milliseconds changed, after the start.
func TestProxyThatIsCutOff(t *testing.T) {
	onHosts(t, func(t *testing.T, lan lan) {
		n := startNetworkWith(t, lan, 10*time.Second, "--hold-timeout", "2m", "--tcp-user-timeout", "2m", "--load-balanced", "no")
		harness.MustDo(t, n.Leader().Addr, "SENTINEL", "SET", up.Group, "down-after-milliseconds", "3000")
		n.SwitchMaster()
		s := harness.NewScenario(n.Cluster, load.VerifiedOptions{Clients: 6, Pipeline: 30}, n.admins...)
		master, far := s.Master(), hostOf(s.Replicas()[0])
		farProxy, nearProxy := hostIP(far)+":6380", hostIP(hostOf(master))+":6380"
		awaitBlocked := func(want string) {
			harness.AwaitText(t, time.Minute, master.Addr, "\nblocked_clients:"+want+"\r", "INFO", "clients")
		}

		subscriber := testkit.DialRaw(t, farProxy)
		subscriber.Do("SUBSCRIBE", "news")
		served := harness.Pipelined(t, farProxy, []string{"BLPOP", "early", "0"})
		waiting := harness.Pipelined(t, farProxy, []string{"BLPOP", "jobs", "0"})
		awaitBlocked("2")
		n.isolate(far)
		harness.MustDo(t, nearProxy, "RPUSH", "early", "first", "second") // the reply to the pop cannot arrive
		harness.MustDo(t, nearProxy, "PUBLISH", "news", "before")
		awaitBlocked("0")
		harness.AwaitLogged(t, filepath.Join(master.Dir, "log"), "silent-for=3s", 1)

		harness.MustDo(t, nearProxy, "PUBLISH", "news", "during")
		harness.MustDo(t, nearProxy, "RPUSH", "jobs", "near")
		harness.WantNext(t, "a live worker", harness.Pipelined(t, nearProxy, []string{"BLPOP", "jobs", "30"}), "jobs near")

		n.healAll()
		harness.WantNext(t, "the worker that was served", served, "early first")
		if left := harness.MustDo(t, nearProxy, "LLEN", "early"); left != "1" {
			t.Errorf("one pop has left %s of 2 jobs", left)
		}
		harness.MustDo(t, nearProxy, "RPUSH", "jobs", "far")
		harness.WantNext(t, "the worker that still waits", waiting, "jobs far")
		harness.MustDo(t, nearProxy, "PUBLISH", "news", "after")
		for _, want := range []string{"before", "during", "after"} {
			if got := subscriber.Reply(); !strings.Contains(got, want) {
				t.Errorf("the subscriber got %q, want %q", got, want)
			}
		}
		subscriber.Close()
		s.OnlyErrors(s.Verify(), nil)
	})
}
