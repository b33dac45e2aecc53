// Package readlease lets a proxy serve fresh reads at replicas without asking the master for its position.
//
// The master grants the read lease to a proxy that is the only user of the data, and recalls it before it serves
// anybody else (package backend). So no client has seen a later position than this proxy has. The rules:
//
//  1. The proxy keeps the highest position of the grants and of all output of the nodes, before it passes that on. A read
//     under the lease requires this position.
//  2. The lease counts from when the proxy asked for it, and ends early by a twentieth, because clocks drift. The proxy
//     checks it after a read has arrived.
//  3. The proxy stops using the lease before it returns it.
//  4. If a client may have seen a position that the proxy does not know, the proxy uses the lease again only after a
//     renewal that it asks for from then on.
package readlease

import (
	"sync/atomic"
	"time"

	"holdfast/backend/protocol"
	"holdfast/proxy/internal/freshness"
)

// Lease is a proxy's read lease from the master of one epoch. It does no I/O, reads no clock and takes no lock. A nil Lease
// is never valid.
type Lease struct {
	epoch  uint64
	offset atomic.Uint64
	doubts atomic.Uint64
	latest atomic.Pointer[grant]
}

type grant struct {
	until  time.Time
	doubts uint64 // Lease.doubts when the proxy asked
}

// Position returns the position that a read requires if it has arrived before now.
func (l *Lease) Position(now time.Time) (at protocol.Position, valid bool) {
	if l == nil {
		return at, false
	}
	// The monotonic clock stops while the machine is suspended, and the wall clock can be set back, so both must agree.
	g := l.latest.Load()
	valid = g != nil && g.doubts == l.doubts.Load() && now.Before(g.until) && now.UnixNano() < g.until.UnixNano()
	return protocol.Position{Epoch: l.epoch, Offset: l.offset.Load()}, valid
}

// Observe applies rule 1.
func (l *Lease) Observe(at protocol.Position) {
	switch {
	case l == nil:
	case at.Epoch == l.epoch:
		freshness.Raise(&l.offset, at.Offset)
	case at.Epoch > l.epoch:
		l.Doubt()
	}
}

// Doubt applies rule 4.
func (l *Lease) Doubt() {
	if l != nil {
		l.doubts.Add(1)
	}
}

// beginRenewal must precede the request. It returns the function that takes the master's grant.
func (l *Lease) beginRenewal(asked time.Time) func(protocol.ReadLease) {
	doubts := l.doubts.Load()
	return func(g protocol.ReadLease) {
		if l.Observe(g.Head); g.Head.Epoch == l.epoch {
			l.latest.Store(&grant{asked.Add(g.Length - g.Length/20), doubts})
		}
	}
}
