package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"time"

	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/rdb"
)

// yieldAfter is how long a snapshot may delay a full resync.
const yieldAfter = time.Second

// snapshotState is the state of takeSnapshots. The engine lock guards it.
type snapshotState struct {
	label     time.Time          // the time in the name of the newest stored snapshot
	taken     time.Time          // when it was taken, with a reading of the steady clock
	offset    uint64             // of the newest snapshot that this term has stored
	wanted    uint64             // a snapshot is due while offset is lower
	notBefore time.Time          // no snapshot begins earlier, even after a gap
	pause     time.Duration      // after the last failure to write one
	cancel    context.CancelFunc // of the snapshot that is being written; may be nil
	began     time.Time          // when it began; zero while it waits for another snapshot
	yielded   bool               // the last snapshot was abandoned for a full resync
	newKeys   bool               // a snapshot is due, so that the present keys alone restore the latest state
	err       error
}

// inherit continues the schedule of the previous master. A snapshot from the future was labeled by a wrong clock,
// and counts as old.
func (s *snapshotState) inherit(label time.Time) {
	s.label, s.taken = label, time.Now().Add(-time.Since(label).Abs())
}

func (s *snapshotState) abandon() {
	if s.cancel != nil {
		s.cancel()
	}
}

// yield abandons the snapshot that is being written, because a full resync waits for it, and writes may wait for
// that replica. The next attempt does not yield, so that repeated resyncs cannot stop the backup.
func (s *snapshotState) yield() {
	if s.cancel != nil && !s.yielded && !s.began.IsZero() && time.Since(s.began) > yieldAfter {
		s.yielded = true
		s.cancel()
	}
}

// SnapshotAfter asks for a snapshot after an offset, or after the present if that is earlier. It returns the offset with
// which to ask again, also at the next master, and the snapshot's time and position once it is stored. Its errors are
// replies. The engine lock is held.
func (u *Uploader) SnapshotAfter(offset uint64) (again uint64, stored string, err error) {
	switch offset = min(offset, u.Stream.Offset()); {
	case u.store == nil:
		return 0, "", errors.New("ERR the master makes no backup: set backup-url on every node, and restart them one at a time")
	case !u.hasTerm():
		return 0, "", errors.New("TRYAGAIN this node does not serve as the master: connect to the endpoint")
	case u.term.snapshots.offset > offset:
		s, dir := &u.term.snapshots, path.Base(u.term.dir.Dir())
		return offset, fmt.Sprintf("%s, at position %s@%d", s.label.UTC().Format(time.RFC3339), dir, s.offset), nil
	case u.term.err() != nil:
		return 0, "", fmt.Errorf("TRYAGAIN the backup fails: %w", u.term.err())
	}
	u.term.snapshots.wanted = max(u.term.snapshots.wanted, offset+1)
	return offset, "", nil
}

// snapshotFile is a snapshot on its way to the store.
type snapshotFile struct {
	body   *spool
	chain  *chain // that it begins, or lies in
	offset uint64
	unix   int64
	taken  time.Time
}

// takeSnapshots stores a snapshot whenever one is due, until the term ends.
func (t *term) takeSnapshots() {
	for over := false; !over && t.ctx.Err() == nil; {
		var wait time.Duration
		t.locked(func() { wait, over = t.snapshotDueIn(), t.ended })
		switch {
		case over:
		case wait > 0:
			t.wakeSnapshots.Wait(t.ctx, min(wait, idlePoll))
		default:
			t.storeSnapshot()
		}
	}
}

// snapshotDueIn returns the time until the next snapshot. None is taken while the store refuses a segment.
func (t *term) snapshotDueIn() time.Duration {
	t.checkChain()
	switch s := &t.snapshots; {
	case !t.maySnapshot(), t.segments.busy && (t.chain == nil || t.segments.err != nil):
		return idlePoll
	case t.chain == nil && t.finishing:
		return min(time.Until(s.notBefore), s.pause)
	case t.chain == nil, s.offset < s.wanted, s.newKeys:
		return time.Until(s.notBefore)
	default:
		return max(time.Until(s.notBefore), t.Config().BackupSnapshotInterval-time.Since(s.taken))
	}
}

// maySnapshot reports whether a snapshot may begin now. A stopping node takes one only if the backup has none.
func (t *term) maySnapshot() bool {
	return !t.ended && t.branch.State != archive.Dismissed && (t.mayAppend() || t.finishing && t.chain == nil && t.canBeginChain())
}

