package backend

import (
	"holdfast/backend/command"
	"holdfast/backend/dense"
	"holdfast/backend/internal/clients/pubsub"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
)

// A proxy's subscriber link can resume at any master of the group (cursors_resume.go). The rules:
//
//  1. Every node logs the messages of the replication stream. A master also logs its keyspace events.
//  2. A link with cursors gets a message only once its unit is confirmed. Otherwise a failover could undo the
//     message, the publisher's proxy would repeat it, and it would arrive twice.
//  3. The link gets messages, and changes its subscriptions, only while the node leads the stream.
//  4. The link gets a cursor before each change of its subscriptions, so the frames that the proxy counts since
//     its last cursor all belong to one set of subscriptions. In a transaction the cursor follows the reply.
//  5. It also gets one whenever the next master might not accept the last one: after a quarter of the log, when
//     the holders change, every second, and when the node is demoted. A link that may receive keyspace events
//     gets one after each event, and at each cron tick.

// cursors serves the subscriber links that can resume. The engine lock guards it.
type cursors struct {
	*engine.State
	current *current
	gate    *ackGate
	clients *clientTable

	log      pubsub.Log
	changes  pubsub.Changes
	events   protocol.EventLevel
	applying protocol.Position // within the unit from the master that is being applied

	links     dense.Set[*cursorLink] // those with subscriptions
	staged    []*cursorLink          // those with output that waits for the end of the open unit
	flushFunc func()                 // c.flush, allocated once
	renewedAt uint64                 // the log's index at the last renewal of all cursors
	killed    map[uint64]struct{}    // client IDs of the subscribed links that this node has closed on purpose

	leads, isMaster bool // as of the last call of followRole
	drained         bool // the node has stopped leading for a switchover
}

// cursorLink is the state of a link that has sent HOLDFAST CURSORS.
type cursorLink struct {
	*cursors
	session *session
	sent    protocol.Cursor // the last cursor; zero if the link has never subscribed

	output      []byte // frames of the open unit
	isStaged    bool
	wantsCursor bool // a cursor follows output

	resuming *resumption // nil unless the link is between HOLDFAST RESUME and the end of HOLDFAST REPLAY
}

// keptOutput is the largest buffer for staged frames that a link keeps, in bytes.
const keptOutput = 4 << 10

func (c *cursors) init(state *engine.State, current *current, gate *ackGate, clients *clientTable) {
	c.State, c.current, c.gate, c.clients, c.flushFunc = state, current, gate, clients, c.flush
	c.killed = map[uint64]struct{}{}
}

// beginLog makes the log complete from here on, unless it has begun. It does not vouch for an earlier epoch than the
// present master's, whose last messages may have been lost in a restart.
func (c *cursors) beginLog() {
	if c.log.ID() == 0 {
		c.log.Begin(protocol.Position{Epoch: max(c.Role.ActedEpoch, c.Stream.Position().Epoch), Offset: c.Stream.Offset()})
	}
}

// restartLog forgets all messages, because the stream was replaced or lacks some.
func (c *cursors) restartLog() {
	c.log.Reset()
	c.changes, c.renewedAt = pubsub.Changes{}, 0
}

// interrupt makes all subscribed links resume, which then fails.
func (c *cursors) interrupt() {
	for s := range c.clients.all.Values {
		if l := s.cursors; l != nil && (s.subs != nil || l.resuming != nil) {
			s.closeProxyLink()
		}
	}
	c.restartLog()
}

// noteReplayed applies rule 1 to a command from the master.
func (c *cursors) noteReplayed(h *handler, args [][]byte) {
	switch name := h.cmd.Name; {
	case c.applying.Epoch == 0: // from a file, or outside a group
	case h.data != nil:
		c.changes.Note(name, c.applying, c.events)
	case name == "publish", name == "spublish":
		c.log.Append(pubsub.Message{At: c.applying, Shard: name == "spublish", Channel: args[1], Payload: args[2]})
	}
}

// notePublished applies rule 1 to a message that a master has just given to its subscribers.
func (c *cursors) notePublished(shard bool, channel, payload []byte) {
	if !c.leads {
		return
	}
	c.beginLog()
	c.log.Append(pubsub.Message{At: c.Stream.Position(), Shard: shard, Channel: channel, Payload: payload})
	if c.log.End()-c.renewedAt > pubsub.LogSize/4 {
		c.renew()
	}
	c.flushAfterUnit()
}

// deliver stages one frame of a message. A link that is resuming will find the message in the log.
func (l *cursorLink) deliver(kind pubsub.Kind, pattern string, channel, payload []byte, isEvent bool) {
	if !l.leads || l.resuming != nil {
		return
	}
	s := l.session
	l.output = pubsub.AppendMessage(l.output, s.proto, kind, pattern, channel, payload)
	l.stage(isEvent)
	if len(l.output) <= keptOutput {
		return
	}
	if limit := s.outputLimit().Hard; limit > 0 && int64(len(l.output)) > limit+uncounted {
		s.dropOverLimit(int64(len(l.output)))
		s.closeProxyLink()
	}
}

func (l *cursorLink) stage(withCursor bool) {
	l.wantsCursor = l.wantsCursor || withCursor
	if !l.isStaged {
		l.isStaged, l.staged = true, append(l.staged, l)
	}
}

