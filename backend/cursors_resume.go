package backend

import (
	"errors"

	"holdfast/backend/internal/clients/pubsub"
	"holdfast/backend/internal/commands"
	"holdfast/backend/protocol"
)

// A proxy resumes with HOLDFAST RESUME, the link's subscriptions, and HOLDFAST REPLAY. In between, the link gets no
// message. The node answers with an error, and the proxy closes the subscribers, unless:
//
//  1. its log has every message after the cursor;
//  2. it has not closed the previous link on purpose, by CLIENT KILL or at a limit.
//
// If another master may have raised keyspace events after the cursor, the node says so before the replay. The proxy
// then closes only the subscribers that may have missed one, because others may share the link.
//
// Whether a failover has lost acknowledged messages, only the sentinels know. The proxy checks that.

// resumption is the state of a link that is resuming.
type resumption struct {
	replay *pubsub.Replay
	runs   bool // HOLDFAST REPLAY has begun; later requests wait for its end
}

var errKilled = errors.New("the node has closed the subscriber's connection, by CLIENT KILL or at a limit")

// maxKilled bounds cursors.killed. A link that is forgotten there resumes without a gap.
const maxKilled = 1 << 16

// nativeCursors implements HOLDFAST CURSORS. A link that comes from a proxy of an earlier release may be subscribed.
func nativeCursors(s *session, x *commands.Ctx) {
	if !s.native || !s.node.Role.Managed {
		x.Err("ERR HOLDFAST CURSORS needs a node of a group, and HOLDFAST HELLO 1 PROXY before it")
		return
	}
	if s.cursors == nil {
		s.cursors = &cursorLink{cursors: &s.node.hub.cursors, session: s}
	}
	if l := s.cursors; s.subs != nil {
		l.setSubscribed(true)
		if l.leads && !l.Mu.Yielded() {
			x.Out = l.beforeChange(x.Out)
		}
	}
	x.OK()
}

// nativeResume implements HOLDFAST RESUME.
func nativeResume(s *session, x *commands.Ctx) {
	epoch, from, ok := protocol.ParseResumeArgs(x.Args[2:])
	switch l := s.cursors; {
	case !ok || l == nil || s.subs != nil:
		x.Err("ERR HOLDFAST RESUME takes an epoch and a cursor, after HOLDFAST CURSORS and before any subscription")
	case !l.canReplay() || l.Role.ActedEpoch > epoch:
		s.node.refuseRouting(s, x, notResumingText)
	default:
		lacksEvents := l.changes.MayHaveEvents(from, l.Role.ActedEpoch)
		if lacksEvents {
			from.Keyspace = 0 // the log cannot match this count, and the proxy closes the subscribers that it concerns
		}
		if err := l.resume(from); err != nil {
			x.Err("GAP " + err.Error())
		} else if lacksEvents {
			x.Simple(protocol.EventsMissing)
		} else {
			x.OK()
		}
	}
}

const notResumingText = "TRYAGAIN subscriptions resume only at the serving master of the proxy's epoch, while no slow script runs"

func (c *cursors) canReplay() bool { return c.leads && c.Role.Serving && !c.Mu.Yielded() }

func (l *cursorLink) resume(from protocol.Cursor) error {
	l.beginLog()
	if from.Log == l.log.ID() {
		s, old := l.session, l.clients.all.Get(int64(from.Client))
		if old != nil && old != s && old.cursors != nil && (!s.proxy.limited || s.proxy.owns(old) && old.user == s.user) {
			old.closeProxyLink() // its connection is dead, and PUBLISH would count it
		}
		if _, killed := l.killed[from.Client]; killed {
			return errKilled
		}
	}
	replay, err := l.log.Replay(from)
	if err == nil {
		l.resuming = &resumption{replay: replay}
	}
	return err
}

// nativeReplay implements HOLDFAST REPLAY. Its reply follows the last message, perhaps several batches later.
func nativeReplay(s *session, x *commands.Ctx) {
	switch l := s.cursors; {
	case l == nil || l.resuming == nil:
		x.Err("ERR HOLDFAST REPLAY needs a successful HOLDFAST RESUME before it")
	case s.subs == nil:
		l.endReplay(x, nil)
	default:
		l.resuming.runs = true
		l.continueReplay(x)
	}
}

// continueReplay takes one step of a running replay. If more remain, the batch ends, so that other clients run and the
// proxy can read. l may be nil.
func (l *cursorLink) continueReplay(x *commands.Ctx) {
	if l == nil || l.resuming == nil || !l.resuming.runs {
		return
	}
	s, before := l.session, len(x.Out)
	if !l.canReplay() {
		l.resuming.runs = false
		s.node.refuseRouting(s, x, notResumingText)
		return
	}
	out, done, err := l.resuming.replay.Step(x.Out, s.proto, s.subs)
	if x.Out = out; len(out) > before {
		l.current.holdReply(l.Stream.Offset())
		s.replayed += int64(len(out) - before) // a link that is closed at its limit would resume at the same cursor again
	}
	if s.batch.yields = !done; done {
		l.endReplay(x, err)
	}
}

// endReplay replies to HOLDFAST REPLAY. Even after an error the link gets new messages: other clients of a shared link
// may be about to subscribe.
func (l *cursorLink) endReplay(x *commands.Ctx, err error) {
	l.resuming = nil
	if err != nil {
		x.Err("GAP " + err.Error())
	} else {
		x.OK()
	}
	x.Out = l.appendCursor(x.Out)
}

// noteClosed records whether the node itself has closed a subscribed link. l may be nil.
func (l *cursorLink) noteClosed(onPurpose bool) {
	if l == nil || !onPurpose || l.session.subs == nil {
		return
	}
	if len(l.killed) >= maxKilled {
		clear(l.killed)
	}
	l.killed[uint64(l.session.id)] = struct{}{}
}
