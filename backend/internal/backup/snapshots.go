package backup

import (
	"context"
	"fmt"
	"time"

	"holdfast/backend/internal/rdb"
)

// snapshotState belongs to takeSnapshots. The engine lock guards it.
type snapshotState struct {
	label     time.Time          // the time in the name of the newest stored snapshot
	taken     time.Time          // when it was taken, with a reading of the steady clock
	notBefore time.Time          // no snapshot begins earlier, even after a gap
	pause     time.Duration      // after the last failure to write one
	cancel    context.CancelFunc // of the snapshot that is being written; may be nil
	err       error
	pruneErr  error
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

// image is a snapshot on its way to the store.
type image struct {
	body   spool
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
			t.roused.wait(t.ctx, min(wait, idlePoll))
		case t.storeSnapshot():
			t.prune()
		}
	}
}

// snapshotDueIn returns the time until the next snapshot. None is taken while the store refuses a segment.
func (t *term) snapshotDueIn() time.Duration {
	t.checkChain()
	switch s := &t.snapshots; {
	case !t.mayCut(), t.segments.busy && (t.chain == nil || t.segments.err != nil):
		return idlePoll
	case t.chain == nil && t.finishing:
		return min(time.Until(s.notBefore), s.pause)
	case t.chain == nil:
		return time.Until(s.notBefore)
	default:
		return max(time.Until(s.notBefore), t.Config().BackupSnapshotInterval-time.Since(s.taken))
	}
}

// mayCut reports whether a snapshot may begin now. A stopping node takes one only if the backup has none.
func (t *term) mayCut() bool {
	return !t.ended && (t.mayAppend() || t.finishing && t.chain == nil && t.mayBegin(t.confirmed()))
}

// storeSnapshot takes a snapshot and uploads it (rule 5).
func (t *term) storeSnapshot() (stored bool) {
	im := &image{body: spool{dir: t.Config().Dir}}
	defer im.body.close()
	stored = t.write(im) && t.awaitTurn(im) && t.send(im)
	t.locked(func() { t.settle(im, stored) })
	return stored
}

// write writes the data to the image's file.
func (t *term) write(im *image) bool {
	ctx, cancel := context.WithCancel(t.ctx)
	defer cancel()
	t.locked(func() { t.snapshots.cancel = cancel })
	err := t.Snapshots.Take(ctx, rdb.NewWriter(true), func() rdb.Info {
		if !t.mayCut() {
			cancel()
			return rdb.Info{}
		}
		return t.cut(im)
	}, &im.body)
	t.locked(func() { t.noteWritten(im, err, ctx.Err() != nil) })
	return err == nil && im.chain != nil
}

// cut fixes the image's position, and begins a chain there if there is none.
func (t *term) cut(im *image) rdb.Info {
	stamps := t.Stream.Stamps()
	if t.checkChain(); t.mayAppend() { // the record separates the snapshot from everything that was uploaded before
		t.Unit.Record(func() bool { stamps.Stamp(); return true })
	}
	im.taken, im.offset = time.Now(), t.Stream.Offset()
	im.unix = stamps.Label(im.taken)
	if t.chain == nil {
		t.chain = &chain{end: im.offset}
		stamps.NoteSnapshot(im.offset)
		stamps.SetUploaded(im.offset)
	}
	im.chain, t.chain.goal = t.chain, im.offset
	header := t.Describe(t.Stream.Cut())
	t.Publish()
	t.stirred.send()
	return header
}

// noteWritten reports the result of write, and keeps snapshots from taking more than half of the time. After a
// failure, such as a full disk, they take much less.
func (t *term) noteWritten(im *image, err error, abandoned bool) {
	s, took := &t.snapshots, time.Duration(0)
	if im.chain != nil {
		took = time.Since(im.taken)
	}
	switch {
	case err == nil:
		s.pause, s.notBefore = 0, time.Now().Add(took)
	case !abandoned:
		s.pause = max(min(max(2*s.pause, time.Second), slowRetry), 10*took)
		s.notBefore = time.Now().Add(s.pause)
		t.report(&s.err, fmt.Errorf("cannot write a snapshot: %w", err))
	}
}

// awaitTurn waits until the image is confirmed, and the segments have reached it. Otherwise the next master could
// continue after the snapshot, and leave out the segments before it.
func (t *term) awaitTurn(im *image) (ready bool) {
	for hopeless := false; t.ctx.Err() == nil; t.roused.wait(t.ctx, 5*confirmPoll) {
		t.locked(func() {
			t.checkChain()
			ready = t.confirmed() >= im.offset && im.chain.reaches(im.offset)
			hopeless = t.ended || t.chain != im.chain
		})
		if ready || hopeless {
			break
		}
	}
	return ready
}

// send uploads the image. It keeps trying with the same file for as long as the chain is intact.
func (t *term) send(im *image) bool {
	longest := quickRetry
	if im.body.size > segmentSize {
		longest = slowRetry
	}
	put := func() error { return t.put(t.dir.Snapshot(im.offset, im.unix), &im.body) }
	return t.retry(&t.snapshots.err, longest, put, func() bool { return t.chain == im.chain })
}

// settle takes note of what became of an image.
func (t *term) settle(im *image, stored bool) {
	current := im.chain != nil && im.chain == t.chain
	if !stored {
		if current && !im.chain.based {
			t.dropChain()
		}
		return
	}
	t.snapshots.label, t.snapshots.taken = time.Unix(im.unix, 0), im.taken
	t.Log.Info("Stored a snapshot in the backup", "url", t.stats.URL, "offset", im.offset, "bytes", im.body.size)
	if im.chain.based = true; current {
		t.exposed = time.Time{}
	}
}
