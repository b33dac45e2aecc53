package engine

import (
	"bytes"
	"maps"
	"slices"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/reload"
)

// In a Holdfast group, a subscriber gets every message once and in order, or is closed. The rules:
//
//  1. The master gives each subscriber connection cursors, and the proxy counts the messages since the last one.
//  2. After any loss of the connection, the proxy restores exactly the subscriptions that the node had
//     confirmed, and the master replays the messages after the cursor. Other requests follow.
//  3. The subscribers are closed if there is no cursor, if a failover since may have lost acknowledged
//     messages, or if the master cannot replay them.
//  4. If keyspace events may be missing, only the subscribers that may have missed one are closed.

// bookmark is a node queue's place in the messages of a group.
type bookmark struct {
	group  string          // ID of the group whose node the subscriptions were last at; empty if there is none
	cursor protocol.Cursor // zero if unknown
	topics subscriptions   // on a hub's connection, what the node has confirmed; the hub itself lists what it has asked for
}

// count moves the cursor past a message.
func (b *bookmark) count(message []byte) {
	_, rest := cutLine(message)
	word, rest := cutBulk(rest)
	if string(word) == "pmessage" {
		_, rest = cutBulk(rest)
	}
	channel, _ := cutBulk(rest)
	*b.cursor.Counter(channel)++
}

// unknownGroup is bookmark.group if an earlier release has handed over subscriptions without their connection.
const unknownGroup = "?"

// newBookmark returns the bookmark for a connection that has received no message.
func newBookmark(qc *queueConn) bookmark { return bookmark{group: qc.hello.Group} }

// isGroup reports whether Holdfast sentinels manage the shard.
func (sh *shard) isGroup() bool { return sh.term == 0 && sh.loop.cluster == nil }

// promisesNoGap reports whether the rules above apply to the node queue's subscribers.
func (nq *nodeQueue) promisesNoGap() bool { return nq.bookmark.group != "" && nq.shard.isGroup() }

// offersCursors reports whether the connection can have cursors.
func (qc *queueConn) offersCursors() bool {
	return qc.shard.isGroup() && qc.nodeQueue.leadsToMaster() && qc.hello.Managed && qc.hello.Can(protocol.CapCursors)
}

// noteConfirmation records a frame of a hub's connection if it confirms a change of subscriptions.
func (b *bookmark) noteConfirmation(frame []byte) {
	if frame[0] != '>' && frame[0] != '*' {
		return
	}
	word, name := firstBulks(frame)
	if what, is := subscribeKinds[string(word)]; is && name != nil {
		b.topics.change(what.kind, what.add, string(name))
	}
}

// obstacle returns why subscriptions cannot resume at the master of t, which has sent hello, or "".
func (b *bookmark) obstacle(t *topology.Topology, hello protocol.HelloReply) string {
	switch c := b.cursor; {
	case c.Epoch == 0:
		return "their last message is unknown, usually because the previous master or proxy process ran an earlier release"
	case !hello.Can(protocol.CapCursors):
		return "the master runs an earlier release"
	case hello.Group != b.group || c.Epoch > t.Epoch:
		return "the master has another history"
	case c.Epoch == t.Epoch, t.LosslessFrom != 0 && t.LosslessFrom <= c.Epoch:
		return ""
	case t.LosslessFrom != 0:
		return "the failover may have lost acknowledged messages"
	case c.Drained && c.Epoch+1 == t.Epoch:
		return ""
	}
	return "the sentinels run an earlier release, which does not report whether a failover has lost messages"
}

// mayResume applies rule 3 before the subscriptions are restored on a new connection. It reports whether there are
// subscribers left to resume.
func (nq *nodeQueue) mayResume() bool {
	if nq.promisesNoGap() && len(nq.subscribers()) > 0 {
		why := nq.bookmark.obstacle(nq.shard.topology, nq.conn.hello)
		if why == "" {
			return true
		}
		nq.closeSubscribers(why)
	}
	nq.bookmark = newBookmark(nq.conn)
	return false
}

