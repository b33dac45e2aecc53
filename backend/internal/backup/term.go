package backup

import (
	"context"
	"errors"
	"sync"
	"time"

	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/repl"
)

const (
	confirmPoll   = 20 * time.Millisecond // how often a goroutine looks for acknowledgements that it waits for
	idlePoll      = time.Second           // how often it looks for changed settings
	remainderTime = 30 * time.Second      // how long uploads may continue after their term has ended
	markTime      = time.Second           // how long a shutdown waits for an upload that has no write
)

// term is the work for one period in which the node is a master, with one replication ID.
type term struct {
	*Uploader
	dir     archive.Term
	history *repl.History
	resets  uint64 // repl.Stamps.Resets at the beginning

	ctx     context.Context
	cancel  context.CancelFunc
	stirred signal // wakes uploadSegments
	roused  signal // wakes takeSnapshots

	// The engine lock guards the fields below.
	ended     bool
	attached  bool      // the term has found where the backup ends
	finishing bool      // the node has saved its data, and waits for the backup
	limit     uint64    // the highest offset that may be uploaded
	announced uint64    // the offset that announce last told the replicas
	chain     *chain    // nil while only a snapshot can continue the backup
	exposed   time.Time // since when the node's data cannot be restored; zero if it can, apart from the latest writes

	segments  segmentState
	snapshots snapshotState
}

// chain is a snapshot and the segments that follow it without a gap.
type chain struct {
	end     uint64 // the store has accepted the segments up to this offset
	sending uint64 // the end of the last segment that was compressed, for which the backlog is not needed any more
	goal    uint64 // the segments must reach this offset even without a write
	marked  bool   // the store has accepted a segment of this term, which tells the history; it may be empty
	based   bool   // the store has accepted the snapshot
}

// reaches reports whether this term's segments have reached an offset.
func (c *chain) reaches(offset uint64) bool { return c.marked && c.end >= offset }

// newTerm begins a term. The engine lock is held.
func newTerm(u *Uploader) *term {
	stamps := u.Stream.Stamps()
	t := &term{Uploader: u, dir: u.directory(), history: u.Stream.History(), resets: stamps.Resets(), stirred: newSignal(), roused: newSignal()}
	t.ctx, t.cancel = context.WithCancel(u.Tasks.Context())
	if stamps.Uploaded() == 0 || stamps.Uploaded() < stamps.Earliest() {
		t.exposed = time.Now()
	}
	t.announced = repl.Everything // so that the replicas learn at once that this master backs up
	return t
}

func (t *term) run() {
	defer t.cancel()
	t.locked(t.announce)
	if !t.retry(&t.segments.err, quickRetry, t.attach, nil) {
		return
	}
	var snapshots sync.WaitGroup
	snapshots.Go(t.takeSnapshots)
	t.uploadSegments()
	snapshots.Wait()
}

// attach asks the store where the backup of this stream ends.
func (t *term) attach() error {
	catalog, err := t.list()
	if err != nil {
		return err
	}
	var offset uint64
	t.locked(func() {
		if offset = t.limit; !t.ended {
			offset = t.Stream.Published()
		}
	})
	found, ok := catalog.Continuation(t.history, offset)
	empty := len(catalog.Ranges()) == 0
	t.locked(func() { t.continueAt(found, ok, empty) })
	return nil
}

// continueAt continues the backup, or decides that it needs a snapshot (rule 4).
func (t *term) continueAt(c archive.Continuation, found, empty bool) {
	t.attached = true
	switch stamps := t.Stream.Stamps(); {
	case t.isVoid():
	case !found && empty:
		t.dropChain()
	case !found:
		t.countGap("the store has no snapshot on which this master's data builds")
	case c.End < stamps.Earliest():
		t.countGap("the data was replaced, or changed by a master that made no backup")
	case !t.Stream.Reaches(c.End):
		t.countGap("the backlog of this node begins after the end of the backup")
	default:
		t.chain, t.exposed = &chain{end: c.End, goal: t.confirmed(), based: true}, time.Time{}
		t.snapshots.inherit(c.Snapshot)
		t.retain(c.End)
		t.Log.Info("Continuing the backup", "url", t.stats.URL, "offset", c.End)
	}
}

// confirmed returns the offset up to which the term may upload (rule 1).
func (t *term) confirmed() uint64 {
	if !t.ended {
		t.limit = max(t.limit, t.Confirmed())
	}
	return t.limit
}

// isVoid reports whether the node's stream was replaced, so that the term's offsets mean nothing.
func (t *term) isVoid() bool { return t.resets != t.Stream.Stamps().Resets() }

// hurries reports whether writes must not wait for backup-interval, because no more will follow.
func (t *term) hurries() bool { return t.ended || t.Role.Draining || t.Stopped }

