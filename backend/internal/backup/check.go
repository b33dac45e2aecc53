package backup

import (
	"context"
	"fmt"
	"path"
	"slices"
	"time"

	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/role"
)

// The time between two checks, as multiples of backup-interval.
const (
	busyIntervals = 6 // for a master that uploads, or tries to
	idleIntervals = 30
)

// longestRecheck bounds the pause after a failed check, which grows by a second each time.
const longestRecheck = 10 * time.Second

// storeCheck finds out whether this node could restore and continue the backup (rule 7). The engine lock guards it.
type storeCheck struct {
	last     expectation
	at       time.Time
	err      error
	failures int // in a row
}

// expectation is what a node should find in the store. When it changes, a check is due.
type expectation struct {
	dir     archive.Term // of the master
	term    *term        // nil unless this node is that master, and has listed the store
	pruning pruning      // that is due in that term
	someDir bool         // the stream tells a replica that the group has a backup
	thisDir bool         // and that this master has added to it
}

func expectationOf(u *Uploader) expectation {
	e, h, uploaded := expectation{dir: u.directory()}, u.Stream.History(), u.Stream.Stamps().Uploaded()
	if u.Role.Kind != role.Master {
		e.someDir, e.thisDir = uploaded > 0, uploaded > max(h.Second, h.Epochs[len(h.Epochs)-1].Start)
	} else if u.hasTerm() && u.term.attached {
		e.term, e.pruning = u.term, u.term.pruner.next(u.term)
	}
	return e
}

// run checks the store whenever that is due, until ctx ends.
func (k *storeCheck) run(ctx context.Context, u *Uploader) {
	for engine.Sleep(ctx, min(idlePoll, busyIntervals*u.Config().BackupInterval)) == nil {
		var due bool
		u.locked(func() { due = !u.Loading.Load() && k.begin(u) })
		if due {
			err := k.look(ctx, u)
			u.locked(func() { k.note(u, err) })
		}
	}
}

// begin reports whether a check is due, and fixes what it expects.
func (k *storeCheck) begin(u *Uploader) bool {
	switch e, since, interval := expectationOf(u), time.Since(k.at), u.Config().BackupInterval; {
	case e != k.last:
		k.last = e
		return true
	case k.failures > 0:
		return since >= min(time.Duration(k.failures)*time.Second, longestRecheck, interval)
	default:
		return since >= idleIntervals*interval || since >= busyIntervals*interval && (u.stats.LastUpload.After(k.at) || e.pruning.due())
	}
}

// look makes the requests. It needs no lock to read k, which only its own goroutine changes.
func (k *storeCheck) look(ctx context.Context, u *Uploader) error {
	e := k.last
	var entries []string
	err := request(ctx, func() (err error) {
		entries, err = u.store.Entries(ctx, e.dir.Group)
		return err
	})
	found := err == nil && slices.Contains(entries, path.Base(e.dir.Dir())+"/")
	if found {
		u.forgetCopy(e.dir)
	}
	switch {
	case err != nil:
		return err
	case e.term != nil:
		return e.term.survey.run(e.term, entries, e.pruning)
	case e.someDir && len(entries) == 0, e.thisDir && !found:
		return fmt.Errorf("it does not see the master's objects in %s; all machines must reach the same store, so share a directory and mount it on each", e.dir.Dir())
	}
	return nil
}

func (k *storeCheck) note(u *Uploader, err error) {
	k.at, k.err = time.Now(), err
	k.failures++
	if err == nil {
		k.failures = 0
	} else if k.failures == 2 && !u.Tasks.Canceled() {
		u.Log.Warn("The check of the backup's store fails, and is repeated", "url", u.stats.URL, "err", err)
	}
}

// result returns the error once a second check has confirmed it. A master's first object may have been on its way.
func (k *storeCheck) result() error {
	if k.failures < 2 {
		return nil
	}
	return k.err
}
