package discovery

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/conf"
	"holdfast/election/topology"
	"holdfast/proxy/internal/cluster"
)

func TestStrandedOnlyIfWaitingCannotHelp(t *testing.T) {
	serving := func(id string, epoch, version uint64, master string) *topology.Topology {
		return &topology.Topology{GroupID: id, Epoch: epoch, Version: version, Phase: topology.Stable, Master: topology.Node{Addr: master}}
	}
	leaderless := func(t *topology.Topology) *topology.Topology {
		c := *t
		c.Leaderless = "no majority"
		return &c
	}
	own, other, older := serving("own", 5, 20, "a"), serving("other", 1, 3, "a"), serving("own", 4, 10, "a")
	unborn := &topology.Topology{Phase: topology.Failover, Master: topology.Node{Addr: "a"}}
	restarted := serving("own", 4, 10, "a")
	restarted.Master.RunID = "new"
	type reports map[string]*topology.Topology
	for name, c := range map[string]struct {
		reports reports
		reaches bool
		want    error
	}{
		"no sentinel answers":               {},
		"the master is down":                {reports: reports{"1": own, "2": own, "3": own}},
		"rebuilt":                           {reports: reports{"1": other, "2": other, "3": other}, want: errOtherGroup},
		"rebuilt, one old sentinel is left": {reports: reports{"1": other, "2": other, "3": leaderless(own)}, want: errOtherGroup},
		"rebuilt, no master yet":            {reports: reports{"1": unborn, "2": unborn, "3": unborn}},
		"one address leads elsewhere":       {reports: reports{"1": other}},
		"a learned sentinel has the group":  {reports: reports{"1": other, "2": other, "3": other, "learned": own}},
		"the master still serves":           {reports: reports{"1": other, "2": other, "3": other}, reaches: true},
		"restored":                          {reports: reports{"1": older, "2": older}, want: errRolledBack},
		"restored in the same epoch":        {reports: reports{"1": serving("own", 5, 19, "a"), "2": older}, want: errRolledBack},
		"restored, same master":             {reports: reports{"1": older, "2": older}, reaches: true},
		"restored, another master":          {reports: reports{"1": older, "2": serving("own", 4, 11, "b")}, reaches: true, want: errRolledBack},
		"restored, master restarted":        {reports: reports{"1": restarted, "2": restarted}, reaches: true, want: errRolledBack},
		"sentinels that lag":                {reports: reports{"1": leaderless(older), "2": leaderless(older)}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := New(&conf.ProxyConfig{Sentinels: []string{"1", "2", "3"}}, nil, slog.New(slog.DiscardHandler), new(topology.Watch))
				for _, addr := range s.cfg.Sentinels {
					_ = s.group.hear(addr, own)
				}
				for _, addr := range s.cfg.Sentinels {
					s.group.lost(addr)
				}
				for began := time.Now(); time.Since(began) < 3*strandedAfter; time.Sleep(time.Second) {
					for addr, report := range c.reports {
						_ = s.group.hear(addr, report)
					}
					want := c.want
					if time.Since(began) < strandedAfter {
						want = nil
					}
					if got := s.Stranded(func() bool { return c.reaches }); got != want && time.Since(began) != strandedAfter {
						t.Fatalf("after %v: got %v, want %v", time.Since(began), got, want)
					}
				}
			})
		})
	}
}

func TestStrandedByARebuiltCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(&conf.ProxyConfig{Cluster: []string{"1", "2", "3"}}, nil, slog.New(slog.DiscardHandler), new(topology.Watch))
		expect := func(when string, want error) {
			s.cluster.weigh()
			time.Sleep(strandedAfter)
			if got := s.Stranded(func() bool { return false }); got != want {
				t.Errorf("%s: got %v, want %v", when, got, want)
			}
		}
		s.cluster.trouble.Store("1", errOtherCluster)
		expect("one seed of another cluster", nil)
		s.cluster.trouble.Store("2", errOtherCluster)
		expect("two seeds", errRebuilt)
		s.cluster.views["4"] = new(cluster.View)
		expect("a node of its own cluster answers", nil)
	})
}
