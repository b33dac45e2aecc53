package freshness

import (
	"hash/maphash"
	"math"
	"slices"
	"sync/atomic"

	"holdfast/backend/command"
	"holdfast/backend/protocol"
)

// Table records the replication position that a read of each key requires. Applications use connection
// pools, so a read must see everything that the proxy has answered on any connection. The rules:
//
//  1. Keys are hashed into buckets, each of which holds a position. Before a reply is forwarded, the
//     buckets of its keys are raised to the position of the node that replied. This includes reads, so
//     that no client sees older data than another has seen.
//  2. A replica may serve a read once it has reached the positions of all of the read's buckets.
//  3. Keys share buckets, so a read may require more than necessary, but never less.
//  4. A request with unknown keys (a script, a transaction, FLUSHALL, an unknown command) raises all
//     buckets.
//  5. While a BLMOVE or BRPOPLPUSH is blocked, any write may also change its destination, so every write
//     raises all buckets.
//  6. Deferred replies carry no new position: those to a blocked client, and to a FLUSHALL that waits for
//     a snapshot. The proxy then queries the position, and only the master serves the keys until it is
//     known.
//  7. Plain Redis reports no positions, so the table records the time of the last write instead.
//
// All event loops share the table without locks.
type Table struct {
	seed         maphash.Seed
	positions    atomic.Pointer[epochPositions] // the required position per bucket; nil until a Holdfast node has answered
	times        bucketTable                    // time of the last write per bucket of keys; maintained only if some replica is a plain Redis
	plain        atomic.Bool                    // some replica that serves reads is a plain Redis
	plainMaster  atomic.Bool                    // the master is a plain Redis, which reports no positions
	master       atomic.Pointer[string]         // without sentinels: the run id of the master's process
	Fence        Fence                          // keeps reads from missing the writes that pub/sub messages have revealed
	WaitingMoves atomic.Int64                   // clients that wait for a BLMOVE or BRPOPLPUSH
}

// NewTable returns an empty Table, which does not restrict any read yet.
func NewTable() *Table { return &Table{seed: maphash.MakeSeed()} }

// Fence temporarily sends all reads to the master. A pub/sub message or an invalidation can tell a
// client about a write that replicas do not have yet. Reads stay on the master until the proxy knows
// the replication position of that write.
type Fence struct {
	Closed     atomic.Int32  // number of event loops that currently force all reads to the master
	FellBackAt atomic.Uint64 // when a read last found no fresh replica, on the proxy's clock in ms; 0: never
}

// epochPositions holds, for one epoch, the replication offset that a replica must reach to serve each hash bucket of
// keys. Earlier epochs need no entries, because a replica in this epoch has every write acknowledged in them.
type epochPositions struct {
	epoch uint64
	bucketTable
	pending [AnyKey + 1]atomic.Int32 // number of active Pins per bucket of keys; while it is positive, only the master serves those keys
}

// OnlyMaster is a position that no replica can reach. A read that requires it is served by the master.
var OnlyMaster = protocol.Position{Epoch: math.MaxUint64}

// of returns the replication position that a replica must have reached to serve the keys that hash to
// bucket k.
func (t *epochPositions) of(k Bucket) protocol.Position {
	if t.pending[AnyKey].Load() > 0 || t.pending[k].Load() > 0 {
		return OnlyMaster
	}
	return protocol.Position{Epoch: t.epoch, Offset: t.bucketTable.of(k)}
}

// inEpoch returns the replication offsets that reads require in the given epoch. If the epoch is newer than the
// table's, it starts with no offsets. If the epoch is older, inEpoch returns nil.
func (a *Table) inEpoch(epoch uint64) *epochPositions {
	for {
		t := a.positions.Load()
		switch {
		case t != nil && t.epoch == epoch:
			return t
		case t != nil && t.epoch > epoch:
			return nil
		}
		a.positions.CompareAndSwap(t, &epochPositions{epoch: epoch})
	}
}

// ExpectPlain starts recording the times of writes, which are needed for plain Redis replicas because
// they report no replication positions. Earlier writes were not recorded, so every key is treated as
// written at the given time.
func (a *Table) ExpectPlain(now uint64) {
	if !a.plain.Load() {
		a.times.raise(AnyKey, now)
		a.plain.Store(true)
	}
}

