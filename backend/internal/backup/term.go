package backup

import (
	"cmp"
	"context"
	"errors"
	"strings"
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
	slowListing   = 15 * time.Second      // how long a new term waits for the store before it says so
	remainderTime = 30 * time.Second      // how long uploads may continue after their term has ended
	levelTime     = 5 * time.Second       // how long the sentinels may take to allow encryption before the backup is failing
)

// term is the work for one period in which the node is a master, with one replication ID.
type term struct {
	*Uploader
	dir     archive.Term
	began   time.Time
	history *repl.History
	resets  uint64 // repl.Stamps.Resets at the beginning

	ctx           context.Context
	cancel        context.CancelFunc
	wakeSegments  engine.Signal
	wakeSnapshots engine.Signal
	survey        survey

	// The engine lock guards the fields below.
	ended       bool
	attached    bool      // the term has found where the backup ends
	finishing   bool      // the node has saved its data, and waits for the backup
	limit       uint64    // the highest offset that may be uploaded
	announced   uint64    // the offset that announce last told the replicas
	chain       *chain    // nil while only a snapshot can continue the backup
	unprotected time.Time // since when the node's data cannot be restored; zero if it can, apart from the latest writes

	segments  segmentState
	snapshots snapshotState
	branch    branchWatch
	pruner    pruner
	cleartext cleartextWatch
}

// newTerm returns the term that would begin now, and changes nothing. The engine lock is held.
func newTerm(u *Uploader) *term {
	stamps := u.Stream.Stamps()
	t := &term{Uploader: u, dir: u.directory(), began: time.Now(), history: u.Stream.History(), resets: stamps.Resets(), wakeSegments: engine.NewSignal(), wakeSnapshots: engine.NewSignal()}
	if stamps.Uploaded() == 0 || stamps.Uploaded() < stamps.Earliest() || u.term != nil && u.term.dir.Group != t.dir.Group {
		t.unprotected = time.Now()
	}
	t.segments.writer = archive.SegmentWriter{Recipients: u.keys, Began: t.began.Unix(), Seen: u.origin.seen}
	t.segments.urgent = stamps.WriteEnd()
	t.announced = repl.Everything // so that the replicas learn at once that this master backs up
	return t
}

func (t *term) run() {
	defer t.cancel()
	t.locked(t.announce)
	if !t.retry(&t.segments.err, firstRetry, t.awaitLevel, nil) || !t.retry(&t.segments.err, quickRetry, t.attach, nil) {
		return
	}
	t.Tasks.Go(func() { t.cleartext.run(t) })
	var snapshots sync.WaitGroup
	snapshots.Go(t.takeSnapshots)
	t.uploadSegments()
	snapshots.Wait()
}

// awaitLevel returns an error unless every component can continue an encrypted backup. It does nothing without keys.
func (t *term) awaitLevel() error {
	if t.keys.Text == "" {
		return nil
	}
	for began := time.Now(); ; {
		err := t.Allow("backup-recipients")
		if err == nil || time.Since(began) > levelTime || engine.Sleep(t.ctx, confirmPoll) != nil {
			return err
		}
	}
}

// confirmed returns the offset up to which the term may upload (rule 1).
func (t *term) confirmed() uint64 {
	if !t.ended {
		t.limit = max(t.limit, t.Confirmed())
	}
	return t.limit
}

// streamReplaced reports whether the node's stream was replaced, so that the term's offsets mean nothing.
func (t *term) streamReplaced() bool { return t.resets != t.Stream.Stamps().Resets() }

// isLeaving reports whether writes must not wait for backup-interval, because no more will follow.
func (t *term) isLeaving() bool { return t.ended || t.Role.Draining || t.Stopped }

// prepareToLeave starts the last upload, and abandons a snapshot that is being written: it would delay the final save, or
// the full resync of a replica.
func (t *term) prepareToLeave() {
	t.snapshots.abandon()
	t.wakeSegments.Send()
	t.wakeSnapshots.Send()
}

// end fixes what the term may still upload.
func (t *term) end() {
	if !t.streamReplaced() {
		t.confirmed()
	}
	t.ended = true
	t.prepareToLeave()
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

// stored returns the offset up to which the stream can be restored, or 0.
func (t *term) stored() uint64 {
	switch {
	case !t.unprotected.IsZero():
		return 0
	case t.chain == nil: // the store has not answered yet, so the previous master's last record counts
		return t.Stream.Stamps().Uploaded()
	}
	return t.chain.end
}

// oldest returns the time of the oldest write that cannot be restored, or zero.
func (t *term) oldest() time.Time {
	if !t.unprotected.IsZero() {
		return t.unprotected
	}
	_, seen, _ := t.Stream.Stamps().NextWrite(t.stored())
	return seen
}

// err returns why the backup makes no progress, or nil.
func (t *term) err() error { return errors.Join(t.segments.err, t.snapshots.err) }

func (t *term) describe(b *info.Backup) {
	b.Oldest, b.LastSnapshot, b.Err = t.oldest(), t.snapshots.label, cmp.Or(t.err(), b.CheckErr)
	if t.Config().BackupRetention > 0 {
		b.PruneErr = t.pruner.err
	}
	if b.Err == nil && !t.attached && time.Since(t.began) > slowListing {
		b.Err = errors.New("the store has not answered the listing yet; check its load and the network")
	}
	if t.keys.Text == "" {
		b.EncryptedGroup, _, _ = strings.Cut(t.cleartext.object, "/")
	}
	b.FlushPending = t.stored() < t.Stream.Stamps().FlushEnd()
	b.BranchState, b.BranchNotice = t.branch.State, explain(t.branch.Branch, b.URL)
	switch {
	case b.BranchState == archive.Dismissed:
		b.State, b.Err = info.BackupFailing, b.BranchNotice
	case b.Err != nil:
		b.State = info.BackupFailing
	case t.chain == nil || !t.chain.hasSnapshot() || t.snapshots.newKeys:
		b.State = info.BackupStarting
	default:
		b.State = info.BackupOK
	}
}
