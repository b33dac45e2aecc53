package repl

import (
	"sync"
	"sync/atomic"
)

// Holders is a write quorum: the master may reply to a write once N of the replicas in Members have acknowledged it.
// The code also calls it the pair (H, N). A replica is listed by its incarnation. Version increases with each quorum
// that the sentinels agree on.
type Holders struct {
	Version uint64
	N       int
	Members []string
}

// Everything is an offset beyond any real one. It serves as the confirmed offset when writes need no
// acknowledgement from replicas.
const Everything = leased - 1

// leased is a flag bit in Confirm.confirmed. It is set when a quorum requires no acknowledgements, so the master may
// reply only while it holds a lease.
const leased = 1 << 63

// Confirm tracks how far replicas have acknowledged a master's replication stream, and therefore which
// replies may be sent to clients. A quorum (type Holders) is a set of replicas and the number N of
// them that must acknowledge a write. The rules:
//
//  1. A quorum has confirmed an offset when N of its members have acknowledged that offset or a later one. N = 0
//     confirms everything, but the master then needs a lease.
//  2. An acknowledgement counts only if its connection was registered with Join after the latest call
//     of Open, Standalone or Close. Each of these calls ends a term, so acknowledgements from an
//     earlier period as master never count.
//  3. While a new quorum is replacing the old one, an offset is confirmed only if both have confirmed
//     it. If the new one is empty, later writes wait for its Commit: the master has synced its file only up to the
//     change, and must lose nothing that replicas confirmed (package onlycopy).
//  4. The new quorum is ready when it has confirmed the offset at which the change began. Only then can
//     Commit make it replace the old quorum.
//  5. A newly promoted master has no old quorum, and nothing is confirmed before its first Commit. This
//     wait is called the barrier.
//  6. A proposed quorum with a higher Holders.Version replaces a change in progress. A proposal with an
//     equal or lower version is ignored.
//  7. If several connections claim the same incarnation, only one counts at a time. Another takes its place only after
//     it has closed, and only by acknowledging at least the same offset. A process started from a copy of a replica's
//     disk must not pass for that replica.
//
// If no sentinels manage the master, any connected replica counts (see Standalone).
//
// All methods are safe for concurrent use. The confirmed offset may fall as well as rise: when the
// quorum changes or, in standalone mode, when a replica disconnects.
type Confirm struct {
	confirmed atomic.Uint64 // stream offset up to which writes may be answered; the top bit is set if that also needs a lease from the sentinels
	reached   atomic.Uint64
	announces atomic.Bool
	reading   lastReport // when a member of a quorum last said that a slow read delays it
	changed   func()     // notifies the owner of a change (see NewConfirm); called without mu held

	mu    sync.Mutex
	tally tally
	term  uint64 // copy of tally.term, a counter of resets; when the two differ, c.reached is outdated and restarts from 0
}

// NewConfirm returns a Confirm that confirms nothing until Open or Standalone is called. The callback
// runs after an acknowledgement or a quorum change has taken effect, on the goroutine that caused it.
// It must not block, and may be nil.
func NewConfirm(changed func()) *Confirm {
	if changed == nil {
		changed = func() {}
	}
	c := &Confirm{changed: changed}
	c.tally.reset()
	return c
}

// Confirmed returns the stream offset that enough replicas have acknowledged. The master may reply to
// the writes up to that offset.
func (c *Confirm) Confirmed() uint64 { return c.confirmed.Load() &^ leased }

// Releasable returns the stream offset up to which the master may reply to writes, and whether replying also requires a
// lease. Both results come from one atomic read.
func (c *Confirm) Releasable() (pos uint64, needsLease bool) {
	v := c.confirmed.Load()
	return v &^ leased, v&leased != 0
}

// Reached returns the highest offset that replicas have confirmed since the last Open, Standalone or
// Close. Unlike Confirmed, it does not fall when the quorum changes, because the old quorum stays in
// force until the new one has caught up. It does not advance while no acknowledgements are required.
func (c *Confirm) Reached() uint64 { return c.reached.Load() }

