package statuspage

import (
	"strings"
	"testing"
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
		{"healthy", "holdfast", func(*Snapshot) {}, "yes", "2 replicas"},
		{"a follower is cut off", "holdfast", func(s *Snapshot) { s.Sentinels[1].quorum = noQuorum }, "yes", "2 replicas"},
		{"the leader has no quorum", "holdfast", func(s *Snapshot) { s.Sentinels[0].quorum = noQuorum }, "no", "Too few"},
		{"the leader waits", "holdfast", func(s *Snapshot) { s.Sentinels[0].quorum = "NOQUORUM 3 usable Sentinels. waits" }, "no", "waiting"},
		{"no sentinel", "unknown", func(s *Snapshot) { clear(s.Sentinels) }, "no", "No sentinel"},
		{"no permission", "holdfast", func(s *Snapshot) { s.Sentinels[0].quorum = "NOPERM no" }, "unknown", "sentinel-user"},
		{"no master", "holdfast", func(s *Snapshot) { s.Trouble = "down" }, "unknown", "no master"},
		{"no candidate", "holdfast", func(s *Snapshot) { s.Nodes[1].Syncing, s.Nodes[2].NeverMaster = true, true }, "no", "No replica"},
		{"a holder is missing", "holdfast", func(s *Snapshot) { s.Nodes[1].Silent = true }, "no", "missing replica"},
		{"a former holder is missing", "holdfast", func(s *Snapshot) { s.Nodes[1].Up, s.Sentinels[0].holders = false, 1 }, "yes", "1 replica "},
		{"strict", "holdfast", func(s *Snapshot) { s.WriteAcks, s.Sentinels[0].strict = 2, true }, "no", "strict"},
		{"asynchronous", "redis-sentinel", func(s *Snapshot) { s.WriteAcks = 0 }, "yes", "lost"},
		{"fixed", "master", func(*Snapshot) {}, "no", "fixed"},
		{"healthy", "cluster", func(*Snapshot) {}, "yes", "Every shard"},
		{"no layout", "cluster", func(s *Snapshot) { s.Shards = nil }, "unknown", "no shard"},
		{"no replica", "cluster", func(s *Snapshot) { s.Shards[0].Nodes = s.Nodes[:1] }, "partly", "1 of 3"},
		{"a master is down", "cluster", func(s *Snapshot) { s.Shards[0].Nodes[0].Silent = true }, "no", "2 of 3"},
		{"two masters", "cluster", func(s *Snapshot) { s.Shards[0].Slots = 0 }, "no", "majority"},
	} {
		s := Snapshot{BackEnd: c.backEnd, WriteAcks: 1, Nodes: healthyNodes(),
			Sentinels: []Sentinel{{Up: true, Leader: true, quorum: ok, holders: 2}, {Up: true, quorum: ok, holders: 2}}}
		for range 3 {
			s.Shards = append(s.Shards, Shard{Slots: 1, Nodes: healthyNodes()})
		}
		c.change(&s)
		if got := outlookOf(&s); got.Possible != c.possible || !strings.Contains(got.Reason, c.reason) {
			t.Errorf("%s, %s: got %v, want %s with %q", c.backEnd, c.name, got, c.possible, c.reason)
		}
	}
}
