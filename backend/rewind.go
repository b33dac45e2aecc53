package backend

import (
	"context"
	"errors"
	"fmt"

	"holdfast/backend/internal/aof"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/store"
)

// Rewind undoes the end of this node's history, if the master does not have it, so that the node
// can continue from the master's stream. It does so in memory if no data has changed there
// (rewindRecords), else by cutting the append-only file (rewindLog). If neither is possible, a full resync
// follows, which also saves the discarded data.
func (f *follower) Rewind(ctx context.Context, m repl.Master) error {
	n := (*Node)(f)
	if f.awaitsSeal() {
		return errSealDue
	}
	if stepped, err := n.rewindRecords(m); stepped || err != nil {
		return err
	}
	return n.rewindLog(ctx, m)
}

// rewindRecords returns to the point where the histories diverge, if this node has only records and
// keepalives after it and was not just started from its files. That happens often: a master reports
// confirmations while its replicas are already being sealed. It must not cost a full resync. At
// that point only those offsets count as confirmed that did before.
func (n *Node) rewindRecords(m repl.Master) (stepped bool, err error) {
	n.mu.Lock()
	st, running := &n.role, n.aof.log == nil || n.aof.loaded != n.stream.Offset()
	about := n.describeTail(m)
	n.mu.Unlock()
	if !st.managed || !running || m.History == nil || m.History.DataEpoch() < st.actedEpoch || about == nil || about.Missing != "" {
		return false, nil
	}
	lost, err := n.tailFromBacklog(m)
	if err != nil || lost == nil {
		return false, err
	}
	defer lost.Drop()
	if lost.Writes > 0 || lost.Missing != "" {
		return false, nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.setup.last > about.From { // only a full resync brings back the setup of that point
		return false, nil
	}
	h := n.stream.History().Back(m.History.ID, about.From)
	if h == nil {
		return false, nil
	}
	told := fmt.Sprintf("%d:barrier", min(about.From, n.stream.CommitInfo().Confirmed()))
	n.stream.Reset(h, about.From, n.stream.ResumePoint().DB)
	n.stream.RestoreCommitInfo(told, false)
	n.hideLoadedData()
	n.log.Info("Going back over the end of the stream, which changes no data and which the master does not have",
		"to", about.From, "from", about.To, "master", m.Addr)
	return true, nil
}

// rewindLog cuts the append-only file where the histories diverge, if the node was just started from
// it. It saves the end of the file to the lost file and loads the data again up to the cut.
// Commands get -LOADING meanwhile.
func (n *Node) rewindLog(ctx context.Context, m repl.Master) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s := n.beginRewind(m, cancel)
	if s == nil {
		return nil
	}
	n.log.Warn("Cutting the append-only file: the master does not have its end", "at", s.about.From, "end", s.about.To, "master", m.Addr)
	err := s.run(ctx)
	s.end()
	switch {
	case s.broken:
		n.life.fail(err)
		return err
	case ctx.Err() != nil:
		return errors.New("the cut of the append-only file was called off")
	case err != nil:
		n.log.Warn("The append-only file could not be cut, and stays as it is: everything is asked for anew", "err", err)
	}
	return nil
}

// rewind is one cut in progress. As an aof.Sink it executes what stands in the files before the
// cut, and saves what comes after it.
type rewind struct {
	logSink
	m       repl.Master
	about   *aof.DiscardedRange
	before  *store.Store // the data before the cut; nil: it was freed, because two copies do not fit in memory
	history *repl.History
	db      int
	told    string
	codes   []string // functions
	setup   string
	lost    *aof.DiscardedFile
	reached bool
	file    string // file and end of the last unit before the cut
	offset  int64
	broken  bool // files and data may differ, so the node must end
}

// beginRewind begins a cut. It returns nil if there is nothing to cut, or if the cut is
// impossible: the files must have all data, and nothing else may write them meanwhile.
func (n *Node) beginRewind(m repl.Master, cancel context.CancelFunc) *rewind {
	n.mu.Lock()
	defer n.mu.Unlock()
	a, st := &n.aof, &n.role
	switch {
	case !st.managed, m.History == nil, m.History.DataEpoch() < st.actedEpoch:
		return nil
	case a.log == nil || a.log.Fresh() || a.failed != nil || a.loaded != n.stream.Offset():
		return nil
	case n.saves.busy || a.rewrite.cancel != nil || n.shutdown.stopped || n.loading.Load():
		return nil
	}
	about := n.describeTail(m)
	if about == nil || about.Missing != "" {
		return nil
	}
	n.saves.busy = true // prevents rewrites, too
	n.upstream.cancelRewind = cancel
	n.loading.Store(true)
	n.refreshFlags()
	return &rewind{logSink: logSink{n: n, resume: true}, m: m, about: about, lost: n.newLostFile(about, about.From),
		history: n.stream.History(), db: n.stream.ResumePoint().DB, told: n.stream.Here().CommitInfo, codes: n.scripts.Codes(), setup: n.wholeSetup()}
}

