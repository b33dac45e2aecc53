package subscriber

import (
	"testing"

	"holdfast/backend/protocol"
	"holdfast/election/topology"
	"holdfast/proxy/internal/link"
)

// A master that was chosen again can send a cursor of its new epoch before a sentinel has reported that epoch.
func TestCursorAheadOfTheTopology(t *testing.T) {
	master := func(runID string) Master {
		return Master{
			Term: Term{Addr: "a", RunID: runID, Epoch: 1}, Native: true, Current: true, InGroup: true,
			Hello: protocol.HelloReply{Group: "g", Capabilities: protocol.CapCursors}, Topology: &topology.Topology{Epoch: 1},
		}
	}
	for next, want := range map[string]bool{"same": true, "other": false} {
		var r Restorer
		r.Opened(master("same"))
		r.Mark(protocol.Cursor{Position: protocol.Position{Epoch: 2, Offset: 10}})
		r.Lose(master("same"), link.Closed)
		r.Opened(master(next))
		if plan := r.Restore(master(next), true); plan.Resume != want {
			t.Errorf("at the %s process: %+v", next, plan)
		}
	}
}
