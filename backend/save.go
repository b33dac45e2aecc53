package backend

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/diskhealth"
	"holdfast/backend/internal/member"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/snapshot"
)

var saveRows = []row{
	{"save", save},
	{"bgsave", backgroundSave},
	{"lastsave", func(s *session, x *commands.Ctx) { x.Int(s.node.saves.last.Unix()) }},
}

// saveState has what the node knows about its snapshot file. The engine lock guards it.
type saveState struct {
	busy    bool               // a snapshot is being written
	abandon context.CancelFunc // ends the background save; nil: there is none
	again   bool               // BGSAVE SCHEDULE: another save follows
	failed  bool               // the last save failed
	count   int64
	last    time.Time // the last good one
	began   time.Time // begin of the last save
	took    time.Duration
	loaded  int   // keys that the node has found in the file when it started
	expired int   // keys in the file that had expired
	dirtyAt int64 // Node.dirty at the moment of the last successful save
}

// saveRetry is how long save points are ignored after a save has failed
// (CONFIG_BGSAVE_RETRY_DELAY).
const saveRetry = 5 * time.Second

// save carries out SAVE. The client waits until the file is written; other clients do not.
func save(s *session, x *commands.Ctx) {
	n := s.node
	if n.saves.busy {
		x.Err("ERR Background save already in progress")
		return
	}
	n.saves.busy = true
	n.waitFor(s, nil, func(func() bool) []byte {
		if err := n.saveNow(n.life.ctx, false); err != nil {
			return []byte("-ERR\r\n")
		}
		return okReply
	})
}

func backgroundSave(s *session, x *commands.Ctx) {
	n := s.node
	schedule := len(x.Args) == 2 && strings.EqualFold(string(x.Args[1]), "schedule")
	switch {
	case len(x.Args) > 1 && !schedule:
		x.Err(errSyntax)
	case n.saves.busy && schedule:
		n.saves.again = true
		x.Simple("Background saving scheduled")
	case n.saves.busy:
		x.Err("ERR Background save already in progress")
	default:
		n.saveInBackground()
		x.Simple("Background saving started")
	}
}

// saveIfDue starts a save when a save point is reached. The engine lock is held.
func (n *Node) saveIfDue() {
	v, now := &n.saves, time.Now()
	if v.busy || n.loading.Load() || !n.fitness.fit() {
		return
	}
	if v.again {
		v.again = false
		n.saveInBackground()
		return
	}
	if v.failed && now.Sub(v.began) < saveRetry {
		return
	}
	for _, p := range n.cfg().Save {
		if n.dirty-v.dirtyAt >= int64(p.Changes) && now.Sub(v.last) > p.Every {
			n.log.Info(fmt.Sprintf("%d changes in %d seconds. Saving...", p.Changes, int(p.Every.Seconds())))
			n.saveInBackground()
			return
		}
	}
}

// saveInBackground writes the snapshot file on a goroutine. The engine lock is held.
func (n *Node) saveInBackground() {
	n.saves.busy = true
	n.stats.Forks++
	ctx, cancel := context.WithCancel(n.life.ctx)
	n.saves.abandon = cancel
	n.life.background(func() {
		defer cancel()
		_ = n.saveNow(ctx, true)
	})
}

// abandonSave ends a background save because all its data was flushed. The engine lock is held.
func (n *Node) abandonSave() {
	if n.saves.abandon != nil {
		n.saves.abandon()
	}
}

// saveNow writes the snapshot file and records the result. The caller has set saves.busy and does
// not hold the engine lock. Only a failed background save stops writes; after any other, somebody
// gets the error.
func (n *Node) saveNow(ctx context.Context, behind bool) error {
	began := time.Now()
	dirty, err := n.writeSnapshot(ctx)
	n.mu.Lock()
	v := &n.saves
	v.busy, v.abandon, v.began, v.took = false, nil, began, time.Since(began)
	if stopped := errors.Is(err, context.Canceled) || errors.Is(err, errUnfit); !stopped && (behind || err == nil) {
		v.failed = err != nil
		n.disk.Set(diskhealth.Snapshot, snapshotFault(err))
		n.refreshFlags()
	}
	if err == nil {
		v.last, v.dirtyAt = time.Now(), dirty
		v.count++
	}
	n.mu.Unlock()
	if err != nil {
		n.log.Error("Error saving DB to disk", "err", err)
		return err
	}
	n.log.Info("DB saved on disk")
	return nil
}

// snapshotFault says what to do about a failed save, because the next one may not be due for a long
// time.
func snapshotFault(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("its last snapshot failed, which BGSAVE tries again: %w", err)
}

// writeSnapshot writes the present data to dir/dbfilename, durably. It writes to a temporary file
// first, so that a crash leaves either the old file or the new one. It returns Node.dirty of that
// moment.
func (n *Node) writeSnapshot(ctx context.Context) (dirty int64, err error) {
	cfg := n.cfg()
	temp := snapshot.TempFile(cfg.Dir)
	f, err := os.OpenFile(temp, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o644)
	if err != nil {
		return 0, err
	}
	defer os.Remove(temp) // fails after the rename
	err = n.snapshots.Take(ctx, n.rdbEncoder(), func() rdb.Info {
		dirty = n.dirty
		n.saves.began = time.Now()
		return n.savePoint()
	}, &snapshot.SyncedWriter{File: f})
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return 0, err
	}
	if err := os.Rename(temp, filepath.Join(cfg.Dir, cfg.DBFilename)); err != nil {
		return 0, err
	}
	return dirty, member.SyncDir(cfg.Dir)
}

// savePoint returns the header for a snapshot of this moment, with the position in the replication
// history. A node that records no history has no position.
func (n *Node) savePoint() rdb.Info {
	if !n.stream.Active() {
		return n.aboutSnapshot(repl.Cut{})
	}
	return n.aboutSnapshot(n.stream.Here())
}
