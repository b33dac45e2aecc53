package backend

import (
	"fmt"
	"strings"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/types"
)

var memoryRows = []row{
	{"memory|doctor", func(s *session, x *commands.Ctx) { x.Out = appendText(x, s.node.diagnose()) }},
	{"memory|malloc-stats", func(s *session, x *commands.Ctx) { x.Out = appendText(x, s.node.allocatorText()) }},
	{"memory|purge", func(s *session, x *commands.Ctx) { s.node.compactor.purge(); x.OK() }},
	{"memory|stats", memoryStats},
	{"memory|usage", memoryUsage},
}

func memoryUsage(_ *session, x *commands.Ctx) {
	samples := 5
	for i := 3; i < len(x.Args); i += 2 {
		if !equalFold(string(x.Args[i]), "samples") || i+1 == len(x.Args) {
			x.Err(errSyntax)
			return
		}
		n, ok := types.ParseInt(x.Args[i+1])
		if !ok {
			x.Err(errNotInt)
			return
		}
		if n < 0 {
			x.Err(errSyntax)
			return
		}
		samples = int(n)
	}
	bytes, ok := x.DB.MemoryUsage(x.Args[2], samples)
	if !ok {
		x.Null()
		return
	}
	x.Int(int64(bytes))
}

func memoryStats(s *session, x *commands.Ctx) {
	n := s.node
	n.takeFigures()
	f := n.figures.Load()
	f.memory.ReplyStats(x, f.keyspace, func(db int) (keys, expires int) { return n.store.DB(db).Overhead() })
}

func (n *Node) diagnose() string {
	n.takeFigures()
	return n.figures.Load().memory.Diagnose(len(n.clients.all))
}

// allocatorText prints the block sizes of the data's arena as a table.
func (n *Node) allocatorText() string {
	var b strings.Builder
	fmt.Fprintf(&b, "allocated: %d\nactive: %d\nresident: %d\n\n%8s %8s %10s %10s\n",
		n.store.UsedMemory(), n.store.ActiveMemory(), n.store.ResidentMemory(), "size", "slabs", "blocks", "used")
	n.store.MemoryClasses(func(size, slabs, blocks, used int) {
		fmt.Fprintf(&b, "%8d %8d %10d %10d\n", size, slabs, blocks, used)
	})
	return b.String()
}
