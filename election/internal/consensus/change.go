package consensus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Members change one at a time, and each change is committed before the next begins. The majorities of two
// consecutive configurations therefore overlap, so a term has at most one leader and that leader has every
// committed entry.

// Members returns the current voters, in the order in which they were added.
func (n *Node) Members() []Member { return n.listed(raft.Voter) }

// Joining returns the members that are being added: they copy the log, and have no vote yet.
func (n *Node) Joining() []Member { return n.listed(raft.Nonvoter) }

func (n *Node) otherVoters() []Member {
	return slices.DeleteFunc(n.Members(), func(m Member) bool { return m.ID == n.cfg.ID })
}

func (n *Node) listed(which raft.ServerSuffrage) []Member {
	return membersOf(n.raft.GetConfiguration().Configuration(), which)
}

// Add adds a non-voting member, which starts copying the log. Promote gives it a vote.
func (n *Node) Add(m Member) error {
	return n.change(func() raft.IndexFuture {
		return n.raft.AddNonvoter(raft.ServerID(m.ID), raft.ServerAddress(m.Addr), 0, changeQueue)
	})
}

// Promote turns a non-voting member, added earlier with Add, into a voter.
func (n *Node) Promote(m Member) error {
	return n.change(func() raft.IndexFuture {
		return n.raft.AddVoter(raft.ServerID(m.ID), raft.ServerAddress(m.Addr), 0, changeQueue)
	})
}

// Remove removes another member. The leader cannot remove itself, because it could not ensure that the
// others have a leader afterwards.
func (n *Node) Remove(id string) error {
	if id == n.cfg.ID {
		return errors.New("raft: the leader cannot remove itself from the sentinels; another sentinel must become the leader first")
	}
	return n.change(func() raft.IndexFuture {
		return n.raft.RemoveServer(raft.ServerID(id), 0, changeQueue)
	})
}

// change begins a membership change and waits, with a timeout, until it is committed. It gives up as soon as
// the local disk fails. After an error the change may still take effect, but then on all members.
func (n *Node) change(begin func() raft.IndexFuture) error {
	if err := n.Disk().Err; err != nil {
		return fmt.Errorf("raft: %s cannot write to its disk (%w): repair the disk, or repeat the command when another sentinel leads", n.cfg.ID, err)
	}
	if n.transferring.Load() {
		return errTransferring
	}
	f, ended := begin(), make(chan error, 1)
	go func() { ended <- within(max(n.gate.limit, rpcTimeout), func() error { return n.awaitCommit(f) }) }()
	for {
		select {
		case err := <-ended:
			if errors.Is(err, errTooSlow) {
				return errors.New("raft: the change of members was not committed in time: check the sentinels' disks, and check with SENTINEL RAFT LIST whether it took effect")
			}
			return leaderError(err)
		case <-time.After(n.cfg.Timeout / 25):
		}
		if err := n.Disk().Err; err != nil {
			return fmt.Errorf("raft: %s cannot write the change of members to its disk (%w): repair the disk, "+
				"and check with SENTINEL RAFT LIST whether the change took effect", n.cfg.ID, err)
		}
	}
}

// removedKey is the key in raft.db that marks this sentinel as removed from the cluster. The raft
// library does not use this key.
var removedKey = []byte("HoldfastRemoved")

func (s *store) removed() bool {
	v, err := s.Get(removedKey)
	return err == nil && len(v) > 0
}

// NoteRemoved permanently records that this member was removed from the cluster. It returns the error that
// every later start will fail with.
func (n *Node) NoteRemoved() error {
	err := n.removedError()
	if failed := n.store.Set(removedKey, []byte("1")); failed != nil {
		return errors.Join(err, failed)
	}
	return err
}

// ErrRemoved is wrapped by the error with which a removed member ends, or fails to start.
var ErrRemoved = errors.New("was removed from its group")

func (n *Node) removedError() error {
	return fmt.Errorf("this sentinel, %s, %w: "+
		"to add it again, move raft.db and snapshots out of %s and start it with --join and the address of another sentinel", n.cfg.ID, ErrRemoved, n.cfg.Dir)
}

// addressKey is the key in raft.db for the address with which this sentinel joined the raft cluster.
var addressKey = []byte("HoldfastAddress")

// rememberAddress sets n.addr to the address with which this member joined, and stores it at the first
// start. inForce is the member list in the raft log. If that list gives this member's ID a different
// address, a new sentinel has replaced this one, and an error is returned.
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
	if n.cfg.Discovery != nil && len(inForce) == 0 {
		return nil // the address may still change, as when an operator corrects bind
	}
	return n.store.Set(addressKey, []byte(now))
}

// Self returns this member's ID and the address with which it joined the raft cluster.
func (n *Node) Self() Member { return Member{ID: n.cfg.ID, Addr: n.addr} }

// Replaced reports whether the raft log assigns this member's ID to a sentinel at another address.
// This can happen if the member was removed and replaced while its process was paused. It must not ask
// for votes then, because two processes would vote under one ID.
func (n *Node) Replaced() bool {
	return slices.ContainsFunc(append(n.Members(), n.Joining()...), func(m Member) bool { return m.ID == n.cfg.ID && m.Addr != n.addr })
}

// mayAskForVotes reports whether this member may start an election. The transport checks it before
// each vote request.
func (n *Node) mayAskForVotes() bool { return n.opened.Load() && !n.Replaced() }

// Heard returns the time of the last raft contact with a member, or the zero time. The leader is in contact
// with all members. A follower has contact only with the leader, and a candidate with the members that it
// asks for votes.
func (n *Node) Heard(id string) time.Time {
	if id != n.cfg.ID && id == n.Leader() {
		return n.raft.LastContact()
	}
	return n.gate.heard(id)
}

// Greet asks the sentinel at a raft address who it is.
func (n *Node) Greet(ctx context.Context, addr string) (Greeting, error) {
	if n.cfg.Network == nil {
		return n.greet(ctx, addr)
	}
	if g := n.cfg.Network.Greet(addr); g.ID != "" {
		return g, nil
	}
	return Greeting{}, errors.New("no member at that address in the in-memory raft network")
}

func (n *Node) greeting() Greeting {
	if !n.opened.Load() {
		return Greeting{}
	}
	g := Greeting{ID: n.cfg.ID, Addr: n.addr, Entries: n.raft.LastIndex(), Idle: !n.Disk().Pending}
	if n.cfg.Discovery != nil {
		g.Discovery = n.cfg.Discovery()
	}
	return g
}
