package backend

import (
	"slices"
	"time"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/engine"
	"holdfast/backend/protocol"
)

// Proxies tell the master which replies they will never ask for. The master drops them, and passes the receipts on in
// its stream. A receipt that a failover loses only keeps replies for longer, so nothing waits for its confirmation.

// nativeReceived implements HOLDFAST RECEIVED receipts. It replies with protocol.HelloReply.Room, or with LATER
// in place of a refusal, which the clients of the link would notice.
func nativeReceived(s *session, x *commands.Ctx) {
	n, receipts := s.node, protocol.ParseReceipts(x.Args[2])
	switch {
	case !s.native || receipts == nil:
		x.Err("ERR HOLDFAST RECEIVED link[:number],..., after HOLDFAST HELLO 1 PROXY")
		return
	case !takesReceipts(&n.State):
		x.Simple("LATER")
		return
	}
	receipts = slices.DeleteFunc(receipts, func(r protocol.Receipt) bool { return !s.proxy.mayName(r.Link) })
	for _, r := range receipts {
		switch link := n.links.conns.Get(r.Link); {
		case link == nil:
		case r.Through == protocol.WholeLink: // a delayed request would bring the link's entry back
			link.closeProxyLink()
		default:
			link.keeper.Release(r.Through)
		}
	}
	n.links.announce(&n.State, receipts)
	x.Int(int64(roomForClients(n)))
}

// takesReceipts reports whether the node may append to its stream. A pause promises an offset that stands still.
func takesReceipts(node *engine.State) bool {
	return node.Unit.Leads && node.Role.Serving && node.PausedUntil == 0 && !node.Mu.Yielded()
}

// release drops the replies that the receipts concern. It returns the receipts that replicas need, in the same slice.
func (l *proxyLinks) release(receipts []protocol.Receipt) []protocol.Receipt {
	return slices.DeleteFunc(receipts, func(r protocol.Receipt) bool { return !l.replies.Release(r) })
}

// announce applies receipts on the master and its replicas.
func (l *proxyLinks) announce(node *engine.State, receipts []protocol.Receipt) {
	node.Unit.Record(func() bool { return node.Stream.AnnounceReceipts(l.release(receipts)) })
}

// sweep runs once a second, and drops the replies of proxies that have not returned. A replica does so by itself, because
// it may have replies that its master lacks.
func (l *proxyLinks) sweep(node *engine.State) {
	abandoned := l.replies.Abandoned(time.Duration(node.Uptime()))
	if !takesReceipts(node) {
		l.release(abandoned)
		return
	}
	if abandoned != nil { // without the record, the append-only file would bring them back
		l.announce(node, abandoned)
		node.Publish()
	}
	if now := node.Stream.Position(); now != l.replies.Assured() && !node.Feeds.KnowReceipts() { // such a replica evicts links that this node keeps
		l.assure(now)
	}
}
