package floating

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

// fencing is the part of a world in which holders send requests. Any request may reach any later master.
type fencing struct {
	epoch   uint64
	serving *host // the master of epoch

	moves    int                    // counts the changes of holder, also those that the log has lost
	moveOf   map[protocol.Grant]int // the move that a grant stands for
	delayed  []protocol.Grant       // of the requests that are still on their way
	answered map[string]int         // by holder, the latest move of which a request took effect
	undone   int                    // requests that took effect after one of a later holder

	broken string // a rule that is left out on purpose
}

// stepNodes completes a failover, probes some nodes, and delivers an old request.
func (w *world) stepNodes() {
	if w.master == nil {
		w.serving = nil
		return
	}
	leads := w.hasMajority(w.leader)
	if leads && (w.serving != w.master || w.master.fence.Latest().IsMissingFrom(w.committed().Grant(), w.epoch)) {
		w.epoch, w.serving = w.epoch+1, w.master
		if w.broken != "a master learns before it serves" {
			w.master.fence.Learn(w.committed().Grant())
		}
	}
	if h := w.any(); leads && w.reach(w.leader, h) {
		h.fence.Learn(w.committed().Grant())
	}
	w.noteGrant()
	if len(w.delayed) > 0 {
		w.execute(w.delayed[w.r.IntN(len(w.delayed))])
	}
}

func (w *world) noteGrant() {
	if g := w.committed().Grant(); w.moveOf[g] == 0 {
		w.moveOf[g] = w.moves
	}
}

func (w *world) grantOf(h *host) protocol.Grant {
	latest, _ := h.tenure.Latest(h.known, w.now)
	return latest.Grant()
}

// request has a holder send two requests, of which one is delayed.
func (w *world) request(h *host) {
	g := w.grantOf(h)
	if !slices.Contains(w.delayed, g) {
		w.delayed = append(w.delayed, g)
	}
	if h.report.ReachesMaster {
		w.execute(g)
	}
}

func (w *world) execute(g protocol.Grant) (admitted bool) {
	if w.serving == nil {
		return false
	}
	fence := &w.serving.fence
	if w.broken == "a loss of entries ends all grants" {
		latest := fence.Latest()
		*fence = protocol.Fence{}
		fence.Learn(latest)
	}
	if fence.Learn(g); !fence.Admits(g) && w.broken != "a master refuses" {
		return false
	}
	for holder, move := range w.answered {
		if holder != g.Holder && move > w.moveOf[g] {
			w.undone++
		}
	}
	w.answered[g.Holder] = max(w.answered[g.Holder], w.moveOf[g])
	return true
}

func (w *world) serves(h *host) func() {
	return func() { w.require(w.execute(w.grantOf(h)), "the master admits the holder") }
}

// loseEntries restarts all sentinels with an earlier or empty log.
func (w *world) loseEntries() {
	w.log, w.moves = w.log[:1+w.r.IntN(len(w.log)-1)], w.moves+1
	w.trace = append(w.trace, fmt.Sprint("the log goes back to generation ", w.committed().Generation))
	for _, h := range w.hosts {
		w.stopSentinel(h)
		w.startSentinel(h)
	}
	w.run(2 * time.Second)
}

func TestModelNeedsEachRuleOfTheFence(t *testing.T) {
	testkit.Long(t)
	for _, rule := range []string{"a master refuses", "a master learns before it serves", "a loss of entries ends all grants"} {
		undone := 0
		for seed := uint64(0); seed < 200 && undone == 0; seed++ {
			w := newWorld(t, seed)
			w.broken = rule
			w.play()
			undone = w.undone
		}
		if undone == 0 {
			t.Errorf("no write is undone without the rule %q", rule)
		}
	}
}