// queueResume applies rule 2 to the confirmed subscriptions s. Any error closes all subscribers: without one of the
// subscriptions, the node would count the messages differently.
func (nq *nodeQueue) queueResume(s *subscriptions) {
	failed := false
	check := func(reply []byte) {
		if reply[0] == '-' && !failed {
			failed, nq.bookmark.cursor = true, protocol.Cursor{}
			nq.closeSubscribers(string(bytes.TrimSpace(reply[1:])))
		}
	}
	nq.fifo.push(ownEntry(1, func(reply []byte) {
		if check(reply); string(reply) == "+"+protocol.EventsMissing+"\r\n" {
			nq.closeClients(nq.eventSubscribers(), "an earlier master may have raised keyspace events that they have not received")
		}
		nq.flushOnce() // a replayed message must not precede the invalidation of its cause
	}, nil), resp.AppendCommand(nil, protocol.ResumeArgs(nq.shard.topology.Epoch, nq.bookmark.cursor)...))
	for request, replies := range s.subscribeRequests {
		nq.fifo.push(ownEntry(replies, check, nil), request)
	}
	nq.fifo.push(ownEntry(1, check, nil), replayRequest)
}

// eventSubscribers returns the clients that rule 4 closes.
func (nq *nodeQueue) eventSubscribers() map[*client]struct{} {
	if nq.subscriptions != nil && nq.subscriptions.hearsEvents() {
		return nq.subscribers()
	}
	clients := map[*client]struct{}{}
	if b := nq.broadcast; b != nil {
		for t := range b.all {
			if t.kind.mayMatchEvents(t.name) {
				maps.Copy(clients, b.of(t).clients)
			}
		}
	}
	return clients
}

var (
	cursorsRequest = resp.AppendCommand(nil, protocol.CursorsArgs()...)
	replayRequest  = resp.AppendCommand(nil, protocol.ReplayArgs()...)
)

// subscribeRequests iterates over the requests that make the subscriptions, each with its number of replies.
func (s *subscriptions) subscribeRequests(yield func([]byte, int) bool) {
	for kind, set := range s.sets {
		if len(set) > 0 && !yield(resp.AppendCommand(nil, slices.AppendSeq([]string{subscribeWords[kind]}, maps.Keys(set))...), len(set)) {
			return
		}
	}
}

// resume queues the requests that resume a hub's connection, and ends the topics that have lost their subscribers
// meanwhile.
func (b *broadcast) resume() {
	confirmed := &b.nq.bookmark.topics
	b.nq.queueResume(confirmed)
	for kind, names := range confirmed.sets {
		for name := range names {
			if t := (topic{subKind(kind), name}); !b.has(t) {
				b.unsubscribe(t)
			}
		}
	}
}

// needsItsConnection reports whether the client must be closed if a reload cannot move its hub's connection, as from
// or to the second release. It would miss messages. s may be nil.
func (s *sharedSubscriptions) needsItsConnection() bool {
	return s != nil && s.client.loop.anyShard().isGroup()
}

// bookmarkState returns the bookmark for the next process, or nil outside a group.
func (nq *nodeQueue) bookmarkState() *reload.Bookmark {
	if !nq.promisesNoGap() {
		return nil
	}
	s := &reload.Bookmark{Group: nq.bookmark.group, Cursor: nq.bookmark.cursor}
	for kind, names := range nq.bookmark.topics.sets {
		s.Topics[kind] = sortedNames(names)
	}
	return s
}

// adoptBookmark takes over the place of a node queue of the previous process. qc is nil if no connection has arrived.
func (nq *nodeQueue) adoptBookmark(s *reload.Bookmark, qc *queueConn) {
	switch {
	case s != nil:
		nq.bookmark = bookmark{group: s.Group, cursor: s.Cursor}
		nq.bookmark.addTopics(s.Topics)
	case qc != nil:
		nq.bookmark = newBookmark(qc)
	case !nq.loop.engine.reload.otherData:
		nq.bookmark = bookmark{group: unknownGroup}
	}
}

func (b *bookmark) addTopics(topics reload.Names) {
	for kind, names := range topics {
		for _, name := range names {
			b.topics.change(subKind(kind), true, string(name))
		}
	}
}

// askForCursors completes a connection that comes from an earlier release or another back end. A connection that is
// blocked, or has a pending CLIENT CACHING, can take no request now, and stays without cursors.
func (nq *nodeQueue) askForCursors(s *reload.NodeQueue) {
	caching := s.Subscriptions != nil && s.Subscriptions.Caching
	if s.Bookmark == nil && s.Blocked == nil && !caching && nq.conn != nil && nq.conn.offersCursors() {
		nq.pushOwn(cursorsRequest, 1, nil, nil)
	}
}
