package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// A group changes its members one at a time, each change as an entry of the log that a majority
// has before the next one begins. Any two lists in a row then have a member in common in each
// of their majorities, so no two leaders are elected in one term, and none that lacks a
// committed entry.

// Members returns the members in force, in the order in which they were added.
func (n *Node) Members() []Member { return n.listed(raft.Voter) }

// Joining returns the members that are being added: they copy the log, and have no vote yet.
func (n *Node) Joining() []Member { return n.listed(raft.Nonvoter) }

func (n *Node) listed(which raft.ServerSuffrage) []Member {
	return membersOf(n.raft.GetConfiguration().Configuration(), which)
}

// Add has a new member copy the log. It has no vote until Promote: while it copies, the others
// decide without it.
func (n *Node) Add(m Member) error {
	return n.change(n.raft.AddNonvoter(raft.ServerID(m.ID), raft.ServerAddress(m.Addr), 0, changeQueue))
}

// Promote gives a member that was added its vote.
func (n *Node) Promote(m Member) error {
	return n.change(n.raft.AddVoter(raft.ServerID(m.ID), raft.ServerAddress(m.Addr), 0, changeQueue))
}

// Remove removes a member, which cannot be this one: it could not see to it that the others
// have a leader.
func (n *Node) Remove(id string) error {
	if id == n.cfg.ID {
		return errors.New("raft: a leader does not remove itself")
	}
	return n.change(n.raft.RemoveServer(raft.ServerID(id), 0, changeQueue))
}

// change waits until a change is committed.
func (n *Node) change(f raft.IndexFuture) error {
	return leaderError(within(max(n.gate.limit, rpcTimeout), func() error { return n.awaitCommit(f) }))
}

// removedKey is set in the store of a member that was removed. Raft stores nothing under it.
var removedKey = []byte("HoldfastRemoved")

func (s *store) removed() bool {
	v, err := s.Get(removedKey)
	return err == nil && len(v) > 0
}

// NoteRemoved has this member end for good: the others have removed it. It returns the error
// with which it refuses to start from now on.
func (n *Node) NoteRemoved() error {
	err := n.removedError()
	if failed := n.store.Set(removedKey, []byte("1")); failed != nil {
		return errors.Join(err, failed)
	}
	return err
}

func (n *Node) removedError() error {
	return fmt.Errorf("this sentinel, %s, was removed from its group, which goes on without it: "+
		"to add it again, remove raft.db and snapshots from %s and start it with --join and the address of another sentinel", n.cfg.ID, n.cfg.Dir)
}

// addressKey holds the address at which this store's member was added to the group.
var addressKey = []byte("HoldfastAddress")

// rememberAddress finds out under which address this member belongs to the group. If the log gives
// its id to another one, a new sentinel has replaced it.
func (n *Node) rememberAddress(inForce []Member) error {
	now := n.cfg.ownAddr()
	for _, m := range inForce {
		if m.ID == n.cfg.ID {
			now = m.Addr
		}
	}
	if known, err := n.store.Get(addressKey); err == nil && len(known) > 0 {
		if n.addr = string(known); n.addr != now && len(inForce) > 0 {
			return fmt.Errorf("raft: %w", n.removedError())
		}
		return nil
	}
	n.addr = now
	return n.store.Set(addressKey, []byte(now))
}

// Self is this member, with the address at which it belongs to the group.
func (n *Node) Self() Member { return Member{ID: n.cfg.ID, Addr: n.addr} }

// Replaced reports whether the log gives this member's id to a sentinel at another address. A
// member that was frozen while it was removed may get such a log late. It must not ask for votes
// then: two processes would vote under one id.
func (n *Node) Replaced() bool {
	return slices.ContainsFunc(append(n.Members(), n.Joining()...), func(m Member) bool { return m.ID == n.cfg.ID && m.Addr != n.addr })
}

// mayAskForVotes is asked by the gate.
func (n *Node) mayAskForVotes() bool { return n.opened.Load() && !n.Replaced() }

// Heard returns when raft last heard a member; the zero time if it did not. A leader hears all
// others, any other member only the leader and, while there is none, those that it asks for
// their votes.
func (n *Node) Heard(id string) time.Time {
	if id != n.cfg.ID && id == n.Leader() {
		return n.raft.LastContact()
	}
	return n.gate.heard(id)
}

// Greet asks the sentinel at a raft address who it is.
func (n *Node) Greet(ctx context.Context, addr string) (Greeting, error) {
	if n.cfg.Network != nil {
		return n.cfg.Network.greet(addr)
	}
	return n.greet(ctx, addr)
}

func (n *Node) greeting() Greeting {
	if !n.opened.Load() {
		return Greeting{}
	}
	g := Greeting{ID: n.cfg.ID, Addr: n.addr}
	g.Entries, _ = n.store.LastIndex() // without an answer it is refused where it matters
	return g
}
