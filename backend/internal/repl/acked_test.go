package repl

import (
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

// retainAll gives the nodes one report of the sentinels, in which all members are at offset 0.
func retainAll(nodes ...*testNode) {
	var needs []protocol.Need
	for _, n := range nodes {
		needs = append(needs, protocol.Need{Member: n.addr()})
	}
	for _, n := range nodes {
		n.stream.Backlog().BoundRetention(1 << 30)
		n.stream.Backlog().Retain(needs)
	}
}

// writeAcked appends so many bytes without effect, and waits for the replicas after each unit.
func (n *testNode) writeAcked(bytes, replicas int) {
	unit := [][]byte{[]byte("PING"), make([]byte, ackedStep)}
	for range bytes / ackedStep {
		n.mu.Lock()
		n.stream.Append(0, unit)
		n.mu.Unlock()
		end := n.write()
		testkit.Eventually(n.t, "the replicas acknowledge", func() bool { return n.confirm.Count(end) == replicas })
	}
}

func TestAcknowledgedStreamIsReleasedBetweenReports(t *testing.T) {
	t.Parallel()
	m, a, b := newNode(t), newNode(t), newNode(t)
	linkA, linkB := a.follow(m.addr()), b.follow(m.addr())
	testkit.Eventually(t, "both replicas follow", func() bool { return m.confirm.Count(0) == 2 })
	retainAll(m, a, b)
	m.writeAcked(2*ackedMargin, 2)
	for _, n := range []*testNode{m, a, b} {
		if first, end := n.stream.Backlog().Window(); first == 0 || end-first < ackedMargin+DefaultBacklog {
			t.Errorf("the backlog reaches from %d to %d", first, end)
		}
	}

	// The last report about b is no longer in any backlog. It continues all the same, with a new master.
	stop(t, linkB)
	retainAll(m, a, b)
	m.writeAcked(2*ackedMargin, 1)
	stop(t, linkA)
	a.promote(1)
	b.follow(a.addr())
	same(t, a, b)
	if full := a.feeds.Stats().Full; full != 0 {
		t.Errorf("%d full resyncs", full)
	}
}

func TestAckedByAll(t *testing.T) {
	type replica struct {
		addr, id string
		acked    uint64
		released bool // it lacks CapAcked
	}
	a := replica{"a", "1", 50, false}
	for name, c := range map[string]struct {
		replicas []replica
		want     uint64
	}{
		"the slowest counts":              {[]replica{a, {"b", "2", 40, false}}, 40},
		"a holder has another address":    {[]replica{a, {"x", "holder", 40, false}}, 40},
		"a stranger lags":                 {[]replica{a, {"b", "2", 60, false}, {"x", "3", 1, false}}, 50},
		"one is absent":                   {[]replica{a}, 0},
		"a stranger does not replace it":  {[]replica{a, {"x", "3", 50, false}}, 0},
		"nor does a second connection":    {[]replica{a, a}, 0},
		"one is in a full resync":         {[]replica{a, {"b", "2", 0, false}}, 0},
		"one does not know such a record": {[]replica{a, {"b", "2", 50, true}}, 0},
	} {
		stream, confirm := NewStream(DefaultBacklog), NewConfirm(nil)
		stream.Reset(NewHistory(NewID(), 1, 0), 100, 0)
		confirm.Open(Holders{Version: 1, Members: []string{"holder"}}, 0)
		confirm.Commit(1)
		m := &Feeds{cfg: FeedsConfig{Stream: stream, Confirm: confirm}}
		for _, r := range c.replicas {
			f := &feed{member: true, holder: confirm.Join(r.id),
				hello: Hello{Native: true, KnowsAcked: !r.released, Names: Names{Incarnation: r.id, NodeID: r.id}}}
			f.holder.Addr = r.addr
			f.holder.Ack(r.acked)
			m.feeds = append(m.feeds, f)
		}
		if got := m.ackedByAll(map[string]memberPlace{"master": {}, "a": {}, "b": {}}); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
