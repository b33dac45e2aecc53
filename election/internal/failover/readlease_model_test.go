package failover

import (
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// This file adds two proxies that compete for the read lease. See docs/internals/safety/read-lease.md.

const (
	leaseFromGrant   fault = "a proxy counts its read lease from the grant's arrival"
	leaseToTheEnd    fault = "a proxy does not end its read lease early"
	ignoresGrant     fault = "a proxy ignores the position of the grant"
	ignoresMaster    fault = "a proxy ignores the positions of the master's replies"
	ignoresReplicas  fault = "a proxy ignores the positions of the replicas' replies"
	leaseInAnyEpoch  fault = "a proxy uses its read lease with a position of a later epoch"
	takesLateGrant   fault = "a proxy takes a grant that it asked for before it gave the read lease back"
	takesLateReply   fault = "a proxy passes on a replica's reply when another proxy may have got the read lease"
	admitsWrites     fault = "a master executes another proxy's write during a read lease"
	admitsQueries    fault = "a master tells another proxy its position during a read lease"
	stepsDownAtOnce  fault = "a master answers DRAIN and SEAL during a read lease"
	readsWhileSealed fault = "a replica answers a leased read after it has sealed"

	modelReadLease = 300 * time.Millisecond
	modelQuiet     = 10 * time.Millisecond // how long a proxy must have been the only user to get the lease
)

// modelGrant is one process's side of the read lease. Its times are on the node's clock.
type modelGrant struct {
	holder, user *leaseProxy
	until        time.Duration
	userSince    time.Duration
	recalled     bool
}

// recallLease reports whether a read lease is in force, and asks for it back. The holder may never hear of that.
func (n *modelNode) recallLease() bool {
	g, w := &n.grant, n.w
	if n.clock() >= g.until {
		return false
	}
	if p, until := g.holder, g.until; !g.recalled && w.r.IntN(2) == 0 {
		p.travel(func() {
			p.until, p.returned = time.Time{}, w.now
			p.travel(func() {
				if g.until == until {
					g.until = 0
				}
			})
		})
	}
	g.recalled = true
	return true
}

// withholds reports whether the reply to a request that the node has obeyed must still wait.
func (n *modelNode) withholds(c Call) bool {
	if n.w.reads == nil || c.Command != protocol.Drain && c.Command != protocol.Seal {
		return false
	}
	if n.w.fault != stepsDownAtOnce && n.recallLease() {
		return true
	}
	n.w.reads.steppedDown[modelTerm{n.runID(), n.acted}] = true
	return false
}

type modelTerm struct {
	runID string
	epoch uint64
}

// leasedReads holds what the clients of both proxies have been told.
type leasedReads struct {
	seen        modelPosition      // of the newest write that was acknowledged or read
	steppedDown map[modelTerm]bool // the masters that have answered DRAIN or SEAL
	downAt      map[string]time.Time
	hidden      map[string]bool // the nodes that no sentinel reaches
	oldNodes    bool            // the replies to SEAL lack the field Quiet
	served      int             // leased reads at replicas
	answered    int             // fresh reads at masters
}

func newLeasedReads() *leasedReads {
	return &leasedReads{steppedDown: map[modelTerm]bool{}, downAt: map[string]time.Time{}, hidden: map[string]bool{}}
}

// acceptsLoss reports whether a failover may have gone without the old master's holders.
func (w *world) acceptsLoss() bool { return w.group().Settings.WriteAcks == 0 || w.losses > 0 }

// leaseProxy is a proxy with an exact clock.
type leaseProxy struct {
	modelProxy
	busy            bool
	highest         modelPosition
	grantor         modelTerm
	until, returned time.Time
	leftBehind      func() bool // the sentinels have found the grantor down since the request, or were already replacing it
}

func (p *modelPosition) raise(to modelPosition) {
	if to.after(*p) {
		*p = to
	}
}

func (n *modelNode) end() modelPosition { return modelPosition{n.dataEpoch(), len(n.history)} }

// travel delivers a message, sometimes late.
func (p *leaseProxy) travel(arrive func()) {
	p.w.later(p.w.r.IntN([]int{2, 2, 2, 100}[p.w.r.IntN(4)]), arrive)
}

// note takes the position of a reply, unless that is the broken rule.
func (p *leaseProxy) note(at modelPosition, unless fault) {
	if p.w.fault != unless {
		p.highest.raise(at)
	}
}

// run sends requests in bursts, so that each proxy is the only user at times.
func (p *leaseProxy) run() {
	w := p.w
	w.later(1, p.run)
	for _, addr := range w.addrs {
		if w.down(addr) {
			w.reads.downAt[addr] = w.now
		}
	}
	p.busy = p.busy != (w.r.IntN(300) == 0)
	if w.r.IntN(2) == 0 && w.now.Before(p.until) && (p.highest.epoch == p.grantor.epoch || w.fault == leaseInAnyEpoch) {
		p.read(p.highest, p.until, true)
	}
	if m := p.master(); m != nil && p.busy && w.r.IntN(4) == 0 {
		[]func(*modelNode){p.write, p.query}[w.r.IntN(2)](m)
	}
}

// use executes a request at the master once no other proxy has the lease, unless that is the broken rule.
func (p *leaseProxy) use(m *modelNode, unless fault, execute func()) {
	p.travel(func() {
		switch g := &m.grant; {
		case !m.takesReads():
		case g.holder != p && p.w.fault != unless && m.recallLease():
			p.use(m, unless, execute)
		default:
			if g.user != p {
				g.user, g.userSince = p, m.clock()
			}
			execute()
		}
	})
}

func (p *leaseProxy) write(m *modelNode) {
	p.use(m, admitsWrites, func() {
		m.write(p.w.number())
		at := m.end()
		p.w.later(p.w.r.IntN(20), func() {
			if m.acted == at.epoch && m.released >= at.offset { // otherwise the client gets no reply
				p.note(at, ignoresMaster)
				p.w.reads.seen.raise(at)
			}
		})
	})
}

// query asks for the master's position and for the lease, and then reads.
func (p *leaseProxy) query(m *modelNode) {
	w, asked, seen := p.w, p.w.now, p.w.reads.seen
	p.use(m, admitsQueries, func() {
		g, at, term := &m.grant, m.end(), modelTerm{m.runID(), m.acted}
		granted := m.clock()-g.userSince > modelQuiet && (m.clock() >= g.until || g.holder == p && !g.recalled)
		replaced := w.group().Epoch > m.acted
		if granted {
			g.holder, g.until, g.recalled = p, m.clock()+modelReadLease, false
		}
		take := func() {
			p.read(at, asked.Add(modelQuiet-modelQuiet/20), false)
			if !granted || !asked.After(p.returned) && w.fault != takesLateGrant {
				return
			}
			p.note(at, ignoresGrant)
			p.leftBehind = func() bool { return replaced || w.reads.downAt[m.addr].After(asked) }
			p.grantor, p.until = term, asked.Add(modelReadLease-modelReadLease/20)
			switch w.fault {
			case leaseFromGrant:
				p.until = p.until.Add(w.now.Sub(asked))
			case leaseToTheEnd:
				p.until = asked.Add(modelReadLease)
			}
		}
		m.answerFresh(func() {
			if seen.after(at) {
				w.fail("a fresh read at %s found %v after a client had seen %v", m.addr, at, seen)
			}
			w.reads.answered++
			p.travel(take)
		})
	})
}

// read asks a replica for its last write. A leased read must find all that any client had seen when it began.
// After the deadline another proxy may have the lease, and would not know what the reply shows.
func (p *leaseProxy) read(from modelPosition, deadline time.Time, leased bool) {
	w, began, grantor := p.w, p.w.now, p.grantor
	n, seen := w.nodes[w.addrs[w.r.IntN(len(w.addrs))]], w.reads.seen
	cutOff := leased && w.acceptsLoss() && p.leftBehind() && seen.epoch > grantor.epoch && !w.reads.steppedDown[grantor]
	w.later(w.r.IntN([]int{2, 2, 400}[w.r.IntN(3)]), func() {
		at, follows := n.end(), n.role == protocol.RoleReplica && n.promised == from.epoch
		if w.fault == readsWhileSealed {
			follows = n.role != protocol.RoleMaster
		}
		if !n.alive || n.frozen || !follows || at.epoch != from.epoch || at.offset < from.offset && w.fault != readsAtOnce {
			return
		}
		if leased {
			w.reads.served++
			if seen.after(at) && !(cutOff && n.promised == grantor.epoch) {
				w.fail("a leased read at %s found %v after a client had seen %v", n.addr, at, seen)
			}
		}
		shows := n.history[at.offset-1].id != 0
		p.travel(func() {
			p.note(at, ignoresReplicas)
			if shows && (w.now.Before(deadline) && began.After(p.returned) || w.fault == takesLateReply) {
				w.reads.seen.raise(at)
			}
		})
	})
}

// leasedHistory plays a random history in which masters change faster than a read lease runs out.
func leasedHistory(t *testing.T, f fault, seed uint64) (served int, came violation) {
	defer func() {
		if v := recover(); v != nil {
			came = v.(violation)
		}
	}()
	w := newWorld(t, seed, group.Settings{WriteAcks: int(seed % 3)})
	w.fault, w.durable, w.reads = f, seed%2 == 1, newLeasedReads()
	w.group().Settings.DownAfter = 3 * modelReadLease
	proxies := []*leaseProxy{{}, {}}
	for _, p := range proxies {
		p.w = w
		p.run()
	}
	for range 4 {
		w.settle()
		w.run(w.r.IntN(400))
		if n := w.nodes[w.addrs[w.r.IntN(len(w.addrs))]]; w.r.IntN(2) == 0 {
			w.island[n.addr], w.alarm[n.addr] = true, true
		} else {
			n.resyncUntil = w.now.Add(modelReadLease) // it obeys the leader, but its stream stands still
		}
		m := w.nodes[w.group().Master.Addr]
		for _, p := range proxies {
			p.busy = p != m.grant.holder // the holder does not hear of the next master
		}
		[]func(){w.disturb, w.switchover, m.start, func() { w.alarm[m.addr] = true }}[w.r.IntN(4)]()
		w.run(w.r.IntN(600))
		w.heal()
	}
	return w.reads.served, ""
}

// A leased read is stale only after a failover that may lose writes. Its proxy must also be cut off together with its
// master, which has answered neither DRAIN nor SEAL, and with a replica that has not sealed.
func TestModelLeasedReads(t *testing.T) {
	t.Parallel()
	total := 0
	for seed := range uint64(max(few()/4, 4)) {
		served, _ := leasedHistory(t, "", seed)
		total += served
	}
	if t.Logf("replicas answered %d leased reads", total); total == 0 {
		t.Error("no lease was used")
	}
}

// Each rule of the read lease is needed. The search begins at a seed that is known to show it.
func TestModelCatchesStaleLeasedReads(t *testing.T) {
	testkit.Long(t)
	for f, first := range map[fault]uint64{leaseFromGrant: 12, leaseToTheEnd: 21, ignoresGrant: 193, ignoresMaster: 0, ignoresReplicas: 0,
		readsAtOnce: 0, leaseInAnyEpoch: 138, takesLateGrant: 27, takesLateReply: 50, admitsWrites: 12, admitsQueries: 358,
		stepsDownAtOnce: 50, readsWhileSealed: 6} {
		t.Run(string(f), func(t *testing.T) {
			t.Parallel()
			for seed := first; seed < first+1000; seed++ {
				if _, v := leasedHistory(t, f, seed); strings.Contains(string(v), "leased read") {
					t.Logf("seed %d: %s", seed, v)
					return
				}
			}
			t.Error("no read was stale")
		})
	}
}
