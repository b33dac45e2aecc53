package backend

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"time"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/persist"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
)

// startFromLog loads the append-only file (AOF) and continues to write it. If there is no AOF yet, or
// the snapshot file has newer data, it loads the snapshot and creates the AOF from the loaded data.
func (n *Node) startFromLog(snapshot string, found bool) error {
	err := n.aof.Dir().Upgrade()
	if err == nil {
		err = n.aof.Dir().CheckUnlisted()
	}
	if err != nil {
		return err
	}
	useSnapshot := found
	if found && n.aof.Dir().Exists() {
		files := persist.Files{Snapshot: snapshot, Log: n.aof.Dir(), Promised: n.SharedRole.Load().Promise.Epoch,
			Watch: n.loading.Reader, Damaged: n.repair.note}
		if useSnapshot, err = files.Choose(n.Log); err != nil {
			return err
		}
		n.loading.Expect(0)
	}
	var head []byte
	switch {
	case useSnapshot:
		if err = n.loadFile(snapshot); err == nil {
			head, err = n.aof.Create()
		}
	case n.aof.Dir().Exists():
		n.keeper.Detach(n.aof.Dir())
		head, err = n.loadLog()
	default:
		head, err = n.aof.Create()
	}
	if err != nil {
		return err
	}
	return n.aof.Continue(head)
}

// loadLog loads the append-only files. It returns an annotation with the current replication ID and
// offset, or nil if none is needed. The caller appends it to the files, so that the node can restore
// that position at its next start.
func (n *Node) loadLog() (head []byte, err error) {
	began := time.Now()
	s := &logSink{n: n, resume: true}
	if err := n.readLog(n.Tasks.Context(), s); err != nil {
		return nil, err
	}
	torn := s.inHeader()
	if torn { // supply the Place that a crash has cut off; the head repeats it in the file
		if err := s.Place(aof.Place{ID: s.header.ID, Offset: s.header.Offset, Epoch: s.header.Epoch, For: aof.CurrentReleases}); err != nil {
			return nil, err
		}
	}
	n.Mu.Lock()
	defer n.Mu.Unlock()
	keys := n.Store.Len()
	n.saves.NoteLoaded(keys)
	n.saves.MarkClean()
	n.aof.MarkLoaded(s.drift())
	if s.copied {
		n.identity.NoteCopy()
	}
	n.Log.Info(fmt.Sprintf("DB loaded from append only file: %.3f seconds", time.Since(began).Seconds()), "keys", keys)
	defer n.gate.hideLoadedData()
	if s.placed {
		if at := n.Stream.Here(); s.edited { // no other node has this data, so none may resync partially
			n.Stream.Reset(repl.NewHistory(repl.NewID(), at.Epoch, at.Offset), at.Offset, n.Stream.ResumePoint().DB)
		}
		n.continueHistory()
		if n.Role.Kind != role.Master && !s.edited && !torn {
			return nil, nil
		}
	} else {
		n.lastCopy.nameFiles()
	}
	n.Stream.Activate()
	return aof.AppendPlace(nil, n.aof.Place()), nil
}

func (n *Node) readLog(ctx context.Context, s aof.Sink) error {
	n.loading.Expect(n.aof.Dir().Total())
	n.setApplying(true)
	defer n.setApplying(false)
	err := n.loading.ReadLog(ctx, n.aof.Dir(), s)
	if errors.Is(err, aof.ErrBase) {
		return fmt.Errorf("cannot load %s: %w. If another node has the data, move %s and %s away, and this node copies it. "+
			"Otherwise restore the files from a backup", n.aof.Dir().Paths()[0], err, filepath.Dir(n.aof.Dir().ManifestName()), n.Config().DBFilename)
	}
	return err
}

func (n *Node) setApplying(on bool) {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	n.applying = on
	n.refreshFlags()
}

// logSink replays the contents of the append-only files.
type logSink struct {
	n      *Node
	resume bool // restore the replication ID and offset from the files
	placed bool // a replication position has been read from the files
	edited bool // a file was edited by hand
	copied bool // a file was copied while it was being written

	counted uint64 // the offset as earlier releases count it, which ignore omitted messages

	header repl.Cut // the stream at the last Place, while only SELECT has followed it
	told   string   // the repl.CommitInfo of a base without a preamble, until the Place at its end
	stamps string   // the same for its repl.Stamps

	selected bool // the last unit was a SELECT, as at the end of a base without a preamble
	db       int  // the database after the last unit
}

// inHeader reports whether a SELECT, and nothing else, has followed the last Place. In the header of a replica's file
// that is no part of the stream, so the offset is too high until the next Place.
func (s *logSink) inHeader() bool { return s.header.ID != "" && s.n.Stream.Offset() > s.header.Offset }

// drift returns by how many bytes earlier releases fall short of the offset that has been replayed.
func (s *logSink) drift() uint64 {
	if at := s.n.Stream.Offset(); s.placed && at > s.counted {
		return at - s.counted
	}
	return 0
}

