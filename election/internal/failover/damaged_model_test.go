package failover

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/election/internal/group"
)

const passesForEmptied fault = "a damaged node answers like one whose directory was emptied"

// damage ends the process, and makes its file unreadable from some record on. The file still counts as a copy of all its
// writes, because an operator may be able to repair it.
func (n *modelNode) damage() {
	n.w.log("the file of %s is damaged", n.addr)
	killAll(n)
	n.store.damaged, n.store.verified = true, n.w.r.IntN(1+len(n.store.written))
}

// failLoad is the start of a process whose file is damaged.
func (n *modelNode) failLoad() {
	s := &n.store
	n.history = s.written[:min(s.verified, len(s.written))]
	*s = modelStore{id: s.id, written: s.written, synced: s.synced, damaged: true, verified: s.verified, verifiedEpoch: n.dataEpoch()}
	n.history, n.unfit = nil, "its file is damaged"
}

// crashAll ends all processes once their files have everything that they have confirmed.
func (w *world) crashAll() {
	for _, n := range w.nodes {
		if n.alive && !n.store.damaged {
			n.store.written, n.store.synced = n.history, n.history
		}
		killAll(n)
	}
}

// mendFiles is an operator who repairs the damaged files.
func (w *world) mendFiles() {
	for _, addr := range w.addrs {
		if n := w.nodes[addr]; n.store.damaged {
			n.store.damaged = false
			n.start()
		}
	}
}

func TestModelDamagedFiles(t *testing.T) {
	type nodes struct{ master, first, second *modelNode }
	for name, c := range map[string]struct {
		strike      func(*world, nodes)
		waits, loss bool
	}{
		"a replica":             {strike: func(_ *world, n nodes) { n.first.damage() }},
		"the master":            {strike: func(_ *world, n nodes) { n.master.damage() }},
		"a replica, all crash":  {strike: func(w *world, n nodes) { w.crashAll(); n.first.damage() }, loss: true},
		"the master, all crash": {strike: func(w *world, n nodes) { w.crashAll(); n.master.damage() }, loss: true},
		"a replica beside an empty one": {loss: true,
			strike: func(w *world, n nodes) { w.crashAll(); n.first.damage(); n.second.loseDisk() }},
		"the master beside an empty replica": {waits: true, loss: true,
			strike: func(w *world, n nodes) { w.crashAll(); n.master.damage(); n.second.loseDisk() }},
		"two nodes": {waits: true, loss: true,
			strike: func(w *world, n nodes) { w.crashAll(); n.master.damage(); n.first.damage() }},
		"a lowered master": {waits: true, loss: true,
			strike: func(w *world, n nodes) { w.lower(n.first, n.second); n.master.damage() }},
		"the only node with the last epoch": {waits: true, loss: true, strike: func(w *world, n nodes) {
			old, serves := n.first.history, w.servesAfter(w.group().Epoch)
			w.apply(&group.Seal{From: w.group().Epoch, Epoch: w.group().Epoch + 1, Cause: group.ForRetry})
			w.until(3000, "a master serves", serves)
			w.cast()
			w.crashAll()
			n.first.store.written, n.second.store.written = old, old
			n.master.damage()
		}},
	} {
		for seed := range uint64(4) {
			t.Run(fmt.Sprint(name, seed), func(t *testing.T) {
				w := newWorldWithFiles(t, seed, group.Settings{WriteAcks: 1}, logs)
				master, first, second := w.cast()
				c.strike(w, nodes{master, first, second})
				w.heal()
				if w.run(1500); c.waits {
					w.until(500, "the group waits for the operator", func() bool { return strings.Contains(w.group().Reason, "may have the only copy") })
					if seed%2 == 0 {
						w.mendFiles()
					} else {
						w.apply(&group.Seal{From: w.group().Epoch, Epoch: w.group().Epoch + 1, Cause: group.ForForce})
					}
				}
				if w.settle(); w.losses > 0 != c.loss {
					w.fail("%d losses were announced", w.losses)
				}
			})
		}
	}
}

// With write-acks-policy strict and one node gone, only the damaged node can confirm the next master's writes.
func TestModelDamagedNodeBecomesHolder(t *testing.T) {
	w := newWorldWithFiles(t, 1, group.Settings{WriteAcks: 1, Strict: true}, logs)
	_, first, second := w.cast()
	killAll(second)
	first.damage()
	serves := w.servesAfter(w.group().Epoch)
	w.apply(&group.Seal{From: w.group().Epoch, Epoch: w.group().Epoch + 1, Cause: group.ForRetry})
	first.start()
	w.until(3000, "a master serves", serves)
}

// The master's cutoff excuses a node that died earlier, also beside a damaged replica. A damaged master has none.
func TestModelDamageAfterCutoff(t *testing.T) {
	for victim, continues := range []bool{false, true} {
		w := newWorldWithFiles(t, 1, group.Settings{WriteAcks: 1}, logs)
		w.cutoffs = true
		master, first, gone := w.cast()
		killAll(gone)
		w.until(9000, "the cutoff is stored", func() bool {
			return w.heldOnlyBy(first)() && master.store.cutoff.HoldersVersion == w.group().LastVersion
		})
		w.run(20)
		w.crashAll()
		serves := w.servesAfter(w.group().Epoch)
		[]*modelNode{master, first}[victim].damage()
		master.start()
		first.start()
		if w.run(2000); serves() != continues {
			w.fail("serves: %v; reason %q", serves(), w.group().Reason)
		}
	}
}

// damages is a history in which files are damaged while replicas lag or are away. The nodes return in any order.
func (w *world) damages() {
	for range 3 {
		_, first, second := w.cast()
		switch w.r.IntN(3) {
		case 0:
			w.lower(first, second)
		case 1:
			first.frozen = true
			w.run(w.r.IntN(200))
		}
		w.crashAll()
		for range 1 + w.r.IntN(2) {
			w.nodes[w.addrs[w.r.IntN(len(w.addrs))]].damage()
		}
		if n := w.nodes[w.addrs[w.r.IntN(len(w.addrs))]]; w.r.IntN(4) == 0 {
			n.loseDisk()
		}
		for _, i := range w.r.Perm(len(w.addrs)) {
			w.nodes[w.addrs[i]].start()
			if w.run(w.r.IntN(500)); w.r.IntN(4) == 0 {
				w.elect()
			}
		}
		w.run(800)
		w.mendFiles()
	}
	w.settle()
}

func TestModelRandomDamage(t *testing.T) {
	for seed := range uint64(few()) {
		w := newWorldWithFiles(t, seed, group.Settings{WriteAcks: 1 + int(seed%5/4)}, logs)
		w.cutoffs = seed%2 == 0
		w.damages()
	}
}

func TestModelCatchesHiddenDamage(t *testing.T) {
	defer func() {
		if v, _ := recover().(violation); !strings.Contains(string(v), "lacks the answered write") {
			t.Errorf("no history shows the fault: %q", v)
		}
	}()
	for seed := range uint64(100) {
		w := newWorldWithFiles(t, seed, group.Settings{WriteAcks: 1}, logs)
		w.fault = passesForEmptied
		w.damages()
	}
}
