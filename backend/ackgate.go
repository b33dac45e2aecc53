package backend

import (
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/ackgate"
	"holdfast/backend/netio"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// Replies that show unconfirmed changes wait in session.pending. Whenever the confirmed offset
// rises, onAckProgress has every loop send the replies of its clients that may leave.

// maxPending bounds the bytes of replies that may wait for one client. The node stops reading from
// a client that sends further requests without getting answers.
const maxPending = 8 << 20

// ackGate is the state of the replies that wait for confirmations. It needs no lock.
type ackGate struct {
	stats      ackgate.WaitStats
	waiting    atomic.Int64  // clients with pending replies
	releasing  atomic.Bool   // a release is on its way to the loops
	announcing atomic.Bool   // an announcement to the replicas is on its way (announceSoon)
	masterDisk atomic.Bool   // the stream says that this master's disk has to confirm it too
	readable   atomic.Uint64 // offset up to which a node that is no master may show its data
	dropping   atomic.Int32  // loops that have yet to close the clients of dropPending
}

// hold keeps b, the replies to so many requests, until the stream is confirmed up to offset. They
// never leave before the replies that wait already.
func (s *session) hold(b []byte, offset uint64, replies int) {
	if s.pending.Empty() {
		loopState(s.conn.Loop()).addWaiting(s)
	}
	offset = s.pending.Add(b, offset, replies)
	if s.pending.Len() > maxPending {
		s.conn.Pause()
	}
	if offset <= s.node.confirmed() {
		// The confirmation has come between the caller's look at it and here. The loops may
		// have found nobody waiting.
		s.node.onAckProgress()
	}
}

// release sends the replies that may leave when the stream is confirmed up to an offset. On a
// native link, frames come first, which say who has confirmed.
func (s *session) release(confirmed uint64, frames func() []byte) {
	out, batches := s.pending.Ready(confirmed)
	if batches == 0 {
		return
	}
	if s.native {
		s.conn.Write(frames())
	}
	s.conn.Write(out)
	s.node.gate.stats.Released(&s.pending, batches)
	s.shiftPending(batches)
}

// expirePending replaces replies that have waited since before a moment by an error.
func (s *session) expirePending(before time.Time, text string) {
	for !s.pending.Empty() {
		_, _, replies, since := s.pending.First()
		if !since.Before(before) {
			return
		}
		s.node.gate.stats.TimedOut(replies)
		s.failFirst(text)
	}
}

// failPending replaces the oldest replies, as far as they wait for more than offset, by an error.
func (s *session) failPending(offset uint64, text string) {
	for !s.pending.Empty() {
		if _, waitsFor, _, _ := s.pending.First(); waitsFor <= offset {
			return
		}
		s.failFirst(text)
	}
}

// failFirst replaces the oldest batch of replies by as many errors. On a native link the error is
// a frame and no reply: the proxy may send a read again, and must not confuse it with an error
// that a script has made up.
func (s *session) failFirst(text string) {
	out, _, replies, _ := s.pending.First()
	if replies == 0 { // published messages, which answer no request
		s.conn.Write(out)
	}
	var b []byte
	for range replies {
		if s.native {
			b = protocol.AppendUnconfirmed(b, text)
		} else {
			b = resp.AppendError(b, text)
		}
	}
	s.conn.Write(b)
	s.reported = protocol.Position{} // the frame with that position may have been dropped here
	s.shiftPending(1)
}

// shiftPending removes the oldest batches. It leaves what may follow, reading on or closing the
// connection, to a later task of the loop, because the loop is iterating over its clients.
func (s *session) shiftPending(batches int) {
	s.pending.Shift(batches)
	switch {
	case s.closeWhenSent && s.pending.Empty():
		s.conn.Loop().Post(s.conn.CloseAfterWrite)
	case s.pending.Len() <= maxPending/2 && s.conn.Paused():
		s.conn.Loop().Post(s.resume)
	}
}

// perLoop is the state that a loop keeps for the node.
type perLoop struct {
	waiting []*session // clients with pending replies, in the order in which they began to wait
	timer   *netio.Timer
	recount []*session // to be counted at the end of the turn
}

func loopState(l *netio.Loop) *perLoop {
	if l.Local == nil {
		l.Local = new(perLoop)
	}
	return l.Local.(*perLoop)
}

func (p *perLoop) addWaiting(s *session) {
	p.waiting = append(p.waiting, s)
	s.node.gate.waiting.Add(1)
	if p.timer == nil {
		p.startTimer(s.node, s.conn.Loop())
	}
}

// startTimer looks for replies that have waited too long, as long as there are clients with
// pending replies. It also releases replies, in case a confirmation came before the server knew
// this loop.
func (p *perLoop) startTimer(n *Node, l *netio.Loop) {
	p.timer = l.After(100*time.Millisecond, func() {
		p.timer = nil
		n.releasePending(l)
		n.expirePending(p)
		if len(p.waiting) > 0 {
			p.startTimer(n, l)
		}
	})
}

// expirePending enforces write-acks-timeout on the clients of a loop.
func (n *Node) expirePending(p *perLoop) {
	limit := n.cfg().WriteAcksTimeout
	if limit <= 0 {
		return
	}
	text := "NOACKS not confirmed by enough replicas within " + limit.String() + "; the outcome of a write is unknown"
	before := time.Now().Add(-limit)
	p.each(func(s *session) { s.expirePending(before, text) })
}

// releasePending sends the confirmed replies to the clients of loop l. It runs on that loop.
func (n *Node) releasePending(l *netio.Loop) {
	confirmed := n.confirmed()
	frames := sync.OnceValue(n.acknowledgements)
	loopState(l).each(func(s *session) { s.release(confirmed, frames) })
}

// each calls f with every client that has pending replies, and removes those that have none left.
// f must not run requests, because these may add clients to the list.
func (p *perLoop) each(f func(*session)) {
	left := p.waiting[:0]
	for _, s := range p.waiting {
		if !s.conn.Closed() {
			if f(s); !s.pending.Empty() {
				left = append(left, s)
				continue
			}
		}
		s.node.gate.waiting.Add(-1)
	}
	clear(p.waiting[len(left):])
	p.waiting = left
}

// onAckProgress is called when the confirmed offset may have risen. It has every loop release
// pending replies. Confirmations come in quick succession, so no further release is posted while
// one is on its way.
func (n *Node) onAckProgress() {
	if n.confirm.NeedsAnnouncement() || n.gate.masterDisk.Load() {
		n.announceSoon()
	}
	if n.gate.waiting.Load() == 0 || n.gate.releasing.Swap(true) {
		return
	}
	for _, l := range n.ports.server.Loops() {
		l.Post(func() {
			n.gate.releasing.Store(false)
			n.releasePending(l)
		})
	}
}

// dropPending closes the clients whose replies can never be released. Until every loop has done
// so, confirmed returns 0: the replies wait for offsets of the history that has ended, and the
// next one may have passed these offsets already, or need no confirmations at all.
func (n *Node) dropPending() {
	loops := n.ports.server.Loops()
	n.gate.dropping.Add(int32(len(loops)))
	for _, l := range loops {
		l.Post(func() {
			loopState(l).each(func(s *session) {
				s.pending.Drop()
				s.conn.Close()
			})
			if n.gate.dropping.Add(-1) == 0 {
				n.onAckProgress()
			}
		})
	}
}
