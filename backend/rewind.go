package backend

import (
	"context"
	"errors"
	"fmt"

	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/persist"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/store"
)

// Rewind undoes the end of this node's replication stream if the new master lacks that part, so that a
// partial resync becomes possible. If that part changed no data, it is undone in memory
// (rewindRecords); otherwise the append-only file is truncated (rewindLog). If neither is possible, a
// full resync follows, which also saves the discarded writes.
func (f *follower) Rewind(ctx context.Context, m repl.Master) error {
	n := (*Node)(f)
	if f.awaitsSeal() {
		return errSealDue
	}
	if n.lastCopy.unrelatedTo(m) {
		return nil // equal epoch numbers would suggest a common past
	}
	if stepped, err := n.rewindRecords(m); stepped || err != nil {
		return err
	}
	return n.rewindLog(ctx, m)
}

// rewindRecords discards the end of this node's replication stream that the new master lacks, if that
// part holds only metadata, pings and messages. This avoids a full resync in a common case: an old
// master keeps writing metadata while a failover disconnects its replicas. Discarding never increases
// the offset that counts as acknowledged by replicas. rewindRecords does nothing if the node has just
// loaded its append-only file.
func (n *Node) rewindRecords(m repl.Master) (stepped bool, err error) {
	n.Mu.Lock()
	st, running := &n.Role, !n.aof.JustLoaded()
	about := n.discarded.DescribeTail(m)
	n.Mu.Unlock()
	if !st.Managed || !running || m.History == nil || m.History.DataEpoch() < st.ActedEpoch || about == nil || about.Missing != "" {
		return false, nil
	}
	lost, err := n.discarded.FromBacklog(m)
	if err != nil || lost == nil {
		return false, err
	}
	defer lost.Drop()
	if lost.Changes || lost.Missing != "" {
		return false, nil
	}
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if n.setup.LastOffset() > about.From { // scripts, users or settings changed in the part of the stream that the master lacks; only a full resync can undo that
		return false, nil
	}
	h := n.Stream.History().Back(m.History.ID, about.From)
	if h == nil {
		return false, nil
	}
	told := fmt.Sprintf("%d:barrier", min(about.From, n.Stream.CommitInfo().Confirmed()))
	if lost.Messages { // their replies are void, and the master may not name the sender of its next write
		n.links.replies.Omit(n.Stream.Position())
	}
	n.Stream.Rewind(h, about.From, max(lost.FromDB, 0))
	n.Stream.RestoreCommitInfo(told, false)
	n.gate.hideLoadedData()
	n.Log.Info("Rewinding the replication stream to match the master; no data is affected",
		"to", about.From, "from", about.To, "master", m.Addr)
	return true, nil
}

// rewindLog truncates the append-only file where it diverges from the master's stream, provided that
// the node has just started from that file. It saves the removed writes to a separate file and reloads
// the data up to the truncation point. Commands get -LOADING meanwhile.
func (n *Node) rewindLog(ctx context.Context, m repl.Master) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s := n.beginRewind(m, cancel)
	if s == nil {
		return nil
	}
	n.Log.Warn("Truncating the append-only file: the master lacks its last writes", "at", s.about.From, "end", s.about.To, "master", m.Addr)
	err := s.run(ctx)
	s.end()
	switch {
	case s.broken:
		n.life.fail(err)
		return err
	case ctx.Err() != nil:
		return errors.New("truncation of the append-only file was canceled")
	case err != nil:
		n.Log.Warn("Cannot truncate the append-only file; leaving it unchanged and requesting a full resync", "err", err)
	}
	return nil
}

// rewind is a truncation of the append-only file in progress. As an aof.Sink, it replays the commands
// before the truncation point and saves those after it.
type rewind struct {
	logSink
	m       repl.Master
	about   *aof.DiscardedRange
	before  *store.Store // the data as it was before the append-only file was truncated; nil once freed, which happens early if two copies do not fit in memory
	history *repl.History
	db      int
	told    string
	stamps  string
	codes   []string // source code of the function libraries before the truncation
	setup   string
	lost    *aof.DiscardedFile
	reached bool
	file    string // file with the last command to keep; offset is where that command ends
	offset  int64
	omitted uint64 // bytes of omitted messages between offset and the truncation point
	broken  bool   // the append-only files may no longer match the data in memory, so the node must exit
}

