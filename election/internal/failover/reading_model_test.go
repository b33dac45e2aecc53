package failover

import (
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/election/internal/group"
)

// keepsWriteAcks runs the world, and fails if write-acks is lowered or a master is judged stalled.
func (w *world) keepsWriteAcks(ms int) {
	for range ms {
		w.millisecond()
		if g := w.group(); g.Holders.N == 0 || g.Next != nil && g.Next.N == 0 || g.Stall != nil {
			w.fail("holders %+v, next %+v, stall %+v", g.Holders, g.Next, g.Stall)
		}
	}
}

// Whenever slow reads begin, and whatever happens to the master and the leader meanwhile, write-acks stays
// and nothing is lost.
func TestModelSlowReads(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const long = 2000 // ms; more than any time that the leader grants a replica
	inPhase := func(w *world, p group.Phase) {
		w.until(3000, string(p), func() bool { return w.group().Phase == p })
	}
	read := func(w *world, nodes ...*modelNode) {
		for _, n := range nodes {
			w.afflict(n, slowRead)
		}
	}
	for name, story := range map[string]func(w *world, master, b, c *modelNode){
		"both replicas":      func(w *world, _, b, c *modelNode) { read(w, b, c) },
		"the other has died": func(w *world, _, b, c *modelNode) { read(w, b); killAll(c) },
		"one after the other": func(w *world, _, b, c *modelNode) {
			read(w, b)
			w.keepsWriteAcks(long)
			read(w, c)
		},
		"a new leader": func(w *world, _, b, c *modelNode) {
			read(w, b, c)
			w.keepsWriteAcks(long)
			w.elect()
		},
		"the master dies, and both read": func(w *world, master, b, c *modelNode) {
			read(w, b, c)
			w.keepsWriteAcks(long)
			killAll(master)
			w.elect()
		},
		"the master dies, and one reads": func(w *world, master, b, _ *modelNode) {
			read(w, b)
			w.keepsWriteAcks(long)
			killAll(master)
		},
		"a switchover": func(w *world, _, b, c *modelNode) {
			w.switchover()
			read(w, b, c)
		},
		"the holder reads at the barrier": func(w *world, master, _, _ *modelNode) {
			killAll(master)
			inPhase(w, group.Promoting)
			for _, addr := range w.group().Others() {
				read(w, w.nodes[addr])
			}
		},
		"the chosen master reads": func(w *world, master, _, _ *modelNode) {
			killAll(master)
			inPhase(w, group.Promoting)
			read(w, w.nodes[w.group().Master.Addr])
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(max(2, few()/10)) {
				w := patientWorld(t, seed, seed%2 == 1)
				master, b, c := w.cast()
				story(w, master, b, c)
				w.keepsWriteAcks(long)
				for _, n := range w.nodes {
					n.ailment = ""
				}
				answered := len(w.kept)
				w.keepsWriteAcks(1000)
				needsMaster := w.group().Settings.Strict && !master.alive && len(w.kept) == answered
				if w.cure(); w.losses > 0 || len(w.kept) == answered && !needsMaster {
					w.fail("%d losses were announced, and %d writes answered after the reads", w.losses, len(w.kept)-answered)
				}
			}
		})
	}
}

// Past busy-command-limit, reading replicas count as gone.
func TestModelEndlessReads(t *testing.T) {
	w := patientWorld(t, 0, false)
	_, b, c := w.cast()
	b.ailment, c.ailment = slowRead, slowRead
	w.keepsWriteAcks(2000)
	b.ailment, c.ailment = stuckEngine, stuckEngine
	w.until(300, "N falls", func() bool { return w.group().Holders.N == 0 })
	w.cure()
}

// Replicas that go silent during a read count as gone as soon as any others do.
func TestModelReadersFreeze(t *testing.T) {
	w := patientWorld(t, 0, false)
	_, b, c := w.cast()
	b.ailment, c.ailment = slowRead, slowRead
	w.keepsWriteAcks(2000)
	b.frozen, c.frozen = true, true
	w.until(1500, "N falls", func() bool { return w.group().Holders.N == 0 })
	w.cure()
}
