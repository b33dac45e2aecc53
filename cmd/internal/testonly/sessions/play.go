package sessions

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"holdfast/backend/resp"
)

// lossWait is how long the player waits for a Pub/Sub message that may have been lost when a plain master
// died. A message that arrives later is still recorded and compared.
const lossWait = 200 * time.Millisecond

// player runs one script against one server.
type player struct {
	script   *Script
	addrs    []string
	patience time.Duration
	want     transcript // what the reference Redis server sent; nil when playing against that server
	seat     seat

	step  int
	conns [roles]*Conn
	id    string // the CLIENT ID of the session's listener connection
	got   transcript
}

func (p *player) atReference() bool { return p.want == nil }

func (p *player) play(ctx context.Context) transcript {
	defer p.leave()
	for i, s := range p.script.steps {
		p.step = i
		if err := errors.Join(p.run(ctx, s), ctx.Err()); err != nil {
			e := entry{kind: breakdown, text: describe(err)}
			if s.op == opReceive && p.awaitsReply(s.role) {
				e.request = p.conns[s.role].pending[0]
			}
			listenerWaits := (s.op == opCollect || s.op == opProbe) && s.role == listener && strings.HasPrefix(e.text, describe(os.ErrDeadlineExceeded))
			if listenerWaits && p.script.keyspaceAtCrash(i) >= 0 && p.subjectIsClosed() {
				s.role, e.text = subject, closed // its redirected invalidations have ended with it
			}
			p.record(s.role, e)
			break
		}
	}
	return p.got
}

// subjectIsClosed reads the messages that the main connection has left, and reports whether it ends after them.
func (p *player) subjectIsClosed() bool {
	for {
		if err := p.readMessage(subject, lossWait); err != nil {
			return isClosed(err)
		}
	}
}

func (p *player) leave() {
	for _, c := range p.conns {
		if c != nil {
			c.Abort()
		}
	}
	p.seat.leave()
}

func (p *player) run(ctx context.Context, s step) error {
	switch s.op {
	case opSend:
		return p.send(s.role, s.requests)
	case opReceive:
		return p.receive(s.role)
	case opReceiveOne:
		return p.receiveOne(s.role)
	case opCollect:
		if p.atReference() {
			return p.discover(s)
		}
		return p.collect(s)
	case opAwaitClose:
		return p.awaitClose(s)
	case opProbe:
		return p.probe(s)
	case opPause:
		if !p.atReference() {
			time.Sleep(s.pause)
		}
	case opBeginEvent, opEndEvent:
		p.seat.meet(ctx, s.blocked && p.script.keyspaceAtCrash(p.step-1) < 0) // an earlier crash may have closed it
	}
	return nil
}

func (p *player) record(r role, e entry) {
	e.step, e.role = p.step, r
	p.got = append(p.got, e)
}

func (p *player) send(r role, requests []*request) (err error) {
	if p.conns[r] == nil {
		if p.conns[r], err = Dial(p.addrs[p.script.proxies[r]%len(p.addrs)], p.patience); err != nil {
			return err
		}
	}
	c := p.conns[r]
	var out []byte
	for _, req := range requests {
		if req.is(refused) && p.atReference() || req.is(referenceOnly) && !p.atReference() {
			continue
		}
		out = p.appendRequest(out, req)
		if req.frames > 0 {
			c.pending = append(c.pending, req)
		}
	}
	return c.Send(out, p.patience)
}

func (p *player) appendRequest(out []byte, req *request) []byte {
	if req.raw != "" {
		return append(out, req.raw...)
	}
	if len(req.older) > 0 && p.atReference() {
		return resp.AppendCommand(out, req.older...)
	}
	args := slices.Clone(req.args)
	if i := slices.Index(args, listenerID); i >= 0 {
		args[i] = p.id
	}
	return resp.AppendCommand(out, args...)
}

// receive reads the outstanding replies of a connection.
func (p *player) receive(r role) error {
	for p.awaitsReply(r) {
		if err := p.receiveOne(r); err != nil {
			return err
		}
	}
	return nil
}

func (p *player) awaitsReply(r role) bool { return p.conns[r] != nil && len(p.conns[r].pending) > 0 }

func (p *player) receiveOne(r role) error {
	c := p.conns[r]
	req := c.pending[0]
	var frames []string
	for failed := false; len(frames) < req.frames && !failed; {
		v, err := p.readReply(r)
		if err != nil {
			return err
		}
		if r == listener && req.String() == "CLIENT ID" {
			p.id = fmt.Sprint(v.Int)
		}
		frames, failed = append(frames, formatReply(req, v, p.id)), v.Kind == '-'
	}
	c.pending = c.pending[1:]
	p.record(r, entry{kind: reply, request: req, text: strings.Join(frames, " ")})
	if timedOut(frames[0]) && (!req.is(refused) || req.isPrerequisite()) && p.script.eventsBetween(req.since, p.step).has(Outage) {
		return errors.New("the script depends on a request that has failed: it timed out during an outage")
	}
	return nil
}

// readReply returns the next reply, and records the messages before it.
func (p *player) readReply(r role) (resp.Value, error) {
	for {
		v, err := p.conns[r].ReadFrame(p.patience)
		if err != nil || !p.recordMessage(r, v) {
			return v, err
		}
	}
}

