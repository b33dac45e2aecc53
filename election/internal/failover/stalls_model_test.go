package failover

import (
	"slices"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// ailment is a partial failure of a node that continues to answer probes.
type ailment string

const (
	stuckEngine ailment = "one command holds its engine"
	stuckClient ailment = "a client's command holds its engine, and a restart would end it"
	stuckAndCut ailment = "the same, and its last writes reach no replica"
	starved     ailment = "it is throttled"
	closedPort  ailment = "nobody reaches its data port"
	cutLinks    ailment = "no replica reaches its data port"
	slowRead    ailment = "a slow read holds its engine"
)

var ailments = []ailment{stuckEngine, starved, closedPort, cutLinks}

func (n *modelNode) vitals() protocol.Vitals {
	v := protocol.Vitals{Known: n.w.level >= group.LevelProgress}
	switch n.ailment {
	case stuckEngine:
		v.Held, v.Stuck, v.Busy = time.Minute, true, true
	case stuckClient, stuckAndCut:
		v.Held, v.Stuck, v.Restartable, v.Busy = time.Minute, true, true, true
	case slowRead:
		v.Reading, v.Busy = true, true
	case starved:
		v.Starved = 90
	}
	return v
}

func (n *modelNode) engineHeld() bool {
	return n.ailment == stuckEngine || n.ailment == slowRead || n.vitals().Restartable
}

func (n *modelNode) cannotFollow(master *modelNode) bool {
	return n.engineHeld() || master.ailment == slowRead || master.ailment == closedPort || master.ailment == cutLinks || master.ailment == stuckAndCut
}

func (w *world) checkPort(l *leader, c CheckPort) {
	closed := func(addr string) bool { return w.nodes[addr].ailment == closedPort || !w.nodes[addr].alive }
	var outage *protocol.Outage
	took := 1
	if closed(c.Master.Addr) {
		outage, took = &protocol.Outage{Reached: slices.DeleteFunc(slices.Clone(c.Others), closed)}, 1000
	}
	w.later(took, func() { l.a.PortChecked(c, outage, w.now) })
}

// checkBackoff fails if two failovers for slowness were less than a minute apart.
func (w *world) checkBackoff() {
	b := w.group().Backoff
	if b.For == 0 || slices.Contains(w.backoffs, b) {
		return
	}
	if n := len(w.backoffs); n > 0 && b.Since.Sub(w.backoffs[n-1].Since) < time.Minute {
		w.fail("two failovers for slowness within a minute")
	}
	w.backoffs = append(w.backoffs, b)
}

func (w *world) afflict(n *modelNode, a ailment) {
	w.log("%s: %s", n.addr, a)
	n.ailment = a
}

func (w *world) cure() {
	for _, n := range w.nodes {
		n.ailment = ""
	}
	w.heal()
	w.settle()
}

// patientWorld is one in which lost messages alone do not make a node look down.
func patientWorld(t *testing.T, seed uint64, strict bool) *world {
	w := newWorld(t, seed, group.Settings{WriteAcks: 1, Strict: strict})
	w.level = group.LevelProgress
	w.apply(&group.Set{Options: []group.Option{{Name: "down-after-milliseconds", Value: "300"}}})
	return w
}

// untilReplaced waits until another node serves. It fails if write-acks is lowered on the way.
func (w *world) untilReplaced(master *modelNode) {
	w.until(5000, "another master serves", func() bool {
		g := w.group()
		if g.Holders.N == 0 || g.Next != nil && g.Next.N == 0 {
			w.fail("write-acks was lowered")
		}
		return g.Phase == group.Stable && g.Opened.Addr != master.addr
	})
}

// A node that feeds no replica is chosen as the master: by a switchover, once more after a false alarm, or because
// an attempt to replace it has failed. It is given up at its barrier.
func TestModelChosenMasterFeedsNobody(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for seed := range uint64(12) {
		w := patientWorld(t, seed, seed%2 > 0)
		master, _, _ := w.cast()
		if seed%3 == 0 {
			w.switchover()
			w.until(100, "the switchover begins", func() bool { return w.group().Phase == group.Switching })
			master = w.nodes[w.group().Candidate.Addr]
			w.afflict(master, cutLinks)
		} else {
			w.afflict(master, cutLinks)
			w.run(50)
			seal := &group.Seal{From: w.group().Epoch, Epoch: w.group().Epoch + 1, Cause: group.ForODown}
			if seed%3 == 2 {
				seal.Cause, seal.Prefer, seal.Stall = group.ForAbort, master.addr, &group.Stall{Kind: group.Unreachable}
			}
			w.apply(seal)
		}
		w.until(1000, "it is chosen", func() bool { return w.group().Phase == group.Promoting && w.group().Master.Addr == master.addr })
		w.untilReplaced(master)
		if w.cure(); w.losses > 0 {
			w.fail("a loss was announced")
		}
	}
}

// If no node can feed another, one more master is tried. Then write-acks falls, and the failovers end.
func TestModelSuccessorFailsAlike(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		w := patientWorld(t, seed, false)
		master, first, second := w.cast()
		for _, n := range []*modelNode{master, first, second} {
			w.afflict(n, cutLinks)
		}
		w.until(6000, "N falls", func() bool { return w.group().Phase == group.Stable && w.group().Holders.N == 0 })
		epoch, answered := w.group().Epoch, len(w.kept)
		if w.run(3000); w.group().Master.Addr == master.addr || w.group().Epoch != epoch || len(w.kept) == answered {
			w.fail("%s serves epoch %d after %d, and answered %d writes", w.group().Master.Addr, w.group().Epoch, epoch, len(w.kept)-answered)
		}
		w.cure()
	}
}

