package backend

import (
	"time"

	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/snapshot"
	"holdfast/backend/internal/store"
)

// snapshotEngine is the node as package snapshot sees it.
type snapshotEngine Node

func (e *snapshotEngine) Lock()   { e.mu.Lock() }
func (e *snapshotEngine) Unlock() { e.mu.Unlock() }

// Store fails when the node ends in the middle of a script, which has left the data half-changed,
// and while the node is unfit.
func (e *snapshotEngine) Store() (*store.Store, error) {
	if e.slowScript.dead {
		return nil, errEnding
	}
	if err := e.fitness.err(); err != nil {
		return nil, err
	}
	return e.store, nil
}

func (e *snapshotEngine) CommandTime() int64 { return e.timing.turns.Total }

func (e *snapshotEngine) Room() int {
	return int(max(e.headroom.memory.Ample, e.headroom.guard.Limits().Everyday()) / 4)
}

func (e *snapshotEngine) Dir() string { return e.settings.Config().Dir }

func (e *snapshotEngine) KeyDelay() time.Duration {
	return time.Duration(e.settings.Config().KeySaveDelay) * time.Microsecond
}

func (e *snapshotEngine) Pressure() float64 {
	limits := e.settings.Config().OutputLimits.Replica
	limit := limits.Hard
	if limits.Soft > 0 && (limit == 0 || limits.Soft < limit) {
		limit = limits.Soft
	}
	if limit == 0 || !e.snapshots.ForReplicas() {
		return 0
	}
	return min(float64(e.feeds.Behind())/float64(limit), 1)
}

// rdbEncoder returns an encoder for the RDB format with the configured compression.
func (n *Node) rdbEncoder() *rdb.Writer { return rdb.NewWriter(n.cfg().RDBCompression) }

// baseEncoder returns an encoder for a base of the append-only file.
func (n *Node) baseEncoder(preamble bool) snapshot.Encoder {
	if preamble {
		return n.rdbEncoder()
	}
	return snapshot.NewCommandWriter(n.cfg().AOFTimestamps)
}
