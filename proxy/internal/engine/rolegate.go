package engine

import (
	"bytes"

	"holdfast/proxy/internal/discovery"
)

// roleGate keeps back the input of a connection to a master that would accept writes as a replica, until a
// discovery.RoleCheck shows that the input came from a master. If the check fails, the connection is dropped,
// and its writes in flight get -UNKNOWN instead of an acknowledgement that the next master would not honor.
//
// The counts are bytes from the start of the connection's unconsumed input.
type roleGate struct {
	confirmed int  // may be delivered
	asked     int  // had arrived when the pending check began
	asking    bool // a check is pending
}

// startRoleCheck gives the node a RoleCheck if it needs one. Holdfast nodes and cluster nodes refuse the
// proxy's writes as replicas, whatever their settings.
func (qc *queueConn) startRoleCheck() {
	if nq := qc.nodeQueue; nq.leadsToMaster() && !qc.node.native && nq.loop.cluster == nil {
		qc.node.role = nq.loop.engine.source.RoleCheck(qc.addr)
	}
}

// applies reports whether the input must go through pass.
func (g *roleGate) applies(check *discovery.RoleCheck) bool {
	return check.Needed() || *g != roleGate{}
}

// pass delivers the confirmed part of in, and starts a check for the rest. It returns the number of bytes
// consumed.
func (g *roleGate) pass(qc *queueConn, in []byte) int {
	switch nq := qc.nodeQueue; {
	case nq == nil || !qc.open || !nq.leadsToMaster() || !qc.node.role.Needed() || !hasWriteInFlight(&nq.fifo):
		g.confirmed = len(in)
	case g.confirmed == 0 && !qc.large.inPieces && bytes.HasPrefix(in, []byte("-")):
		// An error acknowledges nothing. A demoted master sends one to a blocked pop, and then closes the connection.
		g.confirmed = bytes.IndexByte(in, '\n') + 1
	}
	n := 0
	if g.confirmed > 0 {
		n = qc.consume(in[:g.confirmed])
	}
	if qc.nodeQueue == nil {
		return len(in)
	}
	if g.confirmed < len(in) && !g.asking {
		g.asked, g.asking = len(in), true
		io := qc.shard.loop.io
		qc.node.role.Confirm(func(err error) { io.Post(func() { g.answered(qc, err) }) })
	}
	g.confirmed, g.asked = g.confirmed-n, max(g.asked-n, 0)
	return n
}

func (g *roleGate) answered(qc *queueConn, err error) {
	switch {
	case qc.nodeQueue == nil:
	case err != nil:
		qc.fail(err.Error())
	default:
		*g = roleGate{confirmed: max(g.confirmed, g.asked)}
		qc.nc.Redeliver()
	}
}

func hasWriteInFlight(q *fifo) bool {
	first := q.find((*entry).mayHaveChanged)
	return first >= 0 && first < q.inFlight()
}
