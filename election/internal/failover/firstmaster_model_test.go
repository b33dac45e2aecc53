package failover

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// dataSet describes the node's history. Writes from before the first epoch name their origin, which
// serves as both lineage and replication ID.
func (n *modelNode) dataSet() protocol.DataSet {
	d := protocol.DataSet{Known: true, Lineage: "group", ID: n.runID()}
	if len(n.history) == 0 {
		return d
	}
	if first := n.history[0]; first.origin != "" {
		d.Lineage, d.ID = first.origin, first.origin
	}
	d.Keys, d.Holders = int64(len(n.history)), n.history[len(n.history)-1].holders
	return d
}

// told returns the holders as a master writes them into its stream.
func (n *modelNode) told() string {
	text := "0"
	for _, p := range []*pair{&n.inForce, n.pending} {
		if p != nil {
			text += fmt.Sprintf(":%d:%s", p.n, strings.Join(p.members, ","))
		}
	}
	return text
}

// bring gives a node the first writes of the data file with this name.
func (n *modelNode) bring(file byte, writes int) {
	for i := range writes {
		n.history = append(n.history, record{id: -1000*int(file) - i, origin: string(file)})
	}
}

// Whichever nodes have which files, and however long they load: the first master has all the data, or there
// is none until an operator forces one.
func TestModelFirstStart(t *testing.T) {
	for seed := range uint64(few()) {
		w := newWorld(t, seed, group.Settings{WriteAcks: 1})
		files, brought := map[byte]bool{}, []record(nil)
		for _, addr := range modelAddrs {
			if file := "--xxy"[w.r.IntN(5)]; file != '-' {
				n := w.nodes[addr]
				n.bring(file, 1+w.r.IntN(3))
				n.loadUntil = w.now.Add(time.Duration(w.r.IntN(2)) * 5 * modelDownAfter)
				files[file], brought = true, append(brought, n.history...)
			}
		}
		if len(files) < 2 {
			w.kept = brought
			if w.settle(); w.losses > 0 {
				w.fail("a loss was announced")
			}
			continue
		}
		if w.run(1000); w.opened > 0 || !strings.Contains(w.group().Reason, "different data") {
			w.fail("with different data, the group is %s: %q", w.group().Phase, w.group().Reason)
		}
		force, err := Planned(w.group(), w.leaders[0].a, true, w.now)
		if err != nil {
			t.Fatal(err)
		}
		w.apply(force)
		w.settle()
		if w.losses == 0 {
			w.fail("FORCE announced no loss")
		}
	}
}

// The only holder stops, and never learns that it was replaced. Only the sentinels can tell that their log is
// a copy from that time.
func TestModelCopiedLog(t *testing.T) {
	for seed := range uint64(few() / 4) {
		w := newWorld(t, seed, group.Settings{WriteAcks: 1})
		w.durable = true
		master, stale, current := w.cast()
		killAll(current)
		w.until(2000, "one holder is left", w.heldOnlyBy(stale))
		w.run(50)
		backup := w.state
		killAll(stale)
		current.start()
		w.until(2000, "the other holder is left", w.heldOnlyBy(current))
		w.run(50)
		killAll(master, current)
		w.restoreLog(backup)
		w.leaders[0].a.Restored = true
		master.history, master.name = nil, ""
		master.start()
		stale.start()
		if w.run(5000); w.group().Serving() {
			w.fail("a master serves without %s", current.addr)
		}
		current.history, current.name = nil, ""
		current.start()
		w.settle() // checkMaster fails unless the loss was announced
	}
}

// heldOnlyBy returns a function that reports whether this node is the only holder.
func (w *world) heldOnlyBy(holder *modelNode) func() bool {
	return func() bool { return w.group().Next == nil && w.group().Holders.Same(1, []string{holder.name}) }
}

// The sentinels' log is restored to a time when one replica was the only holder. Since then the other has
// taken its place, with or without a failover. No master may lack a write unless a loss is announced.
func TestModelRestoredLog(t *testing.T) {
	for seed := range uint64(few() / 2) {
		w := newWorld(t, seed, group.Settings{WriteAcks: 1})
		w.durable = true
		master, stale, current := w.cast()
		killAll(current)
		w.until(2000, "one holder is left", w.heldOnlyBy(stale))
		backup := w.state
		current.start()
		w.cast()
		if seed%3 == 1 {
			w.apply(&group.Seal{From: w.group().Epoch, Epoch: w.group().Epoch + 1, Cause: group.ForAsked, Prefer: master.addr})
			w.cast()
		}
		killAll(stale)
		w.until(2000, "the other holder is left", w.heldOnlyBy(current))
		w.run(50)
		if w.group().Epoch > backup.Groups["m"].Epoch+1 || w.group().Master.Addr != master.addr {
			continue // a lost message has caused a failover
		}
		if seed%3 == 2 { // the master survives the restore
			master.frozen = true
			w.restoreLog(backup)
			master.frozen, master.released = false, 1<<30 // the model checks answers against the log
			w.until(6000, "the log has caught up", func() bool { return w.servesAfter(backup.Groups["m"].Epoch)() && w.heldOnlyBy(current)() })
			continue
		}
		killAll(master, current)
		w.restoreLog(backup)
		master.history, master.name = nil, ""
		master.start()
		stale.start()
		w.run(5000)
		w.until(500, "the log is named as the reason", func() bool { return strings.Contains(w.group().Reason, "out of date") })
		if w.group().Serving() {
			w.fail("without %s, the group is %s: %q", current.addr, w.group().Phase, w.group().Reason)
		}
		current.start()
		if w.settle(); w.losses > 0 {
			w.fail("a loss was announced, although the last holder has returned")
		}
	}
}