// beginRewind begins truncating the append-only file. It returns nil if there is nothing to remove, or
// if truncation is impossible: the append-only files must contain all the data, and nothing else may
// write them meanwhile.
func (n *Node) beginRewind(m repl.Master, cancel context.CancelFunc) *rewind {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	a, st := &n.aof, &n.Role
	switch {
	case !st.Managed, m.History == nil, m.History.DataEpoch() < st.ActedEpoch:
		return nil
	case !a.Complete() || a.Err() != nil || !a.JustLoaded():
		return nil
	case !n.Fitness.Fit(): // a full resync follows anyway, and persist.Unapplied may have linked the files
		return nil
	case n.saves.Busy() || a.Rewriting() || n.Stopped || n.Loading.Load():
		return nil
	}
	about := n.discarded.DescribeTail(m)
	if about == nil || about.Missing != "" {
		return nil
	}
	n.saves.Reserve() // blocks both snapshots and rewrites of the append-only file
	n.upstream.cancelRewind = cancel
	n.Loading.Store(true)
	n.refreshFlags()
	return &rewind{logSink: logSink{n: n, resume: true}, m: m, about: about, lost: n.discarded.NewFile(about, about.From),
		history: n.Stream.History(), db: n.Stream.ResumePoint().DB, told: n.Stream.Here().CommitInfo, codes: n.scripts.Codes(), setup: n.setup.EncodeAll(), stamps: n.Stream.Here().Backup}
}

// end leaves the loading state, so that commands run again.
func (s *rewind) end() {
	n := s.n
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.saves.Release()
	n.upstream.cancelRewind = nil
	n.Loading.Store(s.broken) // after a fatal error, stay in the loading state so that the exit does not save partial data
	n.refreshFlags()
}

// cancelRewind cancels a running truncation of the append-only file. The sentinels are choosing a new
// master for the given epoch, and the writes at the end of the file may be needed after all.
func (n *Node) cancelRewind(epoch uint64) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if n.upstream.cancelRewind != nil {
		n.upstream.sealDue = epoch
		n.upstream.cancelRewind()
	}
}

var errSealDue = errors.New("the group is choosing another master; replication waits for that failover")

// awaitsSeal reports whether a sentinel's SEAL request (the first step of a failover) canceled a
// truncation of the append-only file and has not been retried yet. No new truncation may begin until
// then: a truncation reloads the data, and SEAL would fail again while the node is loading.
func (f *follower) awaitsSeal() bool {
	f.Mu.Lock()
	defer f.Mu.Unlock()
	return f.Role.Epoch < f.upstream.sealDue
}

// run replays the append-only files, saves the writes after the truncation point to a separate file,
// and then truncates. No append-only file is changed before the saved writes are durable.
func (s *rewind) run(ctx context.Context) error {
	n := s.n
	defer s.lost.Drop()
	fresh, err := n.newStore()
	if err != nil {
		return err
	}
	if err := s.closeLog(); err != nil {
		fresh.Close()
		return err
	}
	n.Mu.Lock()
	s.before = n.replaceStore(fresh)
	_ = n.replaceFunctions(nil) // cannot fail with an empty list
	n.setup.Forget()
	n.Mu.Unlock()
	if !n.memory.FitsCopy(s.before.UsedMemory()) {
		s.freeBefore() // if the truncation fails, the old data can be reloaded from the files
	}
	err = n.readLog(ctx, s)
	if err == nil && !s.pastCut() {
		err = fmt.Errorf("no command in the append-only files ends at offset %d of the replication stream, where this node diverges from the master", s.about.From)
	}
	if err == nil {
		err = n.discarded.Commit(s.lost)
	}
	if err != nil {
		s.restore()
		return err
	}
	s.freeBefore()
	return s.cut()
}

func (s *rewind) freeBefore() {
	if s.before != nil {
		s.before.Close()
		s.before = nil
	}
}