// NeedsAnnouncement reports whether the master must tell its replicas, in the replication stream, up
// to which offset enough replicas have acknowledged its writes. This is necessary if any connected
// replica cannot work out that offset from its own acknowledgements (see CommitInfo).
func (c *Confirm) NeedsAnnouncement() bool { return c.announces.Load() }

// Pairs returns the write quorums in effect. Each is a set of replicas and the number of them that
// must acknowledge a write. ok is false if the node is not a master, or was just promoted and Commit
// has not yet put its first quorum into effect.
func (c *Confirm) Pairs() (pairs []Holders, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tally.pairs()
}

// Open starts counting acknowledgements on a master that the sentinels have just promoted. h says
// which replicas must acknowledge writes. The second argument is the stream offset just after the
// record that announces the new master. Writes are confirmed only after enough replicas of h have
// acknowledged that offset, and Commit has been called with h's version.
func (c *Confirm) Open(h Holders, noted uint64) {
	c.update(func(t *tally) bool {
		t.reset()
		t.pending = &change{Holders: h, noted: noted}
		return true
	})
}

// Standalone starts counting acknowledgements for a master that no sentinels manage. A write is
// confirmed once any n connected replicas have acknowledged it.
func (c *Confirm) Standalone(n int) {
	c.update(func(t *tally) bool {
		t.reset()
		t.any, t.n = true, n
		t.recount()
		return true
	})
}

// SetCount changes how many replicas must acknowledge each write on a master that no sentinels manage.
// It keeps the acknowledgements received so far. On any other node it does nothing.
func (c *Confirm) SetCount(n int) {
	c.update(func(t *tally) bool {
		if t.any {
			t.n = n
			t.recount()
		}
		return t.any
	})
}

// Close discards all acknowledgements and stops confirming writes. It is called when the node ceases
// to be a master.
func (c *Confirm) Close() {
	c.update(func(t *tally) bool { t.reset(); return true })
}

// Change begins to replace the current write quorum with h. The parameter "noted" is the current end
// offset of the stream, which h must acknowledge before the change can complete. Change returns false
// if the current or pending quorum has an equal or higher Version, or if the node is not a master
// managed by sentinels.
func (c *Confirm) Change(h Holders, noted uint64) (accepted bool) {
	c.update(func(t *tally) bool {
		accepted = t.propose(h, noted)
		return accepted
	})
	return accepted
}

// Commit is called with the newest quorum version that the sentinels have agreed on. If that is the
// pending quorum, and its replicas have caught up to the offset at which the change began, Commit
// makes it the current quorum and returns true.
func (c *Confirm) Commit(version uint64) (done bool) {
	c.update(func(t *tally) bool {
		done = t.commit(version)
		return done
	})
	return done
}

// Version returns the version numbers of the current write quorum and of the pending quorum that is to replace it. A
// version is 0 if that quorum does not exist. The last result is true once the pending quorum has acknowledged
// everything that was written before the change began.
func (c *Confirm) Version() (current, pending uint64, ready bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.tally.current != nil {
		current = c.tally.current.Version
	}
	if p := c.tally.pending; p != nil {
		pending, ready = p.Version, c.tally.ready()
	}
	return current, pending, ready
}

// NeedsLease reports whether the current write quorum, or the quorum about to replace it, requires no acknowledgements
// (N = 0). The master may then serve only while it holds a lease.
func (c *Confirm) NeedsLease() bool { return c.confirmed.Load()&leased != 0 }

// AloneVersion returns the version of the pending or else the current quorum if it has no members, and otherwise 0.
// The master then acknowledges writes alone. With write-acks set to 0, that is so only while no replica is up.
func (c *Confirm) AloneVersion() (version uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch t := &c.tally; {
	case t.pending != nil && len(t.pending.Members) == 0:
		return t.pending.Version
	case t.current != nil && len(t.current.Members) == 0:
		return t.current.Version
	}
	return 0
}

// N returns the number of replicas that must acknowledge a write, according to the current quorum or
// the count given to Standalone. It returns 0 if the node is not a master.
func (c *Confirm) N() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch t := &c.tally; {
	case t.any:
		return t.n
	case t.current != nil:
		return t.current.N
	}
	return 0
}

// Count returns how many connected replicas have acknowledged pos (WAIT).
func (c *Confirm) Count(pos uint64) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	for _, h := range c.tally.live {
		if h.acked.Load() >= pos && h.heard.Load() {
			n++
		}
	}
	return n
}

