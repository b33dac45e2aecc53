package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"
)

// damageError reports a damaged file of the store, and how to recover.
func damageError(path string, cause error) error {
	return fmt.Errorf("raft: %s is damaged (%w): restore the whole dir, or move raft.db and the folder snapshots out of it "+
		"while the other sentinels run: this one then learns everything from them", path, cause)
}

// inspectFile prepares raft.db for bbolt. It empties a file whose creation was interrupted, and refuses a damaged one
// without changing it.
func inspectFile(path string, log *slog.Logger) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, unix.EROFS) {
		f, err = os.Open(path)
	}
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("raft: cannot read %s: %w", path, err)
	}
	defer f.Close()
	if unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		return nil // another process has locked the file; bbolt will wait for it or report the error
	}
	content, err := io.ReadAll(f)
	if err != nil {
		return damageError(path, err)
	}
	if unfinished(content) {
		log.Warn("raft.db has no data: the first start was interrupted, or the file is damaged. Starting with an empty log", "file", path)
		return f.Truncate(0)
	}
	if err := checkBolt(content); err != nil {
		return damageError(path, err)
	}
	if _, valid := newestMeta(content); valid < 2 {
		log.Warn("One of the two headers of raft.db is damaged, as after a power failure. The last write to it may be lost", "file", path)
	}
	return nil
}

// unfinished reports whether content looks like a raft.db whose creation was interrupted by a full
// disk or a power failure. bbolt creates a file with four pages and transactions 0 and 1; transaction
// 2 adds the buckets.
func unfinished(content []byte) bool {
	created := 4 * os.Getpagesize()
	if len(content) < created {
		meta, _ := newestMeta(content)
		return meta.txid <= 2
	}
	return len(content) <= 2*created && len(bytes.TrimLeft(content, "\x00")) == 0
}

// checkContinuity verifies that no log entries are missing after the snapshot that raft will restore.
// Missing entries would make raft panic.
func checkContinuity(dir string, snapshots raft.SnapshotStore, entries []*raft.Log) error {
	listed, err := snapshots.List()
	if err != nil {
		return err
	}
	reached, err := restorableIndex(snapshots, listed)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Index > reached+1 {
			return fmt.Errorf("raft log entries %d to %d are neither in raft.db nor in a readable snapshot", reached+1, e.Index-1)
		}
		reached = max(reached, e.Index)
	}
	folders, err := os.ReadDir(filepath.Join(dir, "snapshots")) // snapshots.List omits snapshots with unreadable metadata
	for _, f := range folders {
		var term, index uint64
		if n, _ := fmt.Sscanf(f.Name(), snapshotPrefix, &term, &index); n == 2 && index > reached && filepath.Ext(f.Name()) != ".tmp" {
			return fmt.Errorf("snapshot %s cannot be read", f.Name())
		}
	}
	if errors.Is(err, os.ErrNotExist) { // the disk has not allowed creating the folder yet
		return nil
	}
	return err
}

// snapshotPrefix is how raft begins the name of a snapshot: term and index.
const snapshotPrefix = "%d-%d-"

// restorableIndex returns the index of the newest snapshot with a valid checksum, or 0 if none is listed.
func restorableIndex(snapshots raft.SnapshotStore, listed []*raft.SnapshotMeta) (index uint64, err error) {
	for _, m := range listed {
		var state io.ReadCloser
		if _, state, err = snapshots.Open(m.ID); err != nil {
			err = fmt.Errorf("snapshot %s: %w", m.ID, err)
			continue
		}
		state.Close()
		if m.Version == 0 || len(m.Configuration.Servers) == 0 || !strings.HasPrefix(m.ID, fmt.Sprintf(snapshotPrefix, m.Term, m.Index)) {
			return 0, fmt.Errorf("snapshot %s has invalid metadata", m.ID)
		}
		return m.Index, nil
	}
	return 0, err
}
