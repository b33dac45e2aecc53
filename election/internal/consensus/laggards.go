package consensus

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/protocol"
)

// laggardTests paces the connections that find out whether the members behind in a transition have caught up. Raft's own
// connections would not tell, because they last.
type laggardTests struct {
	began   time.Time
	running atomic.Bool
}

const laggardTestEvery = 500 * time.Millisecond

// beginTransition continues the stored transition, unless the log is new.
func (n *Node) beginTransition(stored transitionState) {
	first := n.nextTransition(stored)
	if n.raft.LastIndex() <= 1 { // see Greeting.New
		first.Behind = nil
	}
	n.transition.begin(n.store.writeBehind, stored, first)
}

func (n *Node) nextTransition(s transitionState) transitionState {
	wanted := n.cfg.protection()
	isSettled := wanted == s.Wanted && len(s.Behind) == 0
	if isSettled || n.cfg.Network != nil { // a Network has no port to protect
		return s
	}
	return s.next(wanted, n.cfg.passwords().Required, n.others())
}

func (n *Node) others() []Member {
	return slices.DeleteFunc(append(n.Members(), n.Joining()...), func(m Member) bool { return m.ID == n.cfg.ID })
}

// AdvanceTransition adopts a changed Passwords.Implied, and tests the members that have not shown this one's protection.
// One goroutine calls it several times a second, and not after Close.
func (n *Node) AdvanceTransition() {
	n.transition.update(n.nextTransition)
	t, laggards := &n.laggardTests, n.laggards(n.transition.current())
	if len(laggards) == 0 || time.Since(t.began) < laggardTestEvery || t.running.Swap(true) {
		return
	}
	t.began = time.Now()
	n.wg.Go(func() {
		defer t.running.Store(false)
		var tests sync.WaitGroup
		for _, m := range laggards {
			tests.Go(func() { n.testLaggard(m) })
		}
		tests.Wait()
	})
}

func (n *Node) laggards(s transitionState) []Member {
	if len(s.Behind) == 0 {
		return nil
	}
	return slices.DeleteFunc(n.others(), func(m Member) bool { return s.of(m.Addr) == s.Wanted })
}

// testLaggard tests TLS and the key separately, because a member may get them at different times.
func (n *Node) testLaggard(m Member) {
	s := n.transition.current()
	wanted, shown := s.Wanted, s.of(m.Addr)
	if shown.TLS != wanted.TLS {
		_, shown.TLS = n.askWith(m, n.cfg.terms(wanted, protection{Key: shown.Key, TLS: true}))
	}
	if shown.Key != wanted.Key {
		peer, answers := n.askWith(m, n.cfg.terms(wanted, protection{Key: wanted.Key, TLS: shown.TLS}))
		if answers && !peer.Lenient {
			shown.Key = wanted.Key
		}
	}
	n.transition.update(func(now transitionState) transitionState {
		if now.Wanted != wanted || now.of(m.Addr) != s.of(m.Addr) {
			return now
		}
		return now.with(m.Addr, shown)
	})
}

// askWith asks a member for its identity over a connection with the given terms.
func (n *Node) askWith(m Member, t terms) (peer Identity, answers bool) {
	ctx, cancel := context.WithTimeout(n.ctx, handshakeTimeout)
	defer cancel()
	own := n.Identity()
	peer = n.askMemberWith(ctx, m, own, func() terms { return t })
	return peer, peer.Self.ID == m.ID && own.matches(peer)
}

// NoteLogin takes the identity of a sentinel whose client port has accepted this one's login and TLS. If that is a
// member with this log that runs 0.5.0, it cannot show the same on its raft port, and need not.
func (n *Node) NoteLogin(peer Identity) {
	if peer.Implies {
		return
	}
	own := n.Identity()
	if own.lists(peer.Self) && overlap(own.Foundings, peer.Foundings) {
		n.transition.update(func(s transitionState) transitionState { return s.with(peer.Self.Addr, protection{}) })
	}
}

// ReportLaggards adds to cs the members that have not shown this one's protection.
func (n *Node) ReportLaggards(cs *protocol.Conditions) {
	s := n.transition.current()
	for _, m := range n.laggards(s) {
		shown := s.of(m.Addr)
		var missing, directives []string
		if shown.Key != s.Wanted.Key {
			missing, directives = append(missing, "the same secret"), append(directives, "sentinel-pass or requirepass")
		}
		if shown.TLS != s.Wanted.TLS {
			missing, directives = append(missing, "TLS"), append(directives, "tls-replication and raft.tls")
		}
		cs.Noticef("raft-unprotected", "sentinel %s has not shown %s on its raft port, and is admitted without: "+
			"start or upgrade it, and give all sentinels the same %s", m.ID, strings.Join(missing, " and "), strings.Join(directives, ", "))
	}
}
