package chaos

import (
	"testing"
	"time"

	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
)

// linkStories run one after the other, as many as there are runs.
var linkStories = []struct {
	name    string
	quality harness.Quality
}{
	{"late, 1 of 100 packets lost, 1 of 50 doubled", harness.Quality{Delay: 5 * time.Millisecond, Jitter: 20 * time.Millisecond, Lost: 0.01, Doubled: 0.02}},
	{"1 of 50 packets lost", harness.Quality{Lost: 0.02}},
	{"200 KB/s", harness.Quality{BytesPerSecond: 200 << 10}},
	{"20 ms one way", harness.Quality{Delay: 20 * time.Millisecond}},
	{"50 ms one way", harness.Quality{Delay: 50 * time.Millisecond}},
	{"100 ms one way", harness.Quality{Delay: 100 * time.Millisecond}},
}

// TestBadLinks runs a group over links of varying quality. The group keeps its master until that
// host is isolated, and loses no acknowledged write.
func TestBadLinks(t *testing.T) {
	onHosts(t, func(t *testing.T, lan lan) {
		wan := &harness.WAN{MTU: 1500, Queue: 500, Seed: *chaosSeed}
		wan.Quality.Store(&harness.Quality{})
		wan.Join(t, 32, harness.Hub(t), lan[1], lan[2], lan[3])
		n := startNetwork(t, lan, "--load-balanced", "no") // each client stays with its proxy
		for _, story := range linkStories[:min(*harness.ChaosRuns, len(linkStories))] {
			t.Log(story.name)
			wan.Quality.Store(&story.quality)
			s := harness.NewScenario(n.Cluster, load.VerifiedOptions{Clients: 9, Reads: 0.3}, n.admins...)
			e := s.Epoch()
			s.AwaitWrites(200)
			if now := s.Epoch(); now != e {
				t.Error("the master was replaced, though all hosts reach each other")
			}
			n.isolate(hostOf(s.Master()))
			s.AwaitEpochPast(e)
			s.AwaitWrites(20)
			n.healAll()
			s.Verify()
			if t.Failed() {
				return
			}
		}
	})
}
