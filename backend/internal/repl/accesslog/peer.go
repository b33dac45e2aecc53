package accesslog

import (
	"context"
	"encoding/binary"
	"slices"
	"time"
)

// Peer is the other end of a replication connection. Both ends send REPLCONF ACCESSES: first a greeting, which lists the
// latest report that they have of each origin, and then the reports that the other's greeting did not cover.
type Peer struct {
	log       *Log
	wake      func()
	greeting  []byte    // this node's, until it is sent
	had       serials   // from the peer's greeting; nil until that arrives
	next      uint64    // number of the next entry to consider
	old       bool      // see JoinOld
	quotaFrom time.Time // an old peer may get the keys for the time since then; only Message uses it
}

// Join adds a peer, which must Leave later. The log calls wake, which must not block, when there may be a new Message.
func (l *Log) Join(wake func()) *Peer {
	l.mu.Lock()
	defer l.mu.Unlock()
	var ids []byte
	for origin, serial := range l.latest {
		ids = id{origin, serial}.appendTo(ids)
	}
	return l.join(&Peer{log: l, wake: wake, greeting: newEntry(ids, nil).message})
}

func (l *Log) join(p *Peer) *Peer {
	l.peers = append(l.peers, p)
	l.shared.Store(true)
	return p
}

// Leave releases the reports that wait for the peer.
func (p *Peer) Leave() {
	l := p.log
	l.mu.Lock()
	defer l.mu.Unlock()
	l.peers = slices.DeleteFunc(l.peers, func(q *Peer) bool { return q == p })
	p.wake = func() {} // entries refer to p, and must not keep its connection in memory
	l.trim()
}

// Received is a peer's REPLCONF ACCESSES.
type Received entry

// Copy returns the message with the given argument, which it does not retain.
func Copy(content []byte) Received { return Received(newEntry(content, nil)) }

// Receive takes the peer's next message.
func (p *Peer) Receive(m Received) {
	e, content := entry(m), m.report
	p.log.mu.Lock()
	defer p.log.mu.Unlock()
	if p.had == nil {
		for p.had = (serials{}); len(content) >= idSize; content = content[idSize:] {
			p.had.note(parseID(content))
		}
		p.wake()
	} else if len(content) >= headerSize {
		p.log.add(e, p)
	}
}

// publish adds the peer's accesses as a report of this process.
func (p *Peer) publish(origin uint64, at int64, records Records) {
	l := p.log
	l.mu.Lock()
	defer l.mu.Unlock()
	l.serial++
	header := binary.LittleEndian.AppendUint64(id{origin, l.serial}.appendTo(nil), uint64(at))
	l.add(newEntry(header, records), p)
}

// Message returns the next bytes to send to the peer, or nil. The caller must not change them.
func (p *Peer) Message() []byte {
	e := p.take()
	if p.old && e.report != nil {
		return p.oldMessages(e.report.Records(), time.Now())
	}
	return e.message
}

// Report returns the next report for Log.Local, or nil.
func (p *Peer) Report() Report { return p.take().report }

func (p *Peer) take() (e entry) {
	l := p.log
	l.mu.Lock()
	defer l.mu.Unlock()
	if p.greeting != nil || p.had == nil {
		e.message, p.greeting = p.greeting, nil
		return e
	}
	defer l.trim()
	for p.next = max(p.next, l.first); p.next < l.end(); {
		e = l.entries[p.next-l.first]
		if p.next++; e.from != p && !p.had.has(parseID(e.report)) {
			return e
		}
	}
	return entry{}
}

// Signal wakes the goroutine that serves a peer.
type Signal chan struct{}

// NewSignal returns a Signal that is not raised.
func NewSignal() Signal { return make(Signal, 1) }

// Raise ends the current or the next Wait. It does not block.
func (s Signal) Raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Wait returns after Raise, or when ctx ends.
func (s Signal) Wait(ctx context.Context) {
	select {
	case <-s:
	case <-ctx.Done():
	}
}