// closeLog stops writing the append-only files, which already contain all the data. If the disk hangs, the node must
// exit: the pending sync may yet fail, and a second writer would then append after a hole.
func (s *rewind) closeLog() error {
	n := s.n
	if err := n.aof.Suspend(); err != nil {
		s.broken = errors.Is(err, persist.ErrStillOpen) || n.aof.Continue(nil) != nil
		return err
	}
	return nil
}

// cut truncates the append-only files after the last replayed command, adopts the master's replication
// ID, and resumes writing the files.
func (s *rewind) cut() error {
	n := s.n
	err := n.aof.Dir().CutAt(s.file, s.offset)
	if err == nil {
		var head []byte
		if s.omitted > 0 {
			head = aof.AppendOmitted(nil, s.omitted)
		}
		n.Mu.Lock()
		n.Stream.Continue(s.m.History.ID)
		n.gate.hideLoadedData()
		n.aof.MarkLoaded(s.drift() - s.omitted) // the writer adds the omission in head
		n.Mu.Unlock()
		err = n.aof.Continue(aof.AppendPlace(head, n.aof.Place()))
	}
	s.broken = err != nil
	return err
}

// restore brings back the original data after a failed truncation, and resumes writing the append-only
// files.
func (s *rewind) restore() {
	undo := s.putBack
	if s.before == nil {
		undo = s.loadAgain
	}
	err := undo()
	if err == nil {
		err = s.n.aof.Continue(nil)
	}
	if err != nil {
		s.n.Log.Error(err.Error())
		s.broken = true
	}
}

// loadAgain discards the partly loaded data and reloads the complete append-only files.
func (s *rewind) loadAgain() error {
	n := s.n
	empty, err := n.newStore()
	if err != nil {
		return err
	}
	n.Mu.Lock()
	partial := n.replaceStore(empty)
	_ = n.replaceFunctions(nil) // cannot fail with an empty list
	n.setup.Forget()
	n.Mu.Unlock()
	partial.Close()
	_, err = n.loadLog()
	return err
}

// putBack reinstates the store, functions and replication state that were set aside when the
// truncation began.
func (s *rewind) putBack() error {
	n := s.n
	n.Mu.Lock()
	fresh := n.replaceStore(s.before)
	err := n.replaceFunctions(s.codes)
	n.Stream.Reset(s.history, s.about.To, s.db)
	n.Stream.RestoreCommitInfo(s.told, false)
	n.Stream.Stamps().Restore(s.stamps)
	n.setup.Adopt(s.setup)
	n.Mu.Unlock()
	fresh.Close()
	return err
}

// Unit replays a command or transaction that precedes the truncation point. Later commands are saved
// to the file of discarded writes instead.
func (s *rewind) Unit(u *aof.Unit) error {
	switch {
	case !s.pastCut() && len(u.Raw) == 0 && s.placed && s.spansCut(u):
		s.file, s.offset, s.omitted = u.File, u.Start, s.about.From-s.n.Stream.Offset()
		before, after := *u, *u
		before.Omitted, after.Omitted = s.omitted, u.Omitted-s.omitted
		return errors.Join(s.logSink.Unit(&before), s.lost.Unit(&after))
	case !s.pastCut():
		s.file, s.offset = u.File, u.End
		return s.logSink.Unit(u)
	case s.file == "" && u.File == s.n.aof.Dir().Manifest().Base.Name:
		return errors.New("cannot roll back the writes that the new master lacks: an AOF rewrite has already merged them into the base file")
	}
	return s.lost.Unit(u)
}

// spansCut reports whether the truncation point lies inside the next unit.
func (s *rewind) spansCut(u *aof.Unit) bool {
	at := s.n.Stream.Offset()
	return at < s.about.From && s.about.From < at+u.Size()
}

// Place applies an annotation of the append-only file that records a replication ID and offset, unless
// it lies in the part of the file that is being removed.
func (s *rewind) Place(p aof.Place) error {
	endsHeader := !s.reached && s.inHeader() && p.Offset <= s.header.Offset // its SELECT may only seem to reach the cut
	if !endsHeader && s.pastCut() {
		return nil
	}
	return s.logSink.Place(p)
}

// pastCut reports whether the replay has reached the truncation point.
func (s *rewind) pastCut() bool {
	s.reached = s.reached || s.placed && s.n.Stream.Offset() == s.about.From
	return s.reached
}
