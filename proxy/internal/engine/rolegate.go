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
func (uc *upstreamConn) startRoleCheck() {
	if u := uc.upstream; u.leadsToMaster() && !uc.node.native && u.loop.cluster == nil {
		uc.node.role = u.loop.engine.source.RoleCheck(uc.addr)
	}
}

// applies reports whether the input must go through pass.
func (g *roleGate) applies(check *discovery.RoleCheck) bool {
	return check.Needed() || *g != roleGate{}
}

// pass delivers the confirmed part of in, and starts a check for the rest. It returns the number of bytes
// consumed.
func (g *roleGate) pass(uc *upstreamConn, in []byte) int {
	switch u := uc.upstream; {
	case u == nil || !uc.open || !u.leadsToMaster() || !uc.node.role.Needed() || !hasWriteInFlight(&u.queue):
		g.confirmed = len(in)
	case g.confirmed == 0 && !uc.large.discarding && bytes.HasPrefix(in, []byte("-")):
		// An error acknowledges nothing. A demoted master sends one to a blocked pop, and then closes the connection.
		g.confirmed = bytes.IndexByte(in, '\n') + 1
	}
	n := 0
	if g.confirmed > 0 {
		n = uc.consume(in[:g.confirmed])
	}
	if uc.upstream == nil {
		return len(in)
	}
	if g.confirmed < len(in) && !g.asking {
		g.asked, g.asking = len(in), true
		io := uc.shard.loop.io
		uc.node.role.Confirm(func(err error) { io.Post(func() { g.answered(uc, err) }) })
	}
	g.confirmed, g.asked = g.confirmed-n, max(g.asked-n, 0)
	return n
}

func (g *roleGate) answered(uc *upstreamConn, err error) {
	switch {
	case uc.upstream == nil:
	case err != nil:
		uc.fail(err.Error())
	default:
		*g = roleGate{confirmed: max(g.confirmed, g.asked)}
		uc.nc.Redeliver()
	}
}

func hasWriteInFlight(q *queue) bool {
	first := q.find((*entry).mayHaveChanged)
	return first >= 0 && first < q.inFlight()
}
