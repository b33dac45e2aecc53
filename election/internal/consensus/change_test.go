package consensus

import (
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
)

// join starts a member without a group, and adds it to the trio.
func (c *trio) join(m Member) *Node {
	c.t.Helper()
	c.add(m)
	c.must("promote "+m.ID, func(leader *Node) error { return leader.Promote(m) })
	return c.nodes[m.ID]
}

// add is join without the promotion to a voter.
func (c *trio) add(m Member) {
	c.t.Helper()
	c.dirs[m.ID] = c.t.TempDir()
	c.open(m.ID, func(cfg *Config) { cfg.Addr, cfg.Join = m.Addr, true })
	g, err := c.leader().Greet(c.t.Context(), m.Addr)
	if err != nil || g.ID != m.ID || !g.New() {
		c.t.Fatalf("%s greets with %+v, %v", m.ID, g, err)
	}
	c.must("add "+m.ID, func(leader *Node) error { return leader.Add(m) })
	testkit.Eventually(c.t, m.ID+" has the log", func() bool { return slices.Contains(c.nodes[m.ID].Joining(), m) })
}

// must has the leader do something, whoever leads.
func (c *trio) must(what string, f func(leader *Node) error) {
	c.t.Helper()
	testkit.Eventually(c.t, what, func() bool { return f(c.leader()) == nil })
}

func (c *trio) has(id, entry string) {
	c.t.Helper()
	testkit.Eventually(c.t, id+" has "+entry, func() bool { got, _ := c.lists[id].get(); return slices.Contains(got, entry) })
}

// All members are replaced one by one, under old and new IDs. What was committed before is
// at the last ones, which start again with a file that names none of them.
func TestMembersAreReplaced(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	c := newTrio(t)
	c.must("commit", func(leader *Node) error { return propose(leader, "entry") })
	for old, m := range map[string]Member{"s1": {"s1", "new1:1"}, "s2": {"s4", "new2:1"}, "s3": {"s5", "new3:1"}} {
		c.stop(old)
		c.must("remove "+old, func(leader *Node) error { return leader.Remove(old) })
		c.join(m)
	}
	now := []string{"s1", "s4", "s5"}
	for _, id := range now {
		c.has(id, "entry")
	}
	for _, id := range now {
		c.stop(id)
	}
	for _, id := range now {
		c.open(id, func(cfg *Config) { cfg.Addr = "new" + map[string]string{"s1": "1", "s4": "2", "s5": "3"}[id] + ":1" })
	}
	c.must("commit again", func(leader *Node) error { return propose(leader, "another") })
	for _, id := range now {
		c.has(id, "another")
	}
	for _, id := range now {
		if id != c.leader().ID() {
			testkit.Eventually(t, "the leader hears "+id, func() bool { return time.Since(c.leader().Heard(id)) < raftTimeout })
		}
	}
}

// A member that was down while it was removed does not disturb the others when it returns. Once
// it knows, it says so and does not start again.
func TestRemovedMember(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c := newTrio(t)
	leader := c.leader()
	gone := "s1"
	if leader.ID() == gone {
		gone = "s2"
	}
	c.stop(gone)
	if err := leader.Remove(gone); err != nil {
		t.Fatal(err)
	}
	term := leader.Term()
	c.start(gone)
	testkit.Eventually(t, "it has asked for a vote in vain", func() bool { return !c.nodes[gone].Heard(leader.ID()).IsZero() })
	if leader.Term() != term || !leader.IsLeader() {
		t.Errorf("term %d, it was %d", leader.Term(), term)
	}
	if err := c.nodes[gone].NoteRemoved(); !strings.Contains(err.Error(), gone+", was removed from its group") {
		t.Errorf("it says %v", err)
	}
	c.stop(gone)
	if n, err := Open(c.config(gone), &list{}); err == nil || !strings.Contains(err.Error(), "start it with --join") {
		t.Errorf("it starts again: %v, %v", n, err)
	}
	if err := leader.Remove(leader.ID()); err == nil {
		t.Error("a leader removed itself")
	}
}

// A member whose ID the log gives to another address asks nobody for a vote, and does not start
// again.
func TestReplacedMember(t *testing.T) {
	t.Parallel()
	c := newTrio(t)
	n := c.nodes["s1"]
	if n.Replaced() || !n.mayAskForVotes() {
		t.Error("a member counts as replaced")
	}
	c.stop("s1")
	if err := c.nodes["s2"].store.Set(addressKey, []byte("before:1")); err != nil {
		t.Fatal(err)
	}
	c.stop("s2")
	if _, err := Open(c.config("s2"), &list{}); err == nil || !strings.Contains(err.Error(), "s2, was removed from its group") {
		t.Errorf("it starts: %v", err)
	}
	n = &Node{cfg: c.config("s3"), raft: c.nodes["s3"].raft, addr: "before:1"}
	n.opened.Store(true)
	if !n.Replaced() || n.mayAskForVotes() {
		t.Error("it asks for votes")
	}
}
