package failover

import (
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// modelDisk is the disk of a node of the model. While it is full no promise is stored.
type modelDisk struct {
	full bool
	was  time.Time // when it was full last; zero: never
}

func (d modelDisk) said(now time.Time) protocol.Disk {
	said := works()
	switch {
	case d.full:
		said = fails()
	case !d.was.IsZero():
		said.Failed = now.Sub(d.was)
	}
	return said
}

func (w *world) fill(addr string, full bool) {
	w.log("full disk at %s: %v", addr, full)
	w.nodes[addr].disk = modelDisk{full: full, was: w.now}
}

// Whichever disks are full, and whatever else happens: nothing that was answered is
// lost, the master hands over where that helps, and the group comes back when there is
// room.
func TestModelFullDisks(t *testing.T) {
	moved := 0
	for seed := range uint64(max(6, few()/2)) {
		acks, more := int(seed%3), seed%6 > 2
		w := newWorld(t, seed, group.Settings{WriteAcks: acks, Strict: seed%4 == 3})
		w.settle()
		epoch, master := w.group().Epoch, w.group().Master.Addr
		w.fill(master, true)
		if seed%5 == 1 { // another one, at the worst moment
			w.later(1000+w.r.IntN(400), func() { w.fill(w.group().Others()[w.r.IntN(2)], true) })
		}
		w.run(2000)
		if g := w.group(); g.Phase == group.Stable && g.Epoch > epoch && g.Master.Addr != master {
			moved++
		}
		if more {
			w.disturb()
			w.run(w.r.IntN(500))
		}
		w.heal()
		for _, addr := range modelAddrs {
			w.fill(addr, false)
		}
		w.settle()
		if !more && w.moves > 1 {
			w.fail("%d switchovers within seconds", w.moves)
		}
		if acks > 0 && !more && w.losses > 0 {
			w.fail("%d losses were announced", w.losses)
		}
	}
	t.Logf("%d masters handed over", moved)
	if moved < 3 {
		t.Errorf("only %d masters handed over", moved)
	}
}

// A replica with a full disk leaves the holders while the other can acknowledge, returns when that one
// dies, and does not keep the group from replacing its master.
func TestModelReplicaWithAFullDisk(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		w := patientWorld(t, seed, false)
		master, bad, good := w.cast()
		only := func(n *modelNode) func() bool {
			return func() bool { return w.group().Next == nil && w.group().Holders.Same(1, []string{n.name}) }
		}
		w.fill(bad.addr, true)
		w.until(2000, "it leaves the holders", only(good))
		if seed%2 == 0 {
			killAll(good)
			w.keepsWriteAcks(1000)
			w.until(0, "it acknowledges again", only(bad))
		} else {
			killAll(master)
			w.until(3000, "another master serves", w.servesAfter(w.opened))
		}
		w.fill(bad.addr, false)
		if w.cure(); w.losses > 0 {
			w.fail("a loss was announced")
		}
	}
}
