package persist

import "holdfast/backend/internal/format/aof"

// Protection is what a reply waits for, in addition to what appendfsync requires. Each level includes the ones before
// it. Package onlycopy chooses the level.
type Protection int32

// The levels of protection.
const (
	Unprotected  Protection = iota
	Written                 // the write is in the file
	Synced                  // the file is synced, unless no-appendfsync-on-rewrite suspends that
	AlwaysSynced            // nothing suspends the syncs
)

func (a *AOF) protection() Protection { return Protection(a.level.Load()) }

// Protect sets the level of protection. It is suspended while the file cannot be written: writes are refused then, and
// reads must not wait for the failed ones.
func (a *AOF) Protect(p Protection) {
	if p != a.protection() {
		a.level.Store(int32(p))
		a.enforce(p)
		a.failReplies()
	}
}

// Bypassed reports whether the protection is suspended. Replies then pass, or will as soon as appendfsync is not
// always. A request that acknowledges a change must therefore fail by itself.
func (a *AOF) Bypassed() bool { return a.protection() != Unprotected && a.failed != nil }

// ForcesSyncs reports whether the protection makes replies wait for a sync.
func (a *AOF) ForcesSyncs() bool { return a.forcesSyncs }

// ReliesOnSyncs reports whether the protection asks for syncs, even if it is suspended. It needs no lock.
func (a *AOF) ReliesOnSyncs() bool { return a.protection() >= Synced }

// failReplies fails the replies that wait for a file that cannot be written, and then lets the others pass.
func (a *AOF) failReplies() {
	if a.failed != nil {
		a.Failed(a.failed)
		a.enforce(Unprotected)
	}
}

// enforce makes replies wait as p requires.
func (a *AOF) enforce(p Protection) {
	a.Durable.AwaitWrites(p >= Written)
	if a.forcesSyncs == (p >= Synced) {
		return
	}
	a.forcesSyncs = p >= Synced
	if a.log != nil {
		a.log.SetPolicy(a.policy())
	}
	a.Reprotected()
}

// policy returns when the file must be synced.
func (a *AOF) policy() aof.Policy {
	if a.forcesSyncs {
		return aof.Always
	}
	return a.configured
}

// skipsSync reports whether fsync is suspended because a snapshot is being written (no-appendfsync-on-rewrite). A node
// whose files state that every acknowledged write is on disk always syncs. It needs no lock.
func (a *AOF) skipsSync() bool {
	cfg := a.Config()
	promised := FullyDurable(cfg) || a.protection() == AlwaysSynced
	return cfg.NoFsyncOnRewrite && !promised && a.Snapshots.Busy()
}

// syncsMessages reports whether the offset of a Pub/Sub message must survive a power failure once it is acknowledged.
// It needs no lock.
func (a *AOF) syncsMessages() bool { return a.Config().WriteAcksDurable || a.ReliesOnSyncs() }
