package engine

import (
	"strconv"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/cluster"
)

var (
	scanCommand = command.Named("scan")

	errInvalidCursor  = appendError("ERR invalid cursor")
	errCursorTooLarge = appendError("ERR a node's SCAN cursor is too large for a cursor over the whole cluster: scan the masters directly")
)

func init() { handleInCluster(scanCluster, "scan") }

// clusterScan serves one SCAN request in a cluster. If a master runs out of keys before the page is full,
// the request continues at the next one. cluster.ScanOrder describes the cursor.
type clusterScan struct {
	router *router
	args   []string
	count  int // the COUNT option
	muted  bool
	page   cluster.ScanPage

	cursor uint64             // where the step in flight begins
	order  *cluster.ScanOrder // the order at the time when that step was sent
}

func scanCluster(c *client, _ *command.Command, args [][]byte, _ []byte) bool {
	cursor, err := strconv.ParseUint(string(args[1]), 10, 64)
	if err != nil {
		return c.reply(errInvalidCursor)
	}
	if !c.router.barrier() {
		return false
	}
	s := &clusterScan{router: c.router, args: copyArgs(args), count: cluster.ScanCount(args), muted: c.muted()}
	s.step(cursor)
	return true
}

// step sends SCAN to the master at cursor. The cursor is checked only when the reply arrives, because the
// master may be replaced or restarted until then.
func (s *clusterScan) step(cursor uint64) {
	whenLayoutIsKnown(s.router, s.muted, func() {
		view := s.router.view
		s.cursor, s.order = cursor, view.loop.engine.scanOrderOf(view.layout)
		at, sh := s.position()
		s.args[1] = strconv.FormatUint(at.Cursor, 10)
		s.router.send(routedRequest{cmd: scanCommand, frame: resp.AppendCommand(nil, s.args...), shard: sh, read: true, muted: s.muted, onReply: s.receive})
	})
}

func (s *clusterScan) position() (cluster.ScanPosition, *shard) {
	at := s.order.Position(s.cursor)
	return at, s.router.view.shard(s.order.Layout.Masters()[at.Master])
}

// receive takes a master's reply. It returns the client's reply, or nil if another step follows.
func (s *clusterScan) receive(reply []byte) []byte {
	at, sh := s.position()
	if reply[0] == '-' && !sh.retired {
		return reply
	}
	nodeID := s.order.Layout.Shards[sh.index].Master.RunID
	process := nodeID + sh.master.scanOrder
	if sh.retired || sh.topology.Master.RunID != nodeID || !s.order.Issued(s.cursor, process) {
		s.page = cluster.ScanPage{}
		s.step(at.StartOver())
		return nil
	}
	var ok bool
	if at.Cursor, ok = s.page.Add(reply); !ok {
		return reply
	}
	if at.Cursor == 0 {
		at.Master++
	}
	switch next, fits := s.order.Cursor(at, process); {
	case at.Master == len(s.order.Layout.Masters()):
		return s.page.Reply(0)
	case !fits:
		return errCursorTooLarge
	case at.Cursor != 0 || s.page.IsFull(s.count):
		return s.page.Reply(next)
	default:
		s.step(next)
		return nil
	}
}

// scanOrderOf returns the order for a layout. All event loops share the one that the latest SCAN has used.
func (eng *Engine) scanOrderOf(layout *cluster.Layout) *cluster.ScanOrder {
	order := eng.scanOrder.Load()
	if order == nil || order.Layout != layout {
		order = cluster.NewScanOrder(layout)
		eng.scanOrder.Store(order)
	}
	return order
}

// takeScanOrder handles the reply to INFO in the handshake with a master. Each Redis process scans in an
// order of its own, and a node of a cluster keeps its node ID when it restarts.
func takeScanOrder(qc *queueConn, v resp.Value) string {
	if id := resp.ParseInfo(v.Text)["run_id"]; id != "" && !qc.native {
		qc.process, qc.node.scanOrder = id, id
	}
	return ""
}