// hurry starts the last upload, and abandons a snapshot that is being written: it would delay the final save, or
// the full resync of a replica.
func (t *term) hurry() {
	t.snapshots.abandon()
	t.stirred.send()
	t.roused.send()
}

// end fixes what the term may still upload.
func (t *term) end() {
	if !t.isVoid() {
		t.confirmed()
	}
	t.ended = true
	t.hurry()
	deadline := time.AfterFunc(remainderTime, t.cancel)
	context.AfterFunc(t.ctx, func() { deadline.Stop() })
}

// retain makes every node keep the stream from the given offset on, or none of it for 0 (rule 3).
func (t *term) retain(from uint64) {
	if !t.ended {
		t.Stream.Stamps().SetUploaded(from)
		t.announce()
	}
}

// announce tells the replicas what to retain, since no write may follow.
func (t *term) announce() {
	stamps := t.Stream.Stamps()
	if t.ended || !t.mayAppend() || t.announced == stamps.Uploaded() {
		return
	}
	t.announced = stamps.Uploaded()
	t.Unit.Record(func() bool { stamps.Announce(); return true })
	t.Publish()
}

// checkChain counts a gap if the backlog has lost what the chain needs next.
func (t *term) checkChain() {
	switch c := t.chain; {
	case c == nil:
	case t.isVoid():
		t.chain = nil
	case t.Stream.Reaches(max(c.end, c.sending)):
	case c.based:
		t.countGap("the store did not accept writes before the backlog had to release them; repl-backlog-max-size and free memory limit it")
	default:
		t.dropChain()
	}
}

func (t *term) countGap(why string) {
	if !t.ended {
		t.stats.Gaps++
		t.stats.LastGap = time.Now()
		t.Log.Warn("The backup has a gap, and begins again with a snapshot: "+why, "url", t.stats.URL)
	}
	t.dropChain()
}

// dropChain releases the stream, and asks for a snapshot.
func (t *term) dropChain() {
	if t.exposed = t.oldest(); t.exposed.IsZero() {
		t.exposed = time.Now()
	}
	t.chain = nil
	t.retain(0)
	t.roused.send()
}

// stored returns the offset up to which the stream can be restored, or 0.
func (t *term) stored() uint64 {
	switch {
	case !t.exposed.IsZero():
		return 0
	case t.chain == nil: // the store has not answered yet, so the previous master's word must do
		return t.Stream.Stamps().Uploaded()
	}
	return t.chain.end
}

// oldest returns the time of the oldest write that cannot be restored, or zero.
func (t *term) oldest() time.Time {
	if !t.exposed.IsZero() {
		return t.exposed
	}
	_, seen, _ := t.Stream.Stamps().NextWrite(t.stored())
	return seen
}

// finish waits for the uploads that a stopping node owes.
func (t *term) finish(ctx context.Context) {
	var writes, mark bool
	for began := time.Now(); t.ctx.Err() == nil; {
		t.locked(func() {
			t.finishing = true
			t.roused.send()
			writes, mark = t.owes()
		})
		if !writes && (!mark || time.Since(began) > markTime) {
			return
		}
		if engine.Sleep(ctx, confirmPoll) != nil {
			break
		}
	}
	if writes && ctx.Err() != nil {
		t.Log.Warn("Shutting down before the backup's store has accepted the last writes", "url", t.stats.URL)
	}
}

// owes reports whether the store lacks confirmed writes, and whether it lacks a segment of this term. Without
// that segment, a node that restarts from a snapshot cannot tell how its history relates to the backup's.
func (t *term) owes() (writes, mark bool) {
	if t.isVoid() {
		return false, false
	}
	stored := t.stored()
	if stored == 0 && !t.mayBegin(t.confirmed()) {
		return false, false
	}
	writes = min(t.Stream.Stamps().WriteEnd(), t.confirmed()) > stored
	return writes, stored > 0 && (!t.attached || t.chain != nil && !t.chain.marked)
}

// mayBegin reports whether a snapshot that begins the chain can be uploaded without further acknowledgements.
func (t *term) mayBegin(limit uint64) bool {
	if t.chain != nil {
		return limit >= t.chain.end
	}
	return limit >= t.Stream.Offset() && limit >= t.Stream.Stamps().Earliest()
}

// err returns why the backup makes no progress, or nil.
func (t *term) err() error { return errors.Join(t.segments.err, t.snapshots.err) }

func (t *term) describe(b *info.Backup) {
	b.Oldest, b.LastSnapshot, b.Err, b.PruneErr = t.oldest(), t.snapshots.label, t.err(), t.snapshots.pruneErr
	switch {
	case b.Err != nil:
		b.State = info.BackupFailing
	case t.chain == nil || !t.chain.based:
		b.State = info.BackupStarting
	default:
		b.State = info.BackupOK
	}
}