// end lets commands in again.
func (s *rewind) end() {
	n := s.n
	n.mu.Lock()
	defer n.mu.Unlock()
	n.saves.busy, n.upstream.cancelRewind = false, nil
	n.loading.Store(s.broken) // a node that ends must not save what it has loaded so far
	n.refreshFlags()
}

// cancelRewind cancels a cut, because the group looks for another master, which may need the end of the
// file.
func (n *Node) cancelRewind(epoch uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.upstream.cancelRewind != nil {
		n.upstream.sealDue = epoch
		n.upstream.cancelRewind()
	}
}

var errSealDue = errors.New("the group is choosing another master")

// awaitsSeal reports whether the SEAL that cancelled a cut has yet to be repeated. Another cut must not begin
// before, or every SEAL would find the node loading.
func (f *follower) awaitsSeal() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.role.Epoch < f.upstream.sealDue
}

// run reads the files, saves their end, and cuts them, in this order. No file is changed before the
// saved data is durable.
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
	n.mu.Lock()
	s.before = n.replaceStore(fresh)
	_ = n.replaceFunctions(nil) // no library can fail to load
	n.forgetSetup()
	n.mu.Unlock()
	if !n.headroom.bearsCopy(s.before.UsedMemory()) {
		s.freeBefore() // the files have all of it
	}
	err = n.readLog(ctx, s)
	if err == nil && !s.reached {
		err = fmt.Errorf("no unit in the files ends at position %d", s.about.From)
	}
	if err == nil {
		err = n.keepLost(s.lost)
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

// closeLog stops writing the files. They are complete already.
func (s *rewind) closeLog() error {
	n := s.n
	n.mu.Lock()
	log := n.aof.log
	n.aof.log = nil
	n.mu.Unlock()
	if err := closeLog(log); err != nil {
		s.broken = n.continueLog(nil) != nil
		return err
	}
	return nil
}

// cut makes the files end where the data ends now, gives the history the master's id, and continues
// to write the files.
func (s *rewind) cut() error {
	n := s.n
	err := n.aof.dir.CutAt(s.file, s.offset)
	if err == nil {
		n.mu.Lock()
		n.stream.Continue(s.m.History.ID)
		n.hideLoadedData()
		n.aof.loaded = n.stream.Offset()
		n.mu.Unlock()
		err = n.continueLog(aof.AppendPlace(nil, n.logPlace()))
	}
	s.broken = err != nil
	return err
}

// restore undoes everything after a failed cut.
func (s *rewind) restore() {
	undo := s.putBack
	if s.before == nil {
		undo = s.loadAgain
	}
	err := undo()
	if err == nil {
		err = s.n.continueLog(nil)
	}
	if err != nil {
		s.n.log.Error(err.Error())
		s.broken = true
	}
}

// loadAgain replaces the data by that of the whole files.
func (s *rewind) loadAgain() error {
	n := s.n
	empty, err := n.newStore()
	if err != nil {
		return err
	}
	n.mu.Lock()
	partial := n.replaceStore(empty)
	_ = n.replaceFunctions(nil) // no library can fail to load
	n.forgetSetup()
	n.mu.Unlock()
	partial.Close()
	_, err = n.loadLog()
	return err
}

// putBack puts the data from before the cut in use again.
func (s *rewind) putBack() error {
	n := s.n
	n.mu.Lock()
	fresh := n.replaceStore(s.before)
	err := n.replaceFunctions(s.codes)
	n.stream.Reset(s.history, s.about.To, s.db)
	n.stream.RestoreCommitInfo(s.told, false)
	n.adoptSetup(s.setup)
	n.mu.Unlock()
	fresh.Close()
	return err
}

// Unit executes a unit before the cut, and saves one after it.
func (s *rewind) Unit(u *aof.Unit) error {
	switch {
	case !s.pastCut():
		s.file, s.offset = u.File, u.End
		return s.logSink.Unit(u)
	case s.file == "" && u.File == s.n.aof.dir.Manifest().Base.Name:
		return errors.New("it would have to be cut behind the snapshot in it")
	}
	return s.lost.Unit(u)
}

// Place counts only before the cut.
func (s *rewind) Place(p aof.Place) error {
	if s.pastCut() {
		return nil
	}
	return s.logSink.Place(p)
}

// pastCut reports whether everything before the cut was read.
func (s *rewind) pastCut() bool {
	s.reached = s.reached || s.placed && s.n.stream.Offset() == s.about.From
	return s.reached
}
