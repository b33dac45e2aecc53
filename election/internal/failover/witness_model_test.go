package failover

import (
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// modelFitness is what keeps a node of the model from using its history.
type modelFitness struct {
	recovering bool
	unfit      string // until the next message from a master, which stands for a full resync
}

// diverge makes a replica fail to apply the next record.
func (n *modelNode) diverge() {
	n.cut()
	n.unfit = "it could not apply a command"
}

// reload makes a replica free its data and load a snapshot for so many milliseconds.
func (n *modelNode) reload(ms int, succeeds bool) {
	n.cut()
	n.recovering = true
	run := n.run
	n.w.later(ms, func() {
		if n.run != run {
			return
		}
		if n.recovering = false; !succeeds {
			n.rename()
			n.history, n.unfit = nil, "it could not load a snapshot"
		}
	})
}

// The master dies at the moment at which a holder becomes a witness.
func TestModelWitness(t *testing.T) {
	loads := func(n *modelNode) { n.reload(1200, true) }
	fails := func(n *modelNode) { n.reload(100, false) }
	for name, c := range map[string]struct {
		becomes      func(*modelNode)
		ahead        bool // only the witness has the last writes
		soon, at2000 bool // a master serves
	}{
		"loading, behind":    {loads, false, true, true},
		"loading, ahead":     {loads, true, false, true},
		"failed load, ahead": {fails, true, false, false},
		"diverged, behind":   {(*modelNode).diverge, false, true, true},
		"diverged, ahead":    {(*modelNode).diverge, true, false, false},
	} {
		for seed := range uint64(3) {
			w := newWorld(t, seed, group.Settings{WriteAcks: 1})
			w.durable = true
			master, other, witness := w.cast()
			other.frozen, witness.frozen = c.ahead, !c.ahead
			w.run(25)
			other.cut()
			other.frozen, witness.frozen = false, false
			c.becomes(witness)
			killAll(master)
			serves := w.servesAfter(w.opened)
			if w.run(1000); serves() != c.soon {
				w.fail("%s: serves: %v; reason %q", name, serves(), w.group().Reason)
			}
			w.until(150, name+": the reason names the witness", func() bool {
				return c.soon || strings.Contains(w.group().Reason, witness.addr+" cannot be chosen")
			})
			if w.run(1000); serves() != c.at2000 {
				w.fail("%s: serves after the load: %v", name, serves())
			}
			w.heal()
			if w.settle(); w.losses > 0 {
				w.fail("%s: a loss was announced", name)
			}
		}
	}
}

// Replicas become witnesses while anything else happens.
func TestModelAnythingWithWitnesses(t *testing.T) {
	testkit.Long(t)
	for seed := range uint64(few() / 2) {
		w := newWorld(t, seed, group.Settings{WriteAcks: 1 + int(seed%3)/2, Strict: seed%5 == 0})
		w.durable = seed%2 == 1
		for range 8 {
			w.settle()
			w.disturb()
			w.run(w.r.IntN(100))
			switch n := w.nodes[modelAddrs[w.r.IntN(len(modelAddrs))]]; {
			case n.role != protocol.RoleReplica:
			case w.r.IntN(3) == 0:
				n.diverge()
			default:
				n.reload(w.r.IntN(300), w.r.IntN(2) == 0)
			}
			if w.r.IntN(2) == 0 {
				killAll(w.nodes[w.group().Master.Addr])
			}
			w.run(300 + w.r.IntN(100))
			w.heal()
			w.run(100)
			for _, addr := range modelAddrs {
				if n := w.nodes[addr]; n.unfit != "" && w.group().Phase == group.Sealing {
					n.start() // as the reason advises
				}
			}
		}
		w.settle()
	}
}

// A master that has restarted empty does not replace the data of unfit replicas, unless an operator forces it.
func TestEmptyMasterDoesNotWipeUnfitReplicas(t *testing.T) {
	g, a := sealedGroup(group.Holders{N: 1, Members: []string{"b", "c"}}, []string{"a"},
		sealedAs{addr: "a", inc: "new", run: "new"}, sealedAs{addr: "b", epoch: 4, offset: 10}, sealedAs{addr: "c", epoch: 4, offset: 10})
	a.node("b").sealed.Unfit, a.node("c").sealed.Unfit = "diverged", "diverged"
	if c, _ := choose(g, a, 0); c != nil {
		t.Errorf("%s was chosen", c.Addr)
	}
	g.Attempt.Cause = group.ForForce
	if c, reason := choose(g, a, 0); c == nil || c.Addr != "a" || c.Loss == "" {
		t.Errorf("forced: %+v, %s", c, reason)
	}
}

// An old master that has dropped its data in the same process vouches for nothing.
func TestUnfitOldMasterDoesNotCount(t *testing.T) {
	g, a := sealedGroup(group.Holders{N: 1, Members: []string{"b", "c"}}, []string{"a"}, sealedAs{addr: "a", inc: "new"}, sealedAs{addr: "b", epoch: 4, offset: 10})
	a.node("a").sealed.Unfit = "it has dropped its data"
	if c, _ := choose(g, a, 0); c != nil {
		t.Errorf("%s was chosen, though only c may have the last writes", c.Addr)
	}
}