// Raise restricts later reads of the keys in bucket k to nodes that have reached the given replication
// position.
func (a *Table) Raise(k Bucket, at protocol.Position) {
	if t := a.inEpoch(at.Epoch); t != nil {
		t.raise(k, at.Offset)
	}
}

// NoteWrite records the time of a write to bucket k, in milliseconds. It does so only if some replica
// is a plain Redis, which reports no positions and so has to be judged by elapsed time.
func (a *Table) NoteWrite(k Bucket, now uint64) {
	if a.plain.Load() {
		a.times.raise(k, now)
	}
}

// Reset discards all recorded replication positions. It is used when the master starts a new
// replication history, in which the old positions mean nothing.
func (a *Table) Reset() { a.positions.Store(nil) }

// NoteMaster resets the table if runID shows that the master has restarted. Without sentinels, a
// restarted master may begin a new replication history under the same epoch number, which makes the
// recorded offsets meaningless.
func (a *Table) NoteMaster(runID string) {
	a.plainMaster.Store(false)
	if was := a.master.Swap(&runID); was != nil && *was != runID {
		a.Reset()
	}
}

// NotePlainMaster records that the master is a plain Redis, until the next call of NoteMaster.
func (a *Table) NotePlainMaster(now uint64) {
	a.ExpectPlain(now)
	a.plainMaster.Store(true)
}

// HasPlainMaster reports whether the master is known to be a plain Redis.
func (a *Table) HasPlainMaster() bool { return a.plainMaster.Load() }

// Requirement describes how recent a replica must be to serve a read.
type Requirement struct {
	Position  protocol.Position // the replication position that a Holdfast replica must have reached
	LastWrite uint64            // when the keys were last written, on the proxy's clock in ms; 0: it is not known

	HasCursor bool // the read has a SCAN cursor, which is valid only on nodes with the master's scan order
	IsNewer   bool // the read has a form that nodes of earlier releases reject
	MayBeSlow bool // the read must not occupy a holder that is reserved for acknowledging writes (see Reserve)
}

func (n *Requirement) add(a *Table, k Bucket) {
	if t := a.positions.Load(); t != nil {
		if p := t.of(k); n.Position.Before(p) {
			n.Position = p
		}
	}
	if a.plain.Load() {
		n.LastWrite = max(n.LastWrite, a.times.of(k))
	}
}

// Require raises n to what a replica needs in order to serve the read in args: the replication
// position and the last write time recorded for the read's keys. k is the result of KeysOf for that
// read. A nil Table leaves n unchanged.
func (a *Table) Require(n *Requirement, k Bucket, db int, cmd *command.Command, args [][]byte) {
	switch {
	case a == nil:
	case a.Fence.Closed.Load() > 0: // a pub/sub message has revealed a write that replicas may lack; check Fence before the buckets, which are updated before Fence reopens
		n.Position = OnlyMaster
	case k != SeveralKeys:
		n.add(a, k)
	default:
		cmd.Keys(args, func(i int, _ command.KeyFlags) { n.add(a, a.BucketOf(db, args[i])) })
	}
}

// Pin temporarily sends the reads of some buckets (groups of keys, by hash) to the master. It is used
// when a reply about those keys came without a replication position, and lasts until the proxy has
// queried that position.
type Pin struct {
	table     *Table
	positions *epochPositions
	buckets   []Bucket
}

// Pin sends all reads of the keys in the given hash buckets to the master until Release is called on the result. It
// returns nil if the table has already seen a later epoch than the given one.
func (a *Table) Pin(epoch uint64, buckets []Bucket) *Pin {
	t := a.inEpoch(epoch)
	if t == nil {
		return nil
	}
	for _, k := range buckets {
		t.pending[k].Add(1)
	}
	return &Pin{a, t, slices.Clone(buckets)}
}

// Obsolete reports whether p no longer keeps any reads on the master, because a new master's epoch has
// begun or the table was reset.
func (p *Pin) Obsolete() bool { return p.table.positions.Load() != p.positions }

// Release lets replicas serve the pinned buckets' keys again, once they have reached the given
// replication position of the master.
func (p *Pin) Release(at protocol.Position) {
	for _, k := range p.buckets {
		if at.Epoch == p.positions.epoch { // unnecessary after an epoch change: replicas of a later epoch have all writes of this one
			p.positions.raise(k, at.Offset)
		}
		p.positions.pending[k].Add(-1)
	}
}