// follows keeps a push frame, such as an invalidation, behind the staged messages. It returns false if there are none.
// l may be nil.
func (l *cursorLink) follows(frame []byte) bool {
	if l == nil || len(l.output) == 0 {
		return false
	}
	l.output = append(l.output, frame...)
	return true
}

// flushAfterUnit sends the staged output as soon as the end of its unit is known.
func (c *cursors) flushAfterUnit() {
	if len(c.staged) > 0 {
		c.Unit.AfterEnd(c.flushFunc)
	}
}

// flush applies rule 2. A cursor needs no confirmation: if the next master lacks its position, the epoch had no
// confirmed message after it.
func (c *cursors) flush() {
	for _, l := range c.staged {
		s, out, gate := l.session, l.output, uint64(0)
		if len(out) > 0 {
			gate = c.Stream.Offset()
		}
		if l.wantsCursor {
			out = l.appendCursor(out)
		}
		if s == c.current.client {
			c.current.holdReply(gate)
		}
		if !s.dropped.Load() {
			s.send(out, gate, 0)
		}
		if l.output, l.isStaged, l.wantsCursor = out[:0], false, false; cap(out) > keptOutput {
			l.output = nil
		}
	}
	c.staged = dense.Reuse(c.staged)
}

// here returns the cursor of a link that has received every message so far.
func (l *cursorLink) here() protocol.Cursor {
	l.beginLog()
	return protocol.Cursor{Position: l.Stream.Position(), Log: l.log.ID(), Index: l.log.End(), Client: uint64(l.session.id), Events: l.events, Drained: l.drained}
}

func (l *cursorLink) appendCursor(b []byte) []byte {
	l.sent = l.here()
	return protocol.AppendCursor(b, l.sent)
}

// beforeChange applies rule 4 to the output of a command of the SUBSCRIBE family. l may be nil.
func (l *cursorLink) beforeChange(out []byte) []byte {
	switch {
	case l == nil || l.resuming != nil:
		return out
	case l.InExec:
		l.stage(true)
		l.flushAfterUnit()
		return out
	}
	out = append(out, l.current.afterReply...) // events of evictions that made room for this command
	l.current.afterReply = dense.Reuse(l.current.afterReply)
	return l.appendCursor(out)
}

// setSubscribed records whether the link has subscriptions. l may be nil.
func (l *cursorLink) setSubscribed(is bool) {
	switch {
	case l == nil:
	case is:
		l.links.Add(l)
	default:
		l.links.Delete(l)
	}
}

// needsMaster reports whether rule 3 reserves a command of this link for a serving master. l may be nil.
func (l *cursorLink) needsMaster(c *command.Command) bool {
	return l != nil && changesSubscriptions(c)
}

// carriesMessages reports whether the link's output may contain messages or cursors. It runs on the link's event
// loop without the engine lock. l may be nil.
func (l *cursorLink) carriesMessages() bool { return l != nil && l.session.wasSubscribed }

// renew gives every link a new cursor, unless its last one is still current.
func (c *cursors) renew() {
	c.renewedAt = c.log.End()
	c.renewWhere(func(*cursorLink) bool { return true })
}

// renewForEvents renews the cursors of the links that may receive keyspace events.
func (c *cursors) renewForEvents() {
	if c.events != protocol.NoEvents {
		c.renewWhere(func(l *cursorLink) bool { return l.session.subs.HearsEvents() })
	}
}

func (c *cursors) renewWhere(wanted func(*cursorLink) bool) {
	if c.leads {
		c.sendCursors(wanted)
	}
}

func (c *cursors) sendCursors(wanted func(*cursorLink) bool) {
	for l := range c.links.All {
		if l.resuming == nil && wanted(l) && l.sent != l.here() {
			l.stage(true)
		}
	}
	c.flushAfterUnit()
}

// followRole runs whenever the node's role may have changed.
func (c *cursors) followRole() {
	leads, isMaster := c.Unit.Leads && c.Role.Managed, c.Role.Kind == role.Master
	switch {
	case leads && !c.leads:
		c.drained = false
		c.beginLog()
		c.closeOutdated()
	case c.leads && !leads:
		c.drained = c.Role.Draining
		c.renewForEvents() // now, because a refused request may end the link before the demotion
	}
	// The other last cursors wait for the demotion. At the drain, writing to many links would keep the event loops from the
	// last acknowledgements, and the replies that wait for those would be dropped.
	if c.isMaster && !isMaster && c.links.Len() > 0 {
		c.sendCursors(func(*cursorLink) bool { return true })
		c.releaseConfirmed()
	}
	c.leads, c.isMaster = leads, isMaster
}

// closeOutdated makes the links resume that may have missed the epoch of another master.
func (c *cursors) closeOutdated() {
	for l := range c.links.All {
		if l.sent.Epoch+1 < c.Role.ActedEpoch {
			l.session.closeProxyLink()
		}
	}
}

// releaseConfirmed sends a demoted master's last confirmed output, before it closes the connections whose output
// still waits. Output that needs a lease is not sent.
func (c *cursors) releaseConfirmed() {
	if c.Confirm.NeedsLease() {
		return
	}
	confirmed := min(c.Unit.Keys.Confirmed(), c.gate.durable.Releasable())
	for _, loop := range c.gate.ports.server.Loops() {
		loop.Post(func() {
			loopState(loop).each(func(s *session) { s.release(confirmed) })
		})
	}
}