func (p *player) readMessage(r role, timeout time.Duration) error {
	v, err := p.conns[r].ReadFrame(timeout)
	if err == nil && !p.recordMessage(r, v) {
		return fmt.Errorf("reply without a request: %s", Format(v))
	}
	return err
}

func (p *player) recordMessage(r role, v resp.Value) bool {
	entries, ok := unsolicited(v)
	for _, e := range entries {
		p.record(r, e)
	}
	return ok
}

// discover records the messages that the reference Redis server sends for step s. It waits for the
// writer connection's replies and then sends PING, because all messages caused by those writes arrive
// before the reply to the PING.
func (p *player) discover(s step) error {
	if err := p.receive(writer); err != nil {
		return err
	}
	for enough := len(p.got) + s.messages; len(p.got) < enough; {
		if err := p.readMessage(s.role, p.patience); err != nil {
			return err
		}
	}
	if err := p.conns[s.role].Send(resp.AppendCommand(nil, "PING"), p.patience); err != nil {
		return err
	}
	_, err := p.readReply(s.role)
	return err
}

// collect waits until the server under test has sent the messages that the reference Redis server sent
// for step s. It sends no request, since that could hide a stale read in the next step. The next step
// must not start before the preceding write has run. The messages show that it has; if none is
// expected or one is missing, collect waits for the write's reply instead.
func (p *player) collect(s step) error {
	proven := false
	for _, e := range p.want {
		if !e.announcesChange() || e.role != s.role || p.script.collector(e) != p.step {
			continue
		}
		if err := p.awaitMessage(e, s.since); err != nil {
			return err
		}
		if proven = p.got.index(e) >= 0; !proven {
			break
		}
	}
	if proven {
		return nil
	}
	if err := p.receive(writer); err != nil {
		return fmt.Errorf("the writer got %s", describe(err))
	}
	return nil
}

// mayLose reports whether the session may miss a message of the given kind during the events.
func (s *Script) mayLose(kind entryKind, events eventList) bool {
	return s.kind != Group && (events.masterDied() || events.masterChanged() && (s.kind == Cluster || kind == expiry))
}

// awaitMessage waits for message e. It also returns nil if e may have been lost in a crash or
// a change of the master, or was replaced by an invalidation of all keys.
func (p *player) awaitMessage(e entry, since int) error {
	events := p.script.eventsBetween(since, p.step)
	timeout, mayBeLost := p.patience, e.kind != invalidation && p.script.mayLose(e.kind, events)
	if mayBeLost {
		timeout = lossWait
	}
	for p.got.index(e) < 0 {
		if e.kind == invalidation && (events.masterChanged() || p.script.kind == Cluster) && p.got.flushedAfter(e.role, since) {
			return nil
		}
		unanswered := p.awaitsReply(writer)
		err := p.readMessage(e.role, timeout)
		if mayBeLost && errors.Is(err, os.ErrDeadlineExceeded) {
			if !unanswered {
				return nil
			}
			err = p.receive(writer) // the write may still be waiting for a master
		}
		if err != nil {
			return fmt.Errorf("%s in place of %s", describe(err), e.text)
		}
	}
	return nil
}

// probe writes a key with the prefix of s.key until its invalidation arrives. It writes on a connection of its own, so the
// proxy must restore tracking without a request from the tracking client. There is nothing to wait for unless the
// reference has invalidated s.key, which it does not for a RESP2 client, for example.
func (p *player) probe(s step) error {
	if !slices.ContainsFunc(p.want, func(e entry) bool { return e.kind == invalidation && strings.HasSuffix(e.text, s.key) }) {
		return nil
	}
	key := s.key + ownKeys + "probe"
	c, err := Dial(p.addrs[p.script.proxies[writer]%len(p.addrs)], p.patience)
	if err != nil {
		return err
	}
	defer c.Abort()
	for deadline := time.Now().Add(p.patience); time.Now().Before(deadline); {
		if err := c.Send(resp.AppendCommand(nil, "INCR", key), p.patience); err != nil {
			return err
		}
		v, err := p.conns[s.role].ReadFrame(lossWait)
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
		case err != nil:
			return err
		case !p.recordMessage(s.role, v):
			return fmt.Errorf("reply without a request: %s", Format(v))
		case strings.Contains(Format(v), key):
			return nil
		}
	}
	return fmt.Errorf("%s in place of the invalidation of %s", describe(os.ErrDeadlineExceeded), key)
}

func (p *player) awaitClose(s step) error {
	for n := 0; s.messages == 0 || n < s.messages; n++ {
		v, err := p.conns[s.role].ReadFrame(p.patience + IdleTimeout)
		switch {
		case isClosed(err):
			p.record(s.role, entry{kind: ending, text: closed})
			return nil
		case err != nil:
			return fmt.Errorf("%s after %d frames, and the connection is still open", describe(err), n)
		case v.Kind == '-':
			return v.Err()
		}
	}
	p.record(s.role, entry{kind: ending, text: delivered})
	return nil
}

func isClosed(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}

func describe(err error) string {
	switch {
	case isClosed(err):
		return closed
	case errors.Is(err, os.ErrDeadlineExceeded):
		return "(nothing)"
	}
	return err.Error()
}