// storeSnapshot takes a snapshot and uploads it (rule 5).
func (t *term) storeSnapshot() {
	f := &snapshotFile{body: t.newSpool(0)}
	defer f.body.close()
	f.body.pacer.urgent = t.urgency(f)
	stored := t.write(f) && t.awaitSegments(f) && t.send(f)
	t.locked(func() { t.noteResult(f, stored) })
}

// write writes the data to the file.
func (t *term) write(f *snapshotFile) bool {
	ctx, cancel := context.WithCancel(t.ctx)
	defer cancel()
	t.locked(func() { t.snapshots.cancel, t.snapshots.began = cancel, time.Time{} })
	err := t.keys.Encrypt(f.body, nil, func(w io.Writer) error {
		return t.Snapshots.Take(ctx, rdb.NewWriter(true), func() rdb.Info {
			if !t.maySnapshot() {
				cancel()
				return rdb.Info{}
			}
			return t.cut(f)
		}, w)
	})
	t.locked(func() { t.noteWritten(f, err, ctx.Err() != nil) })
	return err == nil && f.chain != nil
}

// cut fixes the snapshot's position, and begins a chain there if there is none.
func (t *term) cut(f *snapshotFile) rdb.Info {
	stamps := t.Stream.Stamps()
	if t.checkChain(); t.mayAppend() { // the record separates the snapshot from everything that was uploaded before
		t.Unit.Record(func() bool { stamps.Stamp(); return true })
	}
	f.taken, f.offset = time.Now(), t.Stream.Offset()
	f.unix, t.snapshots.began = stamps.Label(f.taken), f.taken
	if t.chain == nil {
		t.chain = &chain{end: f.offset}
		stamps.NoteSnapshot(f.offset)
		stamps.SetUploaded(f.offset)
	}
	f.chain, t.chain.goal = t.chain, f.offset
	header := t.Describe(t.Stream.Cut())
	t.Publish()
	t.wakeSegments.Send()
	return header
}

// noteWritten reports the result of write, and keeps snapshots from taking more than half of the time. After a
// failure, such as a full disk, they take much less.
func (t *term) noteWritten(f *snapshotFile, err error, abandoned bool) {
	s, took := &t.snapshots, time.Duration(0)
	if f.chain != nil {
		took = time.Since(f.taken) - f.body.pacer.paused
	}
	switch s.cancel = nil; {
	case err == nil:
		s.pause, s.notBefore, s.yielded = 0, time.Now().Add(took), false
	case !abandoned:
		s.pause = max(min(max(2*s.pause, time.Second), slowRetry), 10*took)
		s.notBefore = time.Now().Add(s.pause)
		t.report(&s.err, fmt.Errorf("cannot write a snapshot: %w", err))
	}
}

// awaitSegments waits until the snapshot is confirmed, and the segments have reached it. Otherwise the next master could
// continue after the snapshot, and leave out the segments before it.
func (t *term) awaitSegments(f *snapshotFile) (ready bool) {
	for obsolete := false; t.ctx.Err() == nil; t.wakeSnapshots.Wait(t.ctx, 5*confirmPoll) {
		t.locked(func() {
			t.checkChain()
			ready = t.confirmed() >= f.offset && f.chain.reaches(f.offset)
			obsolete = t.ended || t.chain != f.chain
		})
		if ready || obsolete {
			break
		}
	}
	return ready
}

// send uploads the snapshot. It keeps trying with the same file for as long as the chain is intact.
func (t *term) send(f *snapshotFile) bool {
	longest := quickRetry
	if f.body.size > segmentSize {
		longest = slowRetry
	}
	put := func() error { return t.put(t.dir.Snapshot(f.offset, f.unix), f.body) }
	return t.retry(&t.snapshots.err, longest, put, func() bool { return t.chain == f.chain })
}

// noteResult records whether a snapshot was stored. If it was to begin a chain that has broken since, that is
// another gap.
func (t *term) noteResult(f *snapshotFile, stored bool) {
	current := f.chain != nil && f.chain == t.chain
	first := f.chain != nil && !f.chain.hasSnapshot()
	if !stored {
		if current && first {
			t.dropChain()
		}
		return
	}
	t.snapshots.label, t.snapshots.taken, t.snapshots.newKeys = time.Unix(f.unix, 0), f.taken, false
	t.Log.Info("Stored a snapshot in the backup", "url", t.stats.URL, "offset", f.offset, "bytes", f.body.size)
	f.chain.snapshot, t.snapshots.offset = t.dir.Snapshot(f.offset, f.unix), f.offset
	f.chain.hasSmall = false
	switch {
	case current:
		t.unprotected = time.Time{}
	case first:
		t.countGap(tooSlow)
	}
}
