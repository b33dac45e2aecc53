// Package persist manages a node's files. It decides when they are written and tracks their state;
// packages rdb, aof and snapshot implement the formats and the I/O.
//
//   - Saver writes the snapshot file.
//   - AOF writes and rewrites the append-only file.
//   - Files chooses between the two at startup.
//   - Loader reads files and reports the progress.
//   - Discarded saves the writes that a failover rolls back.
//   - Keeper preserves data that may be the last copy.
//   - Watcher replaces the files that somebody has deleted or replaced.
//   - Dirs locks the directories, and Disk checks that they are writable.
//
// The package executes no commands. The node replays the append-only file itself.
package persist

import (
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/format/snapshot"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/store/types"
	"holdfast/conf"
)

// Deps is what Saver and AOF both need from their node. Its functions are called with the engine lock held.
type Deps struct {
	*engine.State
	Disk      *Disk
	Snapshots *snapshot.Snapshotter

	Describe func(repl.Cut) rdb.Info // returns the header of a snapshot taken now
}

// NewEncoder returns an RDB encoder with the configured compression.
func NewEncoder(cfg *conf.NodeConfig) *rdb.Writer { return rdb.NewWriter(cfg.RDBCompression) }

// fileEncoder is like NewEncoder, and warns of the first keys that some servers cannot read from the file.
func fileEncoder(cfg *conf.NodeConfig, warn func(string, ...any)) *rdb.Writer {
	left := 10
	return NewEncoder(cfg).For(types.UnknownDialect, func(dispute string) {
		if left--; left >= 0 {
			warn("In this snapshot, " + dispute + "; holdfast check-rdb lists all such keys")
		}
	})
}

// FullyDurable reports whether cfg guarantees that every write is on disk before the node acknowledges it.
func FullyDurable(cfg *conf.NodeConfig) bool {
	return cfg.AppendOnly && cfg.AppendFsync == "always" && cfg.WriteAcksDurable
}
