package cluster

import (
	"math"
	"testing"

	"holdfast/election/topology"
)

// scanOrderOf deals the slots to the shards with the given indexes.
func scanOrderOf(shards ...int) *ScanOrder {
	l := &Layout{masters: shards}
	for i := range shards {
		l.Shards = append(l.Shards, &topology.Topology{Master: topology.Node{RunID: "abc"[i:]}})
	}
	for slot := range Slots {
		l.owner[slot] = int16(shards[slot%len(shards)])
	}
	return NewScanOrder(l)
}

func TestScanCursor(t *testing.T) {
	order, otherProxy, moved := scanOrderOf(0, 1, 2), scanOrderOf(2, 0, 1), scanOrderOf(0, 1, 2)
	moved.Layout.owner[300] = 1
	moved = NewScanOrder(moved.Layout)
	for _, at := range []ScanPosition{{2, 0, 0}, {0, 1, 1}, {1, 1 << 30, 0}, {2, math.MaxInt64>>tagBits/passes/3 - 1, 2}} {
		cursor, fits := order.Cursor(at, "process")
		switch {
		case !fits || cursor == 0 || cursor > math.MaxInt64 || otherProxy.Position(cursor) != at:
			t.Errorf("%v is encoded as %d", at, cursor)
		case !otherProxy.Issued(cursor, "process"):
			t.Errorf("%v is not valid at another proxy", at)
		case moved.Issued(cursor, "process"):
			t.Errorf("%v is valid after a slot has moved", at)
		case order.Issued(cursor, "restarted") != (at.Cursor == 0):
			t.Errorf("%v is misjudged after a restart", at)
		}
	}
	if _, fits := order.Cursor(ScanPosition{0, 1 << 42, 0}, "process"); fits {
		t.Error("a cursor has overflowed")
	}
}

func TestScanEndsWhileSlotsKeepMoving(t *testing.T) {
	order, at := scanOrderOf(0, 1, 2), ScanPosition{}
	for restarts := range passes {
		at.Cursor = 7
		cursor, _ := order.Cursor(at, "process")
		if order.Issued(cursor, "restarted") || restarts == passes-1 && scanOrderOf(1, 0, 2).Issued(cursor, "process") {
			t.Errorf("pass %d continues although it could miss keys that have not moved", restarts)
		}
		order.Layout.owner[300+3*restarts] = 1
		order = NewScanOrder(order.Layout)
		if continues := order.Issued(cursor, "process"); continues != (restarts == passes-1) {
			t.Errorf("pass %d continues after a move: %v", restarts, continues)
		}
		if !order.Issued(at.StartOver(), "process") {
			t.Errorf("pass %d cannot start over", restarts)
		}
		at = order.Position(at.StartOver())
	}
}
