// Package snapshot writes a point-in-time copy of a node's data while commands continue to change it:
// the snapshot file, the base of the append-only file, and what a replica gets in a full resync.
//
// Redis forks to take a snapshot. Here one goroutine iterates over the store instead, holding the
// engine lock for one turn at a time (package pacing). A key that a command is about to change is
// encoded before the change (store.Walk). A large key becomes copy-on-write instead (types.Frozen),
// and is encoded incrementally (see slicer). Encoded data that the receiver has not read yet waits in
// memory, and beyond a limit on disk (see output).
package snapshot

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
)

// Engine is the interface through which a snapshot accesses its node. The Engine must be locked during
// calls of Store, CommandTime and Room.
type Engine interface {
	sync.Locker
	// Store returns the node's store, or an error if the node no longer allows snapshots of it.
	Store() (*store.Store, error)
	// CommandTime returns the total time in ns for which commands have held the engine lock.
	CommandTime() int64
	// Room returns how many bytes of a snapshot may wait in memory.
	Room() int
	// Dir returns the directory for the temporary file that buffers snapshot data beyond the memory
	// limit.
	Dir() string
	// KeyDelay returns the pause after each key (rdb-key-save-delay), for tests.
	KeyDelay() time.Duration
	// Pressure returns the fill level, from 0 to 1, of the buffer that holds the replication stream
	// for replicas that wait for a snapshot. At 1 those replicas are about to be disconnected.
	Pressure() float64
}

// Encoder is a format of snapshots: rdb.Writer or CommandWriter.
type Encoder interface {
	// Header is called once, before any entry.
	Header(rdb.Info)
	Entry(db int, key []byte, v store.Value, expire int64) error
	// Frozen encodes a large key from a read-only view of its value at the time of the snapshot. It
	// runs in a coroutine so that it can pause partway (see slicer). The methods Entry and Take may be
	// called during such a pause.
	Frozen(store.FrozenKey)
	// Limit registers a callback that Entry and Frozen call, even in the middle of a large value,
	// whenever the buffered output exceeds the given number of bytes.
	Limit(bytes int, full func())
	// Take returns the output encoded since the last call. The encoder uses spare as its new buffer.
	Take(spare rdb.Piece) rdb.Piece
	// Pending returns how many bytes Take would return.
	Pending() int
	// Seal converts a piece returned by Take to the final bytes to write. It is called for each piece
	// in output order, without the engine lock.
	Seal(piece rdb.Piece, last bool) []byte
}

// Snapshotter takes the snapshots of a node, one at a time.
type Snapshotter struct {
	engine   Engine
	turn     chan struct{} // semaphore that the running snapshot holds
	replicas atomic.Int32  // number of running or queued snapshots for replicas
	takers   atomic.Int32  // number of all running or queued snapshots
	progress progress

	inspection atomic.Pointer[context.CancelCauseFunc] // ends the running inspection; nil if there is none
}

// New returns the Snapshotter of a node.
func New(e Engine) *Snapshotter { return &Snapshotter{engine: e, turn: make(chan struct{}, 1)} }

// With returns a Snapshotter that accesses the same node through e, and takes turns with s.
func (s *Snapshotter) With(e Engine) *Snapshotter { return &Snapshotter{engine: e, turn: s.turn} }

// Busy reports whether a snapshot is being taken.
func (s *Snapshotter) Busy() bool { return len(s.turn) > 0 && s.inspection.Load() == nil }

// Queued reports whether a snapshot waits for another.
func (s *Snapshotter) Queued() bool { return s.takers.Load() > 1 }

// ForReplicas reports whether a replica waits for a snapshot.
func (s *Snapshotter) ForReplicas() bool { return s.replicas.Load() > 0 }

// TakeForReplica is like Take, but for a replica's full resync. It leaves less time to client commands
// in order to finish sooner, because the data has one copy fewer until the replica is in sync.
func (s *Snapshotter) TakeForReplica(ctx context.Context, enc Encoder, cut func() rdb.Info, w io.Writer) error {
	s.replicas.Add(1)
	defer s.replicas.Add(-1)
	return s.Take(ctx, enc, cut, w)
}

// Take writes a snapshot to w, after waiting for earlier snapshots to finish. It calls cut() once,
// with the engine lock held, to get the snapshot's header. The snapshot contains the data as it was
// during that call.
func (s *Snapshotter) Take(ctx context.Context, enc Encoder, cut func() rdb.Info, w io.Writer) error {
	s.takers.Add(1)
	defer s.takers.Add(-1)
	if cancel := s.inspection.Load(); cancel != nil {
		(*cancel)(errDisplaced)
	}
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	k := walk{owner: s, engine: s.engine, enc: enc}
	if err := k.begin(ctx, cut); err != nil {
		return err
	}
	defer func() { s.progress.end(k.base) }()
	return k.run(ctx, w)
}