// CountDurable returns how many connected replicas have pos on disk (WAITAOF).
func (c *Confirm) CountDurable(pos uint64) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	for _, h := range c.tally.live {
		if h.onDisk.Load() >= pos && h.heard.Load() {
			n++
		}
	}
	return n
}

// update calls f to change c.tally under the lock, and recomputes the confirmed offset. It then calls
// c.changed if that offset has advanced or if f returned true.
func (c *Confirm) update(f func(*tally) bool) {
	c.mu.Lock()
	tell := f(&c.tally)
	now := c.tally.allowed()
	tell = tell || now > c.Confirmed()
	if c.tally.leased() {
		c.confirmed.Store(now | leased)
	} else {
		c.confirmed.Store(now)
	}
	c.reach(now)
	c.announces.Store(c.tally.blind > 0)
	c.mu.Unlock()
	if tell {
		c.changed()
	}
}

// reach raises c.reached, the highest offset that replicas have confirmed, to the given offset.
// c.reached restarts from 0 whenever Open, Standalone or Close has reset the acknowledgements.
func (c *Confirm) reach(now uint64) {
	if c.term != c.tally.term {
		c.term = c.tally.term
		c.reached.Store(0)
	}
	if now != Everything && now > c.reached.Load() {
		c.reached.Store(now)
	}
}

// Holder tracks the acknowledgements of one connected replica.
type Holder struct {
	c           *Confirm
	incarnation string // "" for a plain Redis replica
	term        uint64
	acked       atomic.Uint64
	onDisk      atomic.Uint64 // offset up to which the replica reports the stream to be on its disk
	heard       atomic.Bool   // the replica has sent at least one acknowledgement
	followed    atomic.Bool   // the replica has replicas of its own

	// RunID and Addr identify the replica's process. They are set before the first acknowledgement.
	RunID, Addr string
}

// Join registers a newly connected replica, so that its acknowledgements count until Leave is called or the master's
// term ends. incarnation is empty for a plain Redis.
func (c *Confirm) Join(incarnation string) *Holder {
	h := &Holder{c: c, incarnation: incarnation}
	c.update(func(t *tally) bool {
		h.term = t.term
		t.live = append(t.live, h)
		t.recount()
		return t.blind > 0
	})
	return h
}

// Followed records whether the replica has replicas of its own.
func (h *Holder) Followed(yes bool) {
	if h.followed.Swap(yes) != yes {
		h.c.update(func(t *tally) bool { t.recount(); return t.blind > 0 })
	}
}

// Ack records that the replica has the stream up to pos. It ignores an offset below the last one.
func (h *Holder) Ack(pos uint64) {
	h.c.update(func(t *tally) bool { return t.ack(h, pos) })
}

// Synced records that the replica has the stream up to pos on disk. It notifies no waiters, so the
// caller must call Ack afterward.
func (h *Holder) Synced(pos uint64) { h.onDisk.Store(max(pos, h.onDisk.Load())) }

// Counts reports whether acknowledgements on this connection count toward the quorum. If several connections claim the
// same incarnation, only one of them counts.
func (h *Holder) Counts() bool {
	h.c.mu.Lock()
	defer h.c.mu.Unlock()
	return h.c.tally.counts(h)
}

// Held returns the offset that a replica has acknowledged since this node became master, and the connection on which it
// last acknowledged. The replica is identified by incarnation. The connection is nil if the replica has acknowledged
// nothing, or if no sentinels manage this master.
func (c *Confirm) Held(incarnation string) (pos uint64, last *Holder) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := &c.tally; t.current == nil && t.pending == nil {
		return 0, nil
	}
	b := c.tally.best[incarnation]
	return b.pos, b.last
}

// Acked returns the last acknowledged offset.
func (h *Holder) Acked() uint64 { return h.acked.Load() }

// Leave removes a disconnected replica. If sentinels manage the master, the replica's earlier
// acknowledgements keep counting until the master's term ends, because the replica still has the data
// that it acknowledged.
func (h *Holder) Leave() {
	h.c.update(func(t *tally) bool { return t.leave(h) })
}
