package failover

import (
	"testing"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/internal/group"
)

// The IDs of the model's group, and of another group of the same name whose sentinels are running.
const modelID, strangerID = "id", "theirs"

var errWrongGroup = resp.Error("WRONGGROUP")

// groupID returns the ID that a node stores with its first promise.
func (n *modelNode) groupID() string {
	if n.promised == 0 {
		return ""
	}
	return modelID
}

// checkID fails if an epoch has begun under another ID than that of the group's own nodes.
func (w *world) checkID() {
	if g := w.group(); g.ID != modelID {
		w.fail("epoch %d has begun under the id %q", g.Epoch, g.ID)
	}
}

// meetStranger tells a leader what package probe reports about a node of another group.
func (w *world) meetStranger(l *leader, g *group.Group, addr string) {
	if l.linked[addr] != 0 || g.Epoch > 0 {
		l.linked[addr] = 0
		l.a.Lost(addr, g.Epoch > 0, w.now)
		return
	}
	refusal := errWrongGroup
	if g.ID == strangerID {
		refusal = "OTHERSENTINELS"
	}
	l.a.Connected(addr, addr, &protocol.HelloReply{RunID: addr + "/stranger", Group: strangerID})
	l.a.Probed(addr, nil, refusal, w.now)
}

// reuse makes some addresses lead to another group, and the others to the right nodes.
func (w *world) reuse(count int) {
	w.reused = nil
	for _, i := range w.r.Perm(len(modelAddrs))[:count] {
		w.reused = append(w.reused, modelAddrs[i])
	}
	w.log("strangers at %v", w.reused)
}

// restoreLog replaces the sentinels by ones that start from an earlier state.
func (w *world) restoreLog(state *group.State) {
	w.elect()
	w.state, w.leaders = state, w.leaders[1:]
}

// A stranger looks like a node that has ended, while the real node continues to serve or to acknowledge.
func TestModelReusedAddress(t *testing.T) {
	for seed := range uint64(few() / 4) {
		w := newWorld(t, seed, group.Settings{WriteAcks: 1, Strict: seed%2 == 0})
		for range 4 {
			w.settle()
			w.reuse(1 + w.r.IntN(3))
			w.run(w.r.IntN(500))
			w.heal()
		}
		if w.settle(); w.losses > 0 {
			w.fail("%d losses were announced", w.losses)
		}
	}
}

// Sentinels without a log end up with their own nodes' ID, whether those nodes are new or have data.
func TestModelFoundingBesideStrangers(t *testing.T) {
	for seed := range uint64(few() / 2) {
		w := newWorld(t, seed, group.Settings{WriteAcks: 1})
		if settings := w.group().Settings; seed%2 == 1 {
			w.cast()
			w.restoreLog(group.NewState())
			w.apply(&group.Create{Name: "m", ID: "second", Master: modelAddrs[0], Nodes: modelAddrs[1:], Settings: settings})
		}
		for range 4 {
			w.reuse(1 + w.r.IntN(3))
			w.run(20 + w.r.IntN(200))
			if w.r.IntN(3) == 0 {
				w.elect()
			}
		}
		w.heal()
		if w.settle(); w.losses > 0 {
			w.fail("%d losses were announced", w.losses)
		}
	}
}

// FORCE does not take a majority of strangers from their sentinels.
func TestModelForceBesideStrangers(t *testing.T) {
	w := newWorld(t, 0, group.Settings{WriteAcks: 1})
	empty := w.state
	w.cast()
	w.restoreLog(empty)
	w.reuse(2)
	w.run(200)
	if c, err := Planned(w.group(), w.leaders[0].a, true, w.now); err == nil {
		w.apply(c)
	}
	w.heal()
	w.settle()
}
