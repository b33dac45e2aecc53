// Package snapshot writes all data of a node as it is at one moment, while commands go on
// changing it: the snapshot file, the base of the append-only file, and what a replica gets
// in a full resync.
//
// Redis forks for that. Here one goroutine walks through the store. It holds the engine lock
// for a fraction of a millisecond at a time; a key that a command is about to change is
// encoded before the change (store.Walk). A large key is frozen instead (types.Frozen) and
// encoded in slices (slicer), while commands change copies of the blocks that they touch. What
// the receiver has not read yet waits in memory, and beyond a limit on disk (output).
package snapshot

import (
	"context"
	"io"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
)

// Engine is what a snapshot needs from its node. The caller of Store, CommandTime and Room
// holds the lock.
type Engine interface {
	sync.Locker
	// Store returns the data, or an error if it must not be saved any more.
	Store() (*store.Store, error)
	// CommandTime returns for how many ns commands have held the engine since the start.
	CommandTime() int64
	// Room returns how many bytes of a snapshot may wait in memory.
	Room() int
	// Dir returns the directory for what does not fit into memory.
	Dir() string
	// KeyDelay returns the pause after each key (rdb-key-save-delay), for tests.
	KeyDelay() time.Duration
	// Pressure returns how full the buffer is that keeps the replication stream for replicas
	// waiting for a snapshot: 0 to 1, where 1 means that they are about to be dropped.
	Pressure() float64
}

// Encoder is a format of snapshots: rdb.Writer or CommandWriter.
type Encoder interface {
	// Header is called once, before any entry.
	Header(rdb.Info)
	Entry(db int, key []byte, v store.Value, expire int64) error
	// Frozen encodes a large key. Entry and Take may be called while it pauses (see slicer).
	Frozen(store.FrozenKey)
	// Limit makes both call full within a large value whenever more than so many bytes wait.
	Limit(bytes int, full func())
	// Take returns what was encoded since the last call and continues in spare.
	Take(spare rdb.Piece) rdb.Piece
	// Pending returns how many bytes Take would return.
	Pending() int
	// Seal makes a piece ready to be written. It is called without the engine lock, for each
	// piece in its turn.
	Seal(piece rdb.Piece, last bool) []byte
}

// Snapshotter takes the snapshots of a node, one at a time.
type Snapshotter struct {
	engine   Engine
	turn     chan struct{} // holds an element while a snapshot is taken
	replicas atomic.Int32  // snapshots for replicas that are being taken or wait for their turn
	progress progress
}

// New returns the Snapshotter of a node.
func New(e Engine) *Snapshotter { return &Snapshotter{engine: e, turn: make(chan struct{}, 1)} }

// Busy reports whether a snapshot is being taken.
func (s *Snapshotter) Busy() bool { return len(s.turn) > 0 }

// ForReplicas reports whether a replica waits for a snapshot.
func (s *Snapshotter) ForReplicas() bool { return s.replicas.Load() > 0 }

// TakeForReplica is Take for a full resync. Commands then get less of the engine's time,
// because the data has one copy less until the replica has its snapshot.
func (s *Snapshotter) TakeForReplica(ctx context.Context, enc Encoder, cut func() rdb.Info, w io.Writer) error {
	s.replicas.Add(1)
	defer s.replicas.Add(-1)
	return s.Take(ctx, enc, cut, w)
}

// Take writes the data to w as it is when Take calls cut, under the engine lock. Take waits
// until the snapshots that were asked for before are done.
func (s *Snapshotter) Take(ctx context.Context, enc Encoder, cut func() rdb.Info, w io.Writer) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	k := walk{owner: s, engine: s.engine, enc: enc}
	defer k.out.spill.close()
	if err := k.begin(ctx, cut); err != nil {
		return err
	}
	defer func() { s.progress.end(k.base) }()
	for done := false; !done; {
		var err error
		done, err = k.step()
		runtime.Gosched() // lets the loop that waits for the engine run without waking another thread
		if err == nil {
			err = k.write(ctx, w, done)
		}
		if err == nil && !done {
			err = k.rest(ctx)
		}
		if err != nil {
			k.abort(err)
			return err
		}
	}
	return nil
}