// OnTear implements aof.TearSink.
func (s *logSink) OnTear(file string, t aof.Tear) bool { return s.n.repair.mayCut(file, t) }

// OnEdit implements aof.EditSink. A member of a group takes no edits, because the others rely on its position to
// tell which data it has.
func (s *logSink) OnEdit() func(*aof.Fault) {
	n := s.n
	if st := n.SharedRole.Load(); st.Managed || st.Promise.Group != "" {
		return nil
	}
	return func(f *aof.Fault) {
		s.edited = true
		n.Log.Warn(fmt.Sprintf("Loading the append-only file although it does not match its checksums: %v. "+
			"Check the data, and then run BGREWRITEAOF", f))
	}
}

// Snapshot loads a base file in RDB format.
func (s *logSink) Snapshot(r *bufio.Reader) error {
	n := s.n
	n.Log.Info("Reading RDB base file on AOF loading...")
	info, err := s.loadBase(r, rdb.Watch{Take: n.memory.Guard.Demand})
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = fmt.Errorf("%w: %w", aof.ErrBase, err)
	}
	if err != nil {
		return fmt.Errorf("Error reading the RDB base file, AOF loading aborted: %w", err)
	}
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if s.resume && len(info.StreamID) == repl.IDLen {
		s.placed, s.counted = true, info.StreamOffset
		n.Stream.Reset(repl.NewHistory(info.StreamID, info.DataEpoch, info.StreamOffset), info.StreamOffset, info.StreamDB)
		n.Stream.RestoreCommitInfo(info.CommitInfo, false)
		n.Stream.Stamps().Restore(info.Backup)
		n.links.replies.Load(info.ReplyCache, info.RepliesExact)
	}
	n.setup.Adopt(info.Setup)
	return nil
}

// loadBase replaces the node's keys and functions by those of a base file, and returns its header.
func (s *logSink) loadBase(r *bufio.Reader, watch rdb.Watch) (info rdb.Info, err error) {
	n := s.n
	spare, err := n.newStore()
	if err != nil {
		return info, err
	}
	defer func() { spare.Close() }() // the old store, or the new one after an error
	if info, err = rdb.LoadUnder(r, spare, watch); err != nil {
		return info, err
	}
	n.logDamaged(info)
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if err := n.replaceFunctions(info.Functions); err != nil {
		return info, err
	}
	spare = n.replaceStore(spare)
	return info.AsLogBase(), nil
}

// Unit replays one command or transaction. An unknown command is an error, because later commands may
// depend on it.
func (s *logSink) Unit(u *aof.Unit) error {
	n := s.n
	n.Mu.Lock()
	defer n.Mu.Unlock()
	if err := n.memory.Exhausted(); err != nil {
		return err
	}
	n.tick()
	s.copied = s.copied || u.Belated
	s.selected, s.db = u.Selects && len(u.Commands) == 0, u.DB
	if u.Stamp != 0 {
		n.aof.MarkStamped()
	}
	if len(u.Commands) > 0 || u.Omitted > 0 {
		s.header = repl.Cut{}
	}
	var records [][]byte
	var mark []byte
	executed := false
	for _, c := range u.Commands {
		if err := n.checkDB(c.DB); err != nil {
			return err
		}
		switch name := c.Args[0]; {
		case bytes.EqualFold(name, []byte("ping")):
			payload := c.Args[len(c.Args)-1]
			if records = append(records, payload); repl.IsMark(payload) {
				mark = payload
			}
			n.links.release(repl.ReceiptsOf(payload))
			if content, ok := repl.SetupContent(payload); ok {
				n.setup.ApplyRecord(content, n.Stream.Offset()+u.Size())
			}
			if told, ok := bytes.CutPrefix(payload, []byte(repl.CommitInfoPrefix)); ok {
				s.told = string(told)
			}
			if stamps, ok := bytes.CutPrefix(payload, []byte(repl.StampsPrefix)); ok {
				s.stamps = string(stamps)
			}
		case bytes.EqualFold(name, []byte("replconf")):
		default:
			if err := s.replay(c.DB, c.Args); err != nil {
				return err
			}
			executed = true
		}
	}
	if s.placed {
		n.Stream.Replay(u.Raw, u.Omitted, u.DB, records...)
		s.counted += uint64(len(u.Raw))
		if executed || u.Selects {
			n.Stream.Stamps().NoteWrite(n.Stream.Offset())
		}
	}
	switch {
	case !s.resume: // the units have no positions, so the reply cache stays empty
	case executed:
		n.links.replies.Replay(mark, n.ctx.replay.Out, n.Stream.Position())
		for _, payload := range records {
			if content, ok := repl.RepliesContent(payload); ok {
				n.links.replies.AddOvertaken(content)
			}
		}
	case u.Omitted > 0:
		n.links.replies.Omit(n.Stream.Position())
	case mark != nil && u.Writes(): // see repl.SetupRecord.Mark
		n.links.replies.Replay(mark, nil, n.Stream.Position())
	}
	return nil
}

