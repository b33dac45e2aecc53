package consensus

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
)

// failAtChange makes all writes fail from the first that has a membership change, and returns a channel that
// is closed then.
func (d *faultyDisk) failAtChange() <-chan struct{} {
	failed := make(chan struct{})
	failing := false // only the writer's goroutine uses it
	d.onWrite(func(_ map[string][]byte, changes []logChange) error {
		if !failing && slices.ContainsFunc(changes, func(c logChange) bool { return c.entry != nil && c.entry.Type == raft.LogConfiguration }) {
			failing = true
			close(failed)
		}
		if failing {
			return errors.New("no space left")
		}
		return nil
	})
	return failed
}

func listOf(n *Node) string { return formatMembers(n.Members()) + " / " + formatMembers(n.Joining()) }

// agree waits until the running members of the leader's list have that list, in memory and in their logs.
func (c *trio) agree() {
	c.t.Helper()
	testkit.Eventually(c.t, "all members have the same list", func() bool {
		leader := c.commit("entry")
		for _, m := range leader.Members() {
			n := c.nodes[m.ID]
			logged, err := n.store.members(*n.raftConfig())
			if err != nil || listOf(n) != listOf(leader) || !slices.Equal(logged.Servers, n.raft.GetConfiguration().Configuration().Servers) {
				return false
			}
		}
		return true
	})
}

func TestFailedWriteOfChangeLeavesOneList(t *testing.T) {
	t.Parallel()
	for _, change := range []string{"add", "promote", "remove"} {
		for _, whose := range []string{"leader", "follower"} {
			t.Run(change+" on "+whose, func(t *testing.T) {
				t.Parallel()
				c, disks := faultyTrio(t, nil)
				joiner := Member{"s4", freeport.Addr(t)}
				c.dirs[joiner.ID], c.wrapDisk = t.TempDir(), nil
				c.open(joiner.ID, func(cfg *Config) { cfg.Addr, cfg.Join, cfg.Timeout = joiner.Addr, true, shortTimeout })
				if change == "promote" {
					c.must("add", func(leader *Node) error { return leader.Add(joiner) })
				}
				c.agree()
				testkit.Eventually(t, "a write of the change fails", func() bool {
					leader := c.commit("entry")
					others := slices.DeleteFunc(slices.Sorted(maps.Keys(disks)), func(id string) bool { return id == leader.ID() })
					d := disks[others[0]]
					if whose == "leader" {
						d = disks[leader.ID()]
					}
					failed := d.failAtChange()
					defer d.before.Store(nil)
					if whose == "follower" { // a removal needs this follower's disk
						go func() {
							select {
							case <-failed:
								d.before.Store(nil)
							case <-t.Context().Done():
							}
						}()
					}
					var err error
					switch change {
					case "add":
						err = leader.Add(joiner)
					case "promote":
						err = leader.Promote(joiner)
					case "remove":
						err = leader.Remove(others[1])
					}
					if err == nil && whose == "follower" {
						<-failed
					}
					select {
					case <-failed:
						if err == nil && whose == "leader" {
							t.Error("the change was committed without the leader's disk")
						}
						if whose == "leader" {
							c.commit("without that disk")
						}
						return true
					default:
						return false // the leader changed first
					}
				})
				c.agree()
			})
		}
	}
}

// A leader that is a majority before or after a change commits it only when its disk works again.
func TestSoleVoterRetriesChange(t *testing.T) {
	t.Parallel()
	c, disks := faultyTrio(t, nil)
	c.stop("s3")
	c.must("remove s3", func(leader *Node) error { return leader.Remove("s3") })
	c.agree()
	for _, change := range []string{"remove", "add", "promote"} {
		testkit.Eventually(t, "a write of "+change+" fails", func() bool {
			leader := c.commit("entry")
			other := c.members[0]
			if other.ID == leader.ID() {
				other = c.members[1]
			}
			d, before := disks[leader.ID()], listOf(leader)
			failed := d.failAtChange()
			defer d.before.Store(nil)
			err := map[string]func(Member) error{
				"remove": func(m Member) error { return leader.Remove(m.ID) }, "add": leader.Add, "promote": leader.Promote,
			}[change](other)
			select {
			case <-failed:
			default:
				return false // the leader changed first
			}
			if err == nil {
				t.Errorf("%s was committed without the leader's disk", change)
			}
			first := leader.Disk().Ended
			testkit.Eventually(t, "another attempt fails", func() bool { return leader.Disk().Ended.Sub(first) > writeRetry })
			if now := listOf(leader); now != before {
				t.Errorf("%s: the list is %s before the change is on disk", change, now)
			}
			d.before.Store(nil)
			testkit.Eventually(t, change+" takes effect", func() bool { return listOf(leader) != before })
			return true
		})
		c.agree()
	}
}

func TestUnwrittenChangeIsNotGathered(t *testing.T) {
	store := &writeBehind{LogStore: raft.NewInmemStore(), writer: newWriter(nil, nil)}
	entries := []*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}, {Index: 3, Term: 1, Type: raft.LogConfiguration}}
	if err := store.LogStore.StoreLogs(entries); err != nil {
		t.Fatal(err)
	}
	req := &raft.AppendEntriesRequest{Term: 1, Entries: entries[:1:1]}
	(&durableTransport{store: store}).gatherInto(req)
	if len(req.Entries) != 2 {
		t.Errorf("the request has %d entries, want the 2 before the change", len(req.Entries))
	}
}
