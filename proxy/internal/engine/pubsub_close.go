package engine

// hasSubscribers reports whether the node queue delivers published messages.
func (nq *nodeQueue) hasSubscribers() bool { return nq.mirror.count() > 0 || nq.broadcast.any() }

// subscribers returns the clients with confirmed subscriptions, or only those that may receive keyspace events.
func (nq *nodeQueue) subscribers(ofEvents bool) map[*client]struct{} {
	clients := make(map[*client]struct{})
	if nq.owner != nil && nq.mirror.count() > 0 && (!ofEvents || nq.mirror.topics.HearsEvents()) {
		clients[nq.owner] = struct{}{}
	}
	if nq.broadcast != nil {
		for t, a := range nq.broadcast.All {
			if !ofEvents || t.MayMatchEvents() {
				for c := range a.clients.All {
					clients[c] = struct{}{}
				}
			}
		}
	}
	return clients
}

// closeSubscribers closes the clients with confirmed subscriptions, because they may have missed
// messages. It does not wait for their pending replies, so that they receive no further message after
// the missing ones.
func (nq *nodeQueue) closeSubscribers(reason string) { nq.closeClients(nq.subscribers(false), reason) }

func (nq *nodeQueue) closeClients(clients map[*client]struct{}, reason string) {
	for c := range clients {
		c.closeAfterWrite()
	}
	if len(clients) > 0 {
		nq.loop.engine.log.Warn("closing subscribers that may have missed messages while the proxy was disconnected from the master; they must reconnect and subscribe again", "clients", len(clients), "reason", reason)
	}
}

// leavesSubscribers reports whether rule 7 of package reload applies to the reload that has started this process.
func (eng *Engine) leavesSubscribers() bool {
	return eng.reload.otherData && !eng.reload.bothFixed && !eng.reload.otherKind && !eng.sharded
}

// closeMovedSubscriber applies that rule to a client that has just been adopted.
func (eng *Engine) closeMovedSubscriber(c *client) {
	if eng.leavesSubscribers() && c.subscriptionCount() > 0 {
		c.leaving = true
		c.loop.io.Post(c.closeAfterWrite) // it must not wait for a blocked command
	}
}

func closeAllSubscribers(l *loop) {
	for p := range l.pools {
		for _, nq := range p.queues() {
			nq.closeSubscribers("a reload has changed the back end")
		}
	}
}