// replay runs a command from the append-only file. As in Redis, a command that returns an error does
// not abort the load, unless it failed because this node lacks memory or a feature of the server that
// wrote the file. The latter does not apply to Holdfast's own files, which have a replication position:
// a replica of an earlier release logged the commands that it skipped, and its files must still load.
func (s *logSink) replay(db int, args [][]byte) error {
	n := s.n
	switch err := n.replay(db, args); {
	case errors.Is(err, errUnknownCommand) && !ignoresReplayErrors(n.Config()): // a replica's AOF also contains the commands that it skipped
		return fmt.Errorf("Unknown command '%s' reading the append only file%s", clip(args[0]), unsupportedAdvice(args))
	case lacksFeature(err) && !s.placed && !ignoresReplayErrors(n.Config()):
		return fmt.Errorf("cannot apply '%s' of the append-only file: %w%s", clip(args[0]), err, unsupportedAdvice(args))
	case errors.Is(err, errReplayMemory):
		return fmt.Errorf("cannot apply '%s' of the append-only file: %w; give the node more memory", clip(args[0]), err)
	case err != nil:
		n.Log.Error("== CRITICAL == A replayed command failed; the data sets may differ: loading of the append-only file continues, but this node's data may lack the command's changes", "command", clip(args[0]), "err", err)
	}
	return nil
}

// Place handles an annotation in the append-only file that records a replication ID and offset. If
// only the ID changed, replicas that know the old ID can still resync partially. An offset beyond what
// has been replayed so far means that part of the files is missing.
func (s *logSink) Place(p aof.Place) error {
	n := s.n
	if !s.resume || len(p.ID) != repl.IDLen {
		return nil
	}
	if p.For != aof.CurrentReleases {
		s.counted = p.Offset
	}
	if p.For == aof.EarlierReleases {
		return nil
	}
	n.Mu.Lock()
	defer n.Mu.Unlock()
	h, at := n.Stream.History(), n.Stream.Offset()
	switch {
	case s.placed && p.Offset > at:
		return &aof.Gap{End: at, Begin: p.Offset}
	case s.placed && p.Offset == at && h.DataEpoch() == p.Epoch:
		n.Stream.Continue(p.ID)
	default:
		db := n.Stream.ResumePoint().DB
		if s.selected {
			db = s.db
		}
		n.Stream.Reset(repl.NewHistory(p.ID, p.Epoch, p.Offset), p.Offset, db)
		if p.ID == s.header.ID && p.Offset == s.header.Offset { // only takes back the SELECT with which a replica begins a file
			n.Stream.RestoreCommitInfo(s.header.CommitInfo, false)
			n.Stream.Stamps().Restore(s.header.Backup)
		} else {
			n.Stream.RestoreCommitInfo(s.told, false)
			n.Stream.Stamps().Restore(s.stamps)
			n.links.replies.Forget()
		}
	}
	s.placed, s.header, s.told, s.stamps = true, n.Stream.Here(), "", ""
	return nil
}

// debugLoadLog implements DEBUG LOADAOF, which replaces the data set with the contents of the
// append-only files. Clients get -LOADING meanwhile.
func debugLoadLog(s *session, x *commands.Ctx) {
	n := s.node
	n.blocking.waitFor(s, nil, func(func() bool) []byte {
		if err := n.reloadLog(); err != nil {
			n.Log.Error(err.Error())
			return []byte("-ERR Error trying to load the AOF files, check server logs.\r\n")
		}
		return okReply
	})
}

func (n *Node) reloadLog() error {
	if err := n.aof.BeginReload(); err != nil {
		return err
	}
	defer func() {
		n.Mu.Lock()
		n.Loading.Store(false)
		n.saves.MarkClean()
		n.backup.NoteUnrecorded()
		n.watchProof.NoteUnrecorded()
		n.refreshFlags()
		n.Mu.Unlock()
	}()
	if err := n.aof.ReopenDir(); err != nil {
		return err
	}
	fresh, err := n.newStore()
	if err != nil {
		return err
	}
	n.Mu.Lock()
	old, _ := n.replaceStore(fresh), n.replaceFunctions(nil) // cannot fail with an empty list
	n.Mu.Unlock()
	if err := n.readLog(n.Tasks.Context(), &logSink{n: n}); err != nil {
		n.Mu.Lock()
		fresh = n.replaceStore(old)
		n.Mu.Unlock()
		fresh.Close()
		return err
	}
	old.Close()
	n.Log.Info("Append Only File loaded by DEBUG LOADAOF")
	return nil
}

// debugLogSleep implements DEBUG AOF-FLUSH-SLEEP, which delays every write to the append-only file by
// the given number of microseconds.
func debugLogSleep(s *session, x *commands.Ctx) {
	us, err := strconv.ParseInt(string(x.Args[2]), 10, 64)
	if err != nil || us < 0 || us > int64(time.Minute/time.Microsecond) {
		x.Err(errNotInt)
		return
	}
	s.node.aof.SetDelay(time.Duration(us) * time.Microsecond)
	x.OK()
}
