package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"holdfast/backend/protocol"
	"holdfast/conf"
)

// DamageError is the error of Open for a damaged raft.db or snapshot. See Repair.
type DamageError struct {
	path  string
	cause error
}

func (e *DamageError) Error() string {
	return fmt.Sprintf("raft: %s is damaged (%v): %s", e.path, e.cause, protocol.DamagedLogRemedy)
}

// File returns the name of the damaged file in the member's directory.
func (e *DamageError) File() string { return filepath.Base(e.path) }

// Unwrap returns conf.ErrDamaged.
func (e *DamageError) Unwrap() error { return conf.ErrDamaged }

var errNewerFormat = errors.New("a newer release has written it: run that release")

// loadError returns a DamageError, unless the file is only unreadable. Wrong permissions or a downgrade can strike all
// members together, so they must not start a repair.
func loadError(path string, cause error) error {
	if errors.Is(cause, errNewerFormat) || errors.As(cause, new(*os.PathError)) && !errors.Is(cause, os.ErrNotExist) {
		return fmt.Errorf("raft: cannot read %s: %w", path, cause)
	}
	return &DamageError{path, cause}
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
		return loadError(path, err)
	}
	if unfinished(content) {
		log.Warn("raft.db has no data: the first start was interrupted, or the file is damaged. Starting with an empty log", "file", path)
		return f.Truncate(0)
	}
	if err := checkBolt(content); err != nil {
		return loadError(path, err)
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

// checkContinuity verifies that raft.db, with the given term and entries, continues the snapshot that raft will restore.
// Missing entries would make raft panic.
func checkContinuity(cfg *Config, snapshots snapshotFiles, term []byte, entries []*raft.Log) error {
	intact, failures, err := snapshots.scan()
	if err != nil {
		return loadError(snapshots.folder(), err)
	}
	var reached uint64
	if len(intact) > 0 {
		if reached = intact[0].Index; bytes.Compare(term, bigEndian(intact[0].Term)) < 0 { // see syncedSnapshots
			return loadError(cfg.storePath(), errors.New("it is older than the snapshot"))
		}
	}
	for _, e := range entries {
		if e.Index > reached+1 {
			err = fmt.Errorf("raft log entries %d to %d are neither in raft.db nor in a snapshot", reached+1, e.Index-1)
			break
		}
		reached = max(reached, e.Index)
	}
	for _, index := range slices.Sorted(maps.Keys(failures)) {
		if index > reached {
			err = failures[index]
		}
	}
	if err != nil {
		return loadError(snapshots.folder(), err)
	}
	return nil
}
