package persist

import (
	"fmt"
	"sync/atomic"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
)

// Before a node discards writes that its new master does not have, it saves them to dir/lost-<epoch>.aof. The master
// reports the stream offset at which each epoch began, which shows where the two replication streams diverge
// (repl.History.Fork). A running node takes the writes after that point from its backlog, and then does a full resync.
// After a restart the node takes them from the append-only file (backend/rewind.go).

// Discarded saves and counts the writes that the node rolls back because its new master lacks them.
type Discarded struct {
	*engine.State
	Disk   *Disk
	AOF    *AOF
	Report func(protocol.Loss) // tells the sentinels; called with the engine lock held

	writes   atomic.Int64 // number of discarded commands and transactions that had changed data
	answered atomic.Int64 // number of discarded writes that had been acknowledged to clients
	file     atomic.Pointer[string]

	replied protocol.Position // position up to which replies had been sent when the node was last a master; guarded by the engine lock
}

// Info returns the counters for INFO replication.
func (d *Discarded) Info() info.Discarded {
	f := info.Discarded{Writes: d.writes.Load(), Answered: d.answered.Load()}
	if name := d.file.Load(); name != nil {
		f.File = *name
	}
	return f
}

// SetAnswered is called when this node stops being the master. It records the stream offset up to
// which writes were acknowledged to clients. The engine lock is held.
func (d *Discarded) SetAnswered(offset uint64) {
	d.replied = protocol.Position{Epoch: d.Stream.History().DataEpoch(), Offset: offset}
}

// DescribeTail describes the end of this node's replication stream that the new master m lacks, and
// that this node must therefore discard. It returns nil if m has everything, or if the data never
// belonged to a group managed by sentinels. The engine lock is held.
func (d *Discarded) DescribeTail(m repl.Master) *aof.DiscardedRange {
	h, end := d.Stream.History(), d.Stream.Offset()
	about := &aof.DiscardedRange{ID: h.ID, Epoch: h.DataEpoch(), To: end, MasterEpoch: m.Epoch,
		Master: fmt.Sprintf("the master at %s, of epoch %d,", m.Addr, m.Epoch)}
	about.Acknowledged, about.LastAnswered = d.acknowledgedUpTo()
	about.Answered = about.Acknowledged
	if told := d.Stream.CommitInfo(); d.AOF.JustLoaded() && told.Needed() { // otherwise the files lack the group's holders
		// A restarted node does not know which replies were sent. The counter assumes one for each write that needed no
		// confirmation, but that is no evidence of a loss.
		about.Answered = max(about.Answered, told.Answerable())
	}
	known := false
	if m.History != nil {
		about.From, known = h.Fork(end, m.History)
	}
	switch {
	case !known && h.DataEpoch() == 0, known && about.From >= end:
		return nil
	case !known:
		about.From = h.Epochs[len(h.Epochs)-1].Start
		about.Missing = "the master's history does not reach back to the point of divergence, so some of these writes may have survived and earlier ones may be lost"
		about.Unsure = m.History == nil || about.Epoch < m.History.Epochs[0].Epoch || d.Stream.Stamps().WriteEnd() <= about.From
		if about.Unsure {
			about.Answered = 0 // the master usually has them, so they do not count as lost
		}
	}
	return about
}

// acknowledgedUpTo returns Acknowledged and LastAnswered of aof.DiscardedRange. The caller holds the engine lock.
func (d *Discarded) acknowledgedUpTo() (offset, lastWrite uint64) {
	h := d.Stream.History()
	if d.replied.Epoch == h.DataEpoch() { // a later master may have put other writes at these offsets
		lastWrite = d.replied.Offset
	}
	offset = max(lastWrite, d.Stream.Acknowledged())
	if end := d.Stream.Stamps().WriteEnd(); end <= offset && end > h.Epochs[0].Start { // a snapshot does not show its last write
		lastWrite = end
	}
	return offset, lastWrite
}

// Abandon is called instead of Commit if the node follows m without a file of discarded writes.
func (d *Discarded) Abandon(m repl.Master) {
	d.Mu.Lock()
	about := d.DescribeTail(m)
	d.Mu.Unlock()
	if about != nil {
		d.searchBacklog(about)
		d.report(about, "")
	}
}

