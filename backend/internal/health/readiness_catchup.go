package health

import (
	"sync/atomic"

	"holdfast/backend/protocol"
)

// CatchUp tracks the replication offset that a restarted replica must reach: the one that its master had
// in the sentinels' first report. The latest offset would be a moving target under load. The zero value is
// ready to use, and the methods are safe for concurrent use.
type CatchUp struct {
	first, latest atomic.Pointer[[]protocol.Need]
}

// Report records the offsets of the group's nodes, as the sentinel leader sends them in RETAIN.
func (c *CatchUp) Report(offsets []protocol.Need) {
	c.latest.Store(&offsets)
	c.first.CompareAndSwap(nil, &offsets)
}

// Behind returns how many bytes a replica at the given offset still needs from the master at that
// address. It returns 0 if the sentinels have reported no offset for the master.
func (c *CatchUp) Behind(master string, offset int64) int64 {
	// The latest offset is the lower one if the node has discarded writes since the first report.
	target := min(offsetOf(master, c.first.Load()), offsetOf(master, c.latest.Load()))
	return max(0, target-offset)
}

func offsetOf(addr string, offsets *[]protocol.Need) int64 {
	if offsets == nil {
		return 0
	}
	for _, n := range *offsets {
		if n.Member == addr {
			return n.Offset
		}
	}
	return 0
}
