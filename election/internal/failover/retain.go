package failover

import (
	"slices"
	"time"

	"holdfast/backend/protocol"
)

const (
	retainStep = 256 << 10              // bytes by which a node's offset must advance before the offsets are sent to the nodes again (RETAIN)
	retainPace = 100 * time.Millisecond // minimum time between two RETAIN requests, which tell a node how much backlog to keep
	retainFor  = time.Hour              // no backlog is kept for a node that has been unreachable this long
)

// sentRetain records the last RETAIN request sent to a node. RETAIN lists the offsets of all nodes, so
// that the receiver knows how much replication backlog to keep.
type sentRetain struct {
	runID string
	needs []protocol.Need
}

// retain sends every node the replication offsets of all nodes. Whichever node becomes master then has
// enough backlog for partial resyncs of the others. A node discards backlog only after learning that
// it is not needed. So a late or lost message costs memory, but never causes a full resync. For the
// same reason, a new sentinel leader need not know the offset of an unreachable node.
func (s *step) retain() {
	needs := s.needs()
	for _, addr := range s.g.Addrs() {
		n := s.a.node(addr)
		if n.hello == nil || n.probe == nil || n.probeRefusal != "" || !n.hello.Can(protocol.CapProgress) {
			continue
		}
		if last := n.calls[protocol.Retain]; last != nil && last.ok {
			current := n.told.runID == n.hello.RunID && slices.EqualFunc(n.told.needs, needs, nearlySame)
			if current || s.now.Sub(last.at) < retainPace {
				continue
			}
			delete(n.calls, protocol.Retain)
		}
		if n.wait(protocol.Retain, s.g.Epoch, 0, s.now) <= 0 {
			n.told = sentRetain{n.hello.RunID, needs}
			s.call(addr, protocol.Request{Command: protocol.Retain, Needs: needs})
		}
	}
}

// needs lists the nodes that may request a partial resync, with the replication offsets that they last
// reported.
func (s *step) needs() (needs []protocol.Need) {
	for _, addr := range s.g.Addrs() {
		n, need := s.a.node(addr), protocol.Need{Member: addr, Offset: protocol.NeedUnknown}
		switch p := n.probe; {
		case n.plain || n.lost && s.now.Sub(n.lostAt) > retainFor:
			continue
		case p != nil && p.Link == protocol.LinkSync:
			need.Offset = protocol.NeedResync
		case p != nil && !p.Loading:
			need.Offset = p.Offset
		}
		needs = append(needs, need)
	}
	return needs
}

func nearlySame(was, is protocol.Need) bool {
	advance := is.Offset - was.Offset
	return was == is || was.Member == is.Member && was.Offset >= 0 && advance > 0 && advance < retainStep
}
