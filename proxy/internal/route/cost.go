package route

import "holdfast/backend/command"

// ReadCost estimates from recent replies whether the master saves work if replicas take fresh reads. Such a read
// needs a query to the master, which costs about as much as a small GET, and a second round trip.
//
// The estimate covers all reads of an event loop, because the size of a value is unknown until it has been read.
// Small reads that are mixed with large ones thus go to the replicas too, and share their queries.
type ReadCost struct {
	sum int // costMemory times the moving average of the cost, in bytes of reply
}

const (
	costMemory = 32       // roughly how many replies the average covers
	highCost   = 768      // the average from which all reads go to replicas: one read of 16 KB in twenty
	minCost    = 2 << 10  // a smaller reply counts for nothing, because its size hardly affects the master's work
	slowCost   = 4 << 10  // the least that a read of the category @slow counts for
	maxCost    = 32 << 10 // the most that one read counts for, so that a single huge reply is soon forgotten
)

// Note records the size in bytes of a reply to cmd. It ignores commands that replicas cannot answer, and nil.
func (c *ReadCost) Note(cmd *command.Command, size int) {
	if cmd == nil || ClassOf(cmd) != Read && ClassOf(cmd) != Scan {
		return
	}
	if isSlow(cmd) {
		size = max(size, slowCost)
	} else if size < minCost {
		size = 0
	}
	c.sum += min(size, maxCost) - c.sum/costMemory
}

// FavorsReplica reports whether a replica should answer cmd.
func (c *ReadCost) FavorsReplica(cmd *command.Command) bool {
	return isSlow(cmd) || c.sum >= highCost*costMemory
}

func isSlow(cmd *command.Command) bool { return cmd.Cats&command.CatSlow != 0 }
