package failover

import (
	"slices"
	"time"

	"holdfast/backend/protocol"
)

const (
	retainStep = 256 << 10              // bytes that a member must advance to be worth a message; an idle group gets none
	retainPace = 100 * time.Millisecond // between two messages to one node
	retainFor  = time.Hour              // after this time without a connection, nothing is kept for a member
)

// toldNeeds is the last RETAIN that was sent to a node.
type toldNeeds struct {
	runID string
	needs []protocol.Need
}

// retain tells every node how far each member has the stream, so that whichever node is the next
// master can continue it for all others. Nodes keep the stream until they are told that nobody needs
// it. So a late or lost message costs memory and never a full resync, and a new leader need not know
// where an absent member stopped.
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
			n.told = toldNeeds{n.hello.RunID, needs}
			s.call(addr, protocol.Request{Command: protocol.Retain, Needs: needs})
		}
	}
}

// needs lists the members that may ask for the stream, with the offsets that they last reported.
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