// Writes continue after each partial failure of the master, and none is lost.
func TestModelStalledMaster(t *testing.T) {
	t.Parallel()
	for seed := range uint64(max(8, few()/4)) {
		a, strict := ailments[seed%4], seed%8 > 3
		w := patientWorld(t, seed, strict)
		master, _, _ := w.cast()
		w.afflict(master, a)
		w.untilReplaced(master)
		answered := len(w.kept)
		w.until(1000, "writes are answered", func() bool { return len(w.kept) > answered })
		if w.cure(); w.losses > 0 {
			w.fail("a loss was announced")
		}
	}
}

// Partial failures that follow the master, among other failures and changes of the leader, lose nothing
// unannounced and cause no series of failovers.
func TestModelStallsAndAnything(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for seed := range uint64(few() / 4) {
		w := newWorld(t, seed, group.Settings{WriteAcks: int(seed % 3), Strict: seed%5 == 0})
		w.level = group.LevelProgress
		for range 3 {
			master, replica, _ := w.cast()
			if w.r.IntN(2) == 0 { // only the other replica gets the last writes
				w.afflict(replica, stuckEngine)
				w.run(20)
				w.later(w.r.IntN(1500), func() { replica.ailment = "" })
			}
			w.afflict(master, ailments[w.r.IntN(len(ailments))])
			for ms := 0; ms < 1700 && w.group().Stall == nil; ms++ {
				w.millisecond()
			}
			w.disturb()
			w.run(w.r.IntN(500))
			w.elect()
			w.cure()
		}
	}
}

// The only replica with the last writes dies as the failover begins. The stalled master has to stay.
func TestModelStalledMasterIsNeeded(t *testing.T) {
	t.Parallel()
	for seed := range uint64(3) {
		w := patientWorld(t, seed, false)
		master, behind, ahead := w.cast()
		w.afflict(behind, stuckEngine)
		w.run(30)
		w.afflict(master, closedPort)
		behind.ailment = ""
		w.until(3000, "the failover begins", func() bool { return w.group().Stall != nil })
		killAll(ahead)
		w.until(3000, "a master serves", w.servesAfter(w.opened))
		if w.group().Master.Addr != master.addr || w.losses > 0 {
			w.fail("%s was chosen, and %d losses were announced", w.group().Master.Addr, w.losses)
		}
	}
}

// Slow replicas are better than a master that nobody reaches. If N fell to 0 instead, none could take over.
func TestModelClosedPortAndSlowReplicas(t *testing.T) {
	t.Parallel()
	for seed := range uint64(3) {
		w := patientWorld(t, seed, false)
		master, first, second := w.cast()
		w.afflict(first, starved)
		w.afflict(second, starved)
		w.afflict(master, closedPort)
		w.until(4000, "another master serves", func() bool { return w.group().Opened.Addr != master.addr })
		if w.cure(); w.losses > 0 {
			w.fail("a loss was announced")
		}
	}
}

// With write-acks 0, the master loses its replicas, and then fails together with the leader. Its holders replace it,
// unless a leader that could hear the proxies has let it serve alone for long.
func TestModelMasterFailsAfterLosingItsReplicas(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		aloneMS        int
		deaf, replaced bool
	}{{5000, false, true}, {10000, true, true}, {10000, false, false}} {
		w := newStoppingWorld(t, 1, group.Settings{})
		w.raiseDownAfter()
		master, _, _ := w.cast()
		w.leaders[len(w.leaders)-1].a.Deaf = c.deaf
		w.afflict(master, cutLinks)
		w.run(c.aloneMS)
		serves := w.servesAfter(w.opened)
		killAll(master)
		w.elect()
		if w.run(4000); serves() != c.replaced {
			w.fail("%+v: serves: %v; reason %q", c, serves(), w.group().Reason)
		}
	}
}
