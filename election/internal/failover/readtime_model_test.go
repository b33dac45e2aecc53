package failover

import (
	"strings"
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// This file adds the master's read time. See docs/internals/safety/reads.md.

const (
	ignoresReadTime        fault = "a master answers fresh reads after its read time"
	countsFromConfirmation fault = "a master counts its read time from the confirmation"
	readsWhileDraining     fault = "a master uses its read time after it has answered DRAIN"
	awaitsNoQuiet          fault = "a leader does not wait until the holders have been quiet"
	awaitsOneLength        fault = "a leader does not wait longer for a replica that has not sealed"
	forgetsLeaseForReads   fault = "a leader does not wait for its lease for reads"
	forgetsEarlierLeaders  fault = "a leader does not wait for an earlier leader's lease for reads"
	forgetsLeaseOfExited   fault = "a leader does not wait for the read lease of a master that exits during the failover"
)

// modelReadTime is a process's part of the rule. Its times are on the node's clock.
type modelReadTime struct {
	until      time.Duration
	proof      int // the offset of the unconfirmed record; 0 if there is none
	appendedAt time.Duration
}

func (t *modelReadTime) extend(from, length time.Duration) {
	t.until = max(t.until, from+length-20*time.Millisecond)
}

// holdersHave reports whether replicas have confirmed the offset.
func (n *modelNode) holdersHave(at int) bool {
	next := n.inForce
	if n.pending != nil {
		next = *n.pending
	}
	return n.inForce.n+next.n > 0 && n.confirmed(n.inForce, at) && n.confirmed(next, at)
}

func (n *modelNode) appendProof() (offset int) {
	n.history = append(n.history, record{id: n.w.number(), holders: n.told()})
	return len(n.history)
}

// renewReadTime asks for the next proof if that is due.
func (n *modelNode) renewReadTime() {
	t := &n.readTime
	if t.proof != 0 && n.holdersHave(t.proof) {
		if n.w.fault == countsFromConfirmation {
			t.appendedAt = n.clock()
		}
		t.proof = 0
		t.extend(t.appendedAt, modelReadLease)
	}
	if t.proof == 0 && t.until-n.clock() < modelReadLease*2/3 {
		t.proof, t.appendedAt = n.appendProof(), n.clock()
	}
}

// answerFresh calls answer when the master may reply to a fresh read that it has just executed, if ever.
func (n *modelNode) answerFresh(answer func()) {
	w, term, readAt, proof := n.w, modelTerm{n.runID(), n.acted}, n.clock(), 0
	if n.inForce.n == 0 && n.pending == nil || w.fault == ignoresReadTime {
		answer()
		return
	}
	if !n.draining {
		n.renewReadTime()
		if readAt >= n.readTime.until {
			proof = n.appendProof()
		}
	}
	var try func()
	try = func() {
		switch {
		case !n.alive || n.role != protocol.RoleMaster || term != modelTerm{n.runID(), n.acted}:
		case !n.frozen && (readAt < n.readTime.until || proof != 0 && n.holdersHave(proof)):
			answer()
		case n.clock()-readAt < time.Second:
			w.later(5, try)
		}
	}
	try()
}

// takesReads reports whether the node executes a fresh read.
func (n *modelNode) takesReads() bool {
	return n.executes() || n.w.fault == readsWhileDraining && n.draining
}

// quiet returns SealReply.Quiet. Nothing has to be awaited in a history without readers.
func (n *modelNode) quiet() time.Duration {
	switch w := n.w; {
	case w.reads == nil || w.fault == awaitsNoQuiet:
		return time.Hour
	case w.reads.oldNodes:
		return 0
	case w.fault == awaitsOneLength && len(w.reads.hidden) > 1:
		return n.clock() - n.inputAt + modelReadLease
	}
	return n.clock() - n.inputAt
}

// forgetReads breaks the leader's rules.
func (l *leader) forgetReads(f fault) {
	switch f {
	case forgetsLeaseForReads:
		l.a.lease.forReadsAt = time.Time{}
	case forgetsEarlierLeaders:
		l.a.lease.since = time.Time{}
	case forgetsLeaseOfExited:
		l.a.lease.exitedAt = time.Time{}
	}
}

// readFrom makes the proxy keep reading, and hear of no other master than m.
func (p *leaseProxy) readFrom(m *modelNode) {
	w := p.w
	w.later(2, func() { p.readFrom(m) })
	if w.now.Before(p.until) {
		p.read(p.highest, p.until, true)
	}
	if w.r.IntN(4) == 0 {
		p.query(m)
	}
}

// writeAfter makes the proxy write to the masters of later epochs.
func (p *leaseProxy) writeAfter(epoch uint64) {
	p.w.later(3, func() { p.writeAfter(epoch) })
	if next := p.master(); next != nil && next.acted > epoch {
		p.write(next)
	}
}

// hide makes the sentinels lose nodes that the other nodes still reach.
func (w *world) hide(nodes ...*modelNode) {
	for _, n := range nodes {
		w.reads.hidden[n.addr], w.alarm[n.addr] = true, true
	}
}

// strand takes all replicas from the master of a strict group, and then gives them back to the sentinels alone.
func strand(w *world, m, b, c *modelNode) {
	for _, n := range []*modelNode{b, c} {
		w.island[n.addr] = true
		n.cut()
	}
	w.run(600)
	before := w.reads.answered
	if w.run(300); w.reads.answered == before {
		w.fail("a master without replicas answers no reads")
	}
	w.island = map[string]bool{m.addr: true}
	w.alarm[m.addr] = true
}

// coups are the ways to replace a master that keeps running, with the broken rules that each must reveal.
var coups = map[string]struct {
	settings group.Settings
	play     func(w *world, m, b, c *modelNode)
	reveals  []fault
}{
	"the master is cut off": {
		group.Settings{WriteAcks: 1},
		func(w *world, m, _, _ *modelNode) { w.island[m.addr] = true },
		[]fault{ignoresReadTime},
	},
	"only the sentinels lose the master": {
		group.Settings{WriteAcks: 1},
		func(w *world, m, _, _ *modelNode) { w.hide(m) },
		[]fault{awaitsNoQuiet, buriesTheSilent},
	},
	"the master learns late of a confirmation": {
		group.Settings{WriteAcks: 1},
		func(w *world, m, _, _ *modelNode) {
			w.hide(m)
			w.until(1000, "the failover begins", func() bool { return w.group().Phase == group.Sealing })
			m.frozen = true
			w.later(200, func() { m.frozen = false })
		},
		[]fault{countsFromConfirmation},
	},
	"the sentinels lose a replica too": {
		group.Settings{WriteAcks: 2},
		func(w *world, m, b, _ *modelNode) { w.hide(m, b) },
		[]fault{awaitsOneLength},
	},
	"that master exits during the failover": {
		group.Settings{WriteAcks: 2},
		func(w *world, m, b, _ *modelNode) {
			w.hide(m, b)
			w.later(w.r.IntN(300), func() { m.alive = false })
		},
		[]fault{forgetsLeaseOfExited},
	},
	"the master is lost after DRAIN": {
		group.Settings{WriteAcks: 1},
		func(w *world, m, _, _ *modelNode) {
			w.switchover()
			w.until(1000, "the master has drained", func() bool { return w.group().Phase == group.Sealing })
			w.hide(m)
		},
		[]fault{readsWhileDraining},
	},
	"the replicas of a strict master return": {
		group.Settings{WriteAcks: 1, Strict: true},
		strand,
		[]fault{forgetsLeaseForReads},
	},
	"they return to another leader": {
		group.Settings{WriteAcks: 1, Strict: true},
		func(w *world, m, b, c *modelNode) {
			strand(w, m, b, c)
			w.elect()
		},
		[]fault{forgetsEarlierLeaders},
	},
}

// playCoup returns the harm that comes of a coup while a proxy reads at the old master.
func playCoup(t *testing.T, name string, f fault, seed uint64) (came violation) {
	defer func() {
		if v := recover(); v != nil {
			came = v.(violation)
		}
	}()
	w := newWorld(t, seed, coups[name].settings)
	w.fault, w.reads = f, newLeasedReads()
	w.reads.oldNodes = f == "" && seed%4 == 3
	w.group().Settings.DownAfter = 3 * modelReadLease
	w.settle()
	others, m, epoch := w.group().Others(), w.nodes[w.group().Master.Addr], w.opened
	reader, writer := &leaseProxy{}, &leaseProxy{}
	reader.w, writer.w = w, w
	reader.readFrom(m)
	writer.writeAfter(epoch)
	w.run(100 + w.r.IntN(100))
	coups[name].play(w, m, w.nodes[others[0]], w.nodes[others[1]])
	w.until(5000, "the next master has acknowledged a write", func() bool { return w.reads.seen.epoch > epoch })
	w.run(400)
	return ""
}

func TestModelFreshReadsDuringACoup(t *testing.T) {
	t.Parallel()
	for name := range coups {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(max(few()/10, 4)) {
				playCoup(t, name, "", seed)
			}
		})
	}
}

// Each rule of the read time is needed.
func TestModelCatchesStaleFreshReads(t *testing.T) {
	t.Parallel()
	for name, c := range coups {
		for _, f := range c.reveals {
			t.Run(string(f), func(t *testing.T) {
				for seed := range uint64(100) {
					if v := playCoup(t, name, f, seed); strings.Contains(string(v), "after a client had seen") {
						t.Logf("seed %d: %s", seed, v)
						return
					}
				}
				t.Error("no read was stale")
			})
		}
	}
}