// searchBacklog looks for the last acknowledged write, if unacknowledged ones follow it.
func (d *Discarded) searchBacklog(about *aof.DiscardedRange) {
	var tail *repl.Tail
	d.Mu.Lock()
	if d.Stream.Stamps().WriteEnd() > about.Acknowledged {
		tail = d.Stream.Tail(about.LastAnswered)
	}
	d.Mu.Unlock()
	if tail == nil {
		return
	}
	defer tail.Close()
	at := tail.From
	_ = aof.Units(tail, tail.DB, func(u *aof.Unit) error { // what precedes an error still counts
		at += u.Size()
		about.Note(u, at)
		return nil
	})
}

// report tells the sentinels if the master lacks an acknowledged write, or if only they can tell.
func (d *Discarded) report(about *aof.DiscardedRange, file string) {
	loss := protocol.Loss{ReplID: about.ID, Epoch: about.Epoch, Master: about.MasterEpoch, File: file}
	if about.Unsure {
		loss.Unless = about.LastAnswered
	}
	if about.Epoch > 0 && (loss.Unless > 0 || about.LastAnswered > about.From) {
		d.Mu.Lock()
		defer d.Mu.Unlock()
		d.Report(loss)
	}
}

// FromBacklog copies the writes that master m lacks from the replication backlog to a new file, which
// the caller passes to Commit. It returns nil if m lacks nothing. Nothing may be appended to the
// stream during the call.
func (d *Discarded) FromBacklog(m repl.Master) (*aof.DiscardedFile, error) {
	d.Mu.Lock()
	about := d.DescribeTail(m)
	if about == nil {
		d.Mu.Unlock()
		return nil, nil
	}
	tail := d.Stream.Tail(about.From)
	d.Mu.Unlock()
	if tail == nil {
		about.Missing = "the backlog holds none of them; a larger repl-backlog-size keeps more recent writes"
		return d.NewFile(about, about.To), nil
	}
	defer tail.Close()
	if tail.From > about.From && about.Missing == "" {
		about.Missing = fmt.Sprintf("the backlog holds them from position %d on, %d bytes too late; repl-backlog-size decides how much it holds",
			tail.From, tail.From-about.From)
	}
	lost := d.NewFile(about, max(tail.From, about.From))
	var err error
	if lost.FromDB, err = UnitsAfter(tail, about.From, lost.Unit); err != nil {
		lost.Drop()
		return nil, fmt.Errorf("cannot save the writes that the master lacks: %w", err)
	}
	return lost, nil
}

// UnitsAfter calls each with the units of tail that end after the given offset. It returns the database that is
// selected there.
func UnitsAfter(tail *repl.Tail, offset uint64, each func(*aof.Unit) error) (db int, err error) {
	at, db := tail.From, tail.DB
	err = aof.Units(tail, tail.DB, func(u *aof.Unit) error {
		if at += u.Size(); at <= offset {
			db = u.DB
			return nil
		}
		return each(u)
	})
	return db, err
}

// NewFile returns a file for discarded writes. The second argument is the stream offset of the first
// write that it will hold.
func (d *Discarded) NewFile(about *aof.DiscardedRange, at uint64) *aof.DiscardedFile {
	return aof.NewDiscardedFile(d.Disk.FS, d.Config().Dir, *about, at)
}

// Commit syncs a file of discarded writes to disk, adds them to the counters, reports acknowledged ones and logs a summary.
func (d *Discarded) Commit(lost *aof.DiscardedFile) error {
	name, err := lost.Commit()
	if err != nil {
		return err
	}
	d.writes.Add(int64(lost.Writes))
	d.answered.Add(int64(lost.Acked))
	if lost.Unsure { // the file covers only the last epoch
		d.searchBacklog(&lost.DiscardedRange)
	}
	d.report(&lost.DiscardedRange, name)
	switch {
	case name == "":
		d.Log.Info("The discarded end of the replication stream contains no writes of clients: this node was ahead of its new master by the given replication offsets, but no data is lost", "from", lost.From, "to", lost.To)
		return nil
	case lost.Missing != "":
		d.Log.Error("Discarded writes that the master lacks, and NOT ALL of them could be saved: "+lost.Missing,
			"file", name, "kept", lost.Writes, "epoch", lost.Epoch, "from", lost.From, "to", lost.To)
	default:
		d.Log.Warn("Discarded writes that the master lacks and saved them to a file; review the file to decide whether to apply them again",
			"file", name, "writes", lost.Writes, "answered", lost.Acked, "epoch", lost.Epoch, "from", lost.From, "to", lost.To)
	}
	d.file.Store(&name)
	return nil
}
