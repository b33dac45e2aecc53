package statuspage

import (
	"strings"
	"testing"

	"holdfast/election/verdict"
)

func healthyNodes() []Node {
	return []Node{{Addr: "a", Role: "master", Up: true}, {Addr: "b", Role: "replica", Up: true}, {Addr: "c", Role: "replica", Up: true}}
}

func TestOutlook(t *testing.T) {
	const ok, noQuorum = "OK 3 usable Sentinels.", "NOQUORUM 1 usable Sentinels. Not enough available Sentinels"
	for _, c := range []struct {
		name, backEnd    string
		change           func(*Snapshot)
		possible, reason string
	}{
		{"healthy", "redis-sentinel", func(*Snapshot) {}, "yes", "2 replicas can take over. The latest writes could be lost"},
		{"one is cut off", "redis-sentinel", func(s *Snapshot) { s.Sentinels[1].quorum = noQuorum }, "yes", "2 replicas"},
		{"no quorum", "redis-sentinel", func(s *Snapshot) { s.Sentinels = []Sentinel{{Up: true, quorum: noQuorum}} }, "no", "Too few"},
		{"no sentinel", "redis-sentinel", func(s *Snapshot) { clear(s.Sentinels) }, "no", "No sentinel"},
		{"no permission", "redis-sentinel", func(s *Snapshot) { s.Sentinels = []Sentinel{{Up: true, quorum: "NOPERM no"}} }, "unknown", "sentinel-user"},
		{"no master", "redis-sentinel", func(s *Snapshot) { s.Trouble = "down" }, "unknown", "no master"},
		{"no candidate", "redis-sentinel", func(s *Snapshot) { s.Nodes[1].Syncing, s.Nodes[2].NeverMaster = true, true }, "no", "No replica"},
		{"no sentinel", "unknown", func(s *Snapshot) { s.judge(verdict.Facts{}) }, "unknown", "no sentinel answers"},
		{"fixed", "master", func(*Snapshot) {}, "no", "fixed"},
		{"healthy", "cluster", func(*Snapshot) {}, "yes", "Every shard"},
		{"no layout", "cluster", func(s *Snapshot) { s.Shards = nil }, "unknown", "no shard"},
		{"no replica", "cluster", func(s *Snapshot) { s.Shards[0].Nodes = s.Nodes[:1] }, "partly", "1 of 3"},
		{"a master is down", "cluster", func(s *Snapshot) { s.Shards[0].Nodes[0].Silent = true }, "no", "2 of 3"},
		{"two masters", "cluster", func(s *Snapshot) { s.Shards[0].Slots = 0 }, "no", "majority"},
	} {
		s := Snapshot{BackEnd: c.backEnd, Nodes: healthyNodes(), Sentinels: []Sentinel{{Up: true, quorum: ok}, {Up: true, quorum: ok}}}
		for range 3 {
			s.Shards = append(s.Shards, Shard{Slots: 1, Nodes: healthyNodes()})
		}
		c.change(&s)
		if got := outlookOf(&s); got.Possible != c.possible || !strings.Contains(got.Reason, c.reason) {
			t.Errorf("%s, %s: got %v, want %s with %q", c.backEnd, c.name, got, c.possible, c.reason)
		}
	}
}
