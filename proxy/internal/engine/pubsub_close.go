package engine

import "maps"

// hasSubscribers reports whether the node queue delivers published messages.
func (nq *nodeQueue) hasSubscribers() bool { return nq.mirror.count() > 0 || nq.broadcast.any() }

// subscribers returns the clients with confirmed subscriptions.
func (nq *nodeQueue) subscribers() map[*client]struct{} {
	clients := make(map[*client]struct{})
	if nq.owner != nil && nq.mirror.count() > 0 {
		clients[nq.owner] = struct{}{}
	}
	if nq.broadcast != nil {
		for _, a := range nq.broadcast.All {
			maps.Copy(clients, a.clients)
		}
	}
	return clients
}

// closeSubscribers closes the clients with confirmed subscriptions, because they may have missed
// messages. It does not wait for their pending replies, so that they receive no further message after
// the missing ones.
func (nq *nodeQueue) closeSubscribers(reason string) { nq.closeClients(nq.subscribers(), reason) }

func (nq *nodeQueue) closeClients(clients map[*client]struct{}, reason string) {
	for c := range clients {
		c.closeAfterWrite()
	}
	if len(clients) > 0 {
		nq.loop.engine.log.Warn("closing subscribers that may have missed messages while the proxy was disconnected from the master; they must reconnect and subscribe again", "clients", len(clients), "reason", reason)
	}
}

// eventSubscribers returns the clients that may receive keyspace events.
func (nq *nodeQueue) eventSubscribers() map[*client]struct{} {
	if nq.mirror != nil && nq.mirror.topics.HearsEvents() {
		return nq.subscribers()
	}
	clients := map[*client]struct{}{}
	if b := nq.broadcast; b != nil {
		for t := range b.All {
			if t.MayMatchEvents() {
				maps.Copy(clients, b.Of(t).clients)
			}
		}
	}
	return clients
}
