package backup

import (
	"context"
	"fmt"

	"holdfast/backend/internal/archive"
	"holdfast/backend/internal/backup/objectstore"
	"holdfast/backend/internal/encryption"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/format/snapshot"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
)

// Deps is what an Uploader needs from its node. Describe and Confirmed are called with the engine lock held.
type Deps struct {
	*engine.State
	Snapshots *snapshot.Snapshotter

	Describe   func(repl.Cut) rdb.Info      // returns the header of a snapshot taken now
	Confirmed  func() uint64                // returns the offset up to which no failover can undo a master's stream
	FreeMemory func() int64                 // returns how many more bytes the process may use
	Allow      func(directive string) error // is features.Gate.AllowDirective
}

// Uploader makes the backup of one node. Without backup-url its methods do nothing. The engine lock guards its
// state and that of its terms.
type Uploader struct {
	Deps

	store   objectstore.Store // nil without backup-url
	keys    encryption.Recipients
	changed engine.Signal // a term may have to begin
	term    *term         // the current term, or the last one; nil before the first
	stats   info.Backup
	check   storeCheck
	origin  origin
}

// Open prepares the store without contacting it, and makes the stream record the times of writes. steady is
// described at repl.Stamps.Enable.
func (u *Uploader) Open(steady *int64) (err error) {
	cfg := u.Config()
	if u.keys, err = encryption.ParseRecipients(cfg.BackupRecipients); err != nil || cfg.BackupURL == "" {
		return err
	}
	if u.store, err = objectstore.Open(cfg.BackupURL, cfg.BackupCredentials); err != nil {
		return fmt.Errorf("backup-url: %w", err)
	}
	if err := u.origin.load(cfg.Dir); err != nil { // a full disk must not keep the node from its group
		u.Log.Warn("Cannot record that dir is a copy; after a restart, the backup will not know it", "err", err)
	}
	u.changed, u.stats.URL, u.stats.Recipients = engine.NewSignal(), cfg.BackupURL, u.keys.Text
	u.Stream.Stamps().Enable(steady, func() {
		if u.term != nil {
			u.term.wakeSegments.Send()
		}
	})
	return nil
}

// Run begins a term whenever the node serves as a master, and lets full resyncs overtake its snapshots, until
// the node stops. The node calls it once it has loaded its data.
func (u *Uploader) Run() {
	if u.store != nil {
		u.Tasks.Go(func() { u.check.run(u.Tasks.Context(), u) })
	}
	for ctx := u.Tasks.Context(); u.store != nil && ctx.Err() == nil; u.changed.Wait(ctx, idlePoll) {
		u.locked(func() {
			if u.beginIfDue(); u.hasTerm() && u.Snapshots.ForReplicas() {
				u.term.snapshots.yield()
			}
		})
	}
}

func (u *Uploader) beginIfDue() {
	adopted := u.Role.Managed && u.Role.ActedEpoch == 0 // sentinels have just taken the node over, and will end its role
	if u.Role.Kind == role.Master && u.Role.Serving && !adopted && !u.Loading.Load() && !u.hasTerm() && !u.Tasks.Canceled() {
		u.NoteMaster(true)
		u.term = newTerm(u)
		u.term.ctx, u.term.cancel = context.WithCancel(u.Tasks.Context())
		u.Tasks.Go(u.term.run)
	}
}

// hasTerm reports whether a term is current.
func (u *Uploader) hasTerm() bool { return u.term != nil && !u.term.ended }

// directory returns where the node's objects belong, if it is a master.
func (u *Uploader) directory() archive.Term {
	h, group := u.Stream.History(), u.Role.GroupID()
	if group == "" {
		group = u.Store.ScanOrder().Lineage()
	}
	return archive.Term{Group: group, Epoch: h.DataEpoch(), ID: h.ID}
}

// FollowRole is called when the node's role or replication ID has changed, while its acknowledgements still
// count, and when the node stops executing commands. It never waits. The engine lock is held.
func (u *Uploader) FollowRole() {
	if u.store == nil {
		return
	}
	u.changed.Send()
	switch t := u.term; {
	case !u.hasTerm():
	case u.Role.Kind != role.Master || t.dir != u.directory() || t.streamReplaced():
		t.end()
	case t.isLeaving():
		t.prepareToLeave()
	}
}

// NoteUnrecorded is called when the data changes without the stream. The engine lock is held.
func (u *Uploader) NoteUnrecorded() {
	u.Stream.Stamps().NoteUnrecorded()
	if u.hasTerm() {
		u.term.end()
	}
	u.changed.Send()
}

// NoteFlush is called while FLUSHALL or FLUSHDB runs. The engine lock is held.
func (u *Uploader) NoteFlush() {
	u.Stream.Stamps().NoteFlush()
	if u.hasTerm() {
		u.term.wakeSegments.Send()
	}
}

// UploadNow uploads the writes so far as soon as they are confirmed, and never waits. A node that loads a snapshot lacks
// the stream before it, so as the next master it can continue only a backup that has those writes. The engine lock is held.
func (u *Uploader) UploadNow() {
	if u.hasTerm() {
		u.term.segments.urgent = u.Stream.Stamps().WriteEnd()
		u.term.wakeSegments.Send()
	}
}

// Info returns the backup's fields of INFO. The engine lock is held.
func (u *Uploader) Info() info.Backup {
	b, cfg := u.stats, u.Config()
	b.Interval, b.SnapshotInterval, b.CheckErr = cfg.BackupInterval, cfg.BackupSnapshotInterval, u.check.result()
	switch {
	case u.hasTerm():
		u.term.describe(&b)
	case u.Role.Kind != role.Master:
		b.State = info.BackupStandby
	case u.store == nil || u.Loading.Load(): // a half-loaded stream would show stored writes as missing
		b.State = info.BackupStarting
	default: // clients may write before Run begins the term
		newTerm(u).describe(&b)
	}
	return b
}

// locked calls f with the engine lock held. f uses the stream but not the data, so a slow script need not end first.
func (u *Uploader) locked(f func()) {
	u.Mu.LockDuringScript()
	defer u.Mu.Unlock()
	f()
}

// mayAppend reports whether the stream may grow. It may not during a switchover, or after the final save has begun.
func (u *Uploader) mayAppend() bool { return u.Unit.Leads && !u.Stopped }
