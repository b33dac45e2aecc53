package backend

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"holdfast/backend/internal/aof"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/datafiles"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
)

// startFromLog loads the append-only file and continues to write it. If there is none yet, or the
// snapshot file is later, it loads the snapshot and begins the append-only file from that.
func (n *Node) startFromLog(snapshot string, found bool) error {
	err := n.aof.dir.Upgrade()
	if err != nil {
		return err
	}
	useSnapshot := found
	if found && n.aof.dir.Exists() {
		files := datafiles.Files{Snapshot: snapshot, Log: n.aof.dir, Promised: n.roleSnapshot.Load().Promise.Epoch,
			Watch: func(r io.Reader) io.Reader { return &loadReader{n, r} }}
		if useSnapshot, err = files.Choose(n.log); err != nil {
			return err
		}
		n.loading.read.Store(0)
	}
	var head []byte
	switch {
	case useSnapshot:
		if err = n.loadFile(snapshot); err == nil {
			head, err = n.beginLog()
		}
	case n.aof.dir.Exists():
		head, err = n.loadLog()
	default:
		head, err = n.beginLog()
	}
	if err != nil {
		return err
	}
	return n.continueLog(head)
}

// beginLog writes the loaded data as a base that replaces all append-only files. It returns what has
// to be written after it: a replica's stream may continue in another database than 0, and a base of
// commands does not say its position.
func (n *Node) beginLog() (head []byte, err error) {
	n.log.Info("Creating AOF base file on server start")
	n.mu.Lock()
	n.stream.Activate()
	if n.role.kind != roleMaster {
		n.stream.Follow() // or the stream would forget at the base which database the master has selected
	}
	if at := n.stream.Here(); at.DB > 0 || at.Offset > 0 && !n.cfg().AOFUseRDBPreamble {
		head = n.logHead(at)
	}
	n.mu.Unlock()
	if err := n.writeBase(n.life.ctx); err != nil {
		return nil, fmt.Errorf("cannot begin the append-only file: %w", err)
	}
	return head, nil
}

// continueLog continues to write the last file. head comes first.
func (n *Node) continueLog(head []byte) error {
	file, size, err := n.aof.dir.Continue()
	if err != nil {
		return err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.startLog(n.cfg(), file, size, head)
	return nil
}

// loadLog loads all files. It returns what has to be written after them, so that the next start
// knows their position in the history.
func (n *Node) loadLog() (head []byte, err error) {
	began := time.Now()
	s := &logSink{n: n, resume: true}
	if err := n.readLog(n.life.ctx, s); err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.saves.loaded, n.saves.dirtyAt, n.aof.loaded = n.store.Len(), n.dirty, n.stream.Offset()
	n.log.Info(fmt.Sprintf("DB loaded from append only file: %.3f seconds", time.Since(began).Seconds()), "keys", n.saves.loaded)
	defer n.hideLoadedData()
	if s.placed {
		n.continueHistory()
		if n.role.kind != roleMaster {
			return nil, nil
		}
	}
	n.stream.Activate()
	return aof.AppendPlace(nil, n.logPlace()), nil
}

func (n *Node) readLog(ctx context.Context, s aof.Sink) error {
	n.loading.total.Store(n.aof.dir.Total())
	n.loading.read.Store(0)
	n.setApplying(true)
	defer n.setApplying(false)
	return n.aof.dir.Load(s, n.cfg().AOFLoadTruncated, func(r io.Reader) io.Reader { return &loadReader{n, &delayedReader{n, ctx, r}} })
}

func (n *Node) setApplying(on bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.applying = on
	n.refreshFlags()
}

// logSink executes the content of the files.
type logSink struct {
	n      *Node
	resume bool // the stream continues the history of the files
	placed bool // the files have said their position in it
}

// Snapshot loads a base.
func (s *logSink) Snapshot(r *bufio.Reader) error {
	n := s.n
	n.log.Info("Reading RDB base file on AOF loading...")
	fresh, err := n.newStore()
	if err != nil {
		return err
	}
	info, err := rdb.LoadUnder(r, fresh, rdb.Watch{Take: n.headroom.guard.Demand})
	if err != nil {
		fresh.Close()
		return fmt.Errorf("Error reading the RDB base file, AOF loading aborted: %w", err)
	}
	n.logDamaged(info)
	n.mu.Lock()
	if err := n.replaceFunctions(info.Functions); err != nil {
		n.mu.Unlock()
		fresh.Close()
		return fmt.Errorf("Error reading the RDB base file, AOF loading aborted: %w", err)
	}
	old := n.replaceStore(fresh)
	if s.resume && len(info.StreamID) == repl.IDLen {
		s.placed = true
		n.stream.Reset(repl.NewHistory(info.StreamID, info.DataEpoch, info.StreamOffset), info.StreamOffset, info.StreamDB)
		n.stream.RestoreCommitInfo(info.CommitInfo, false)
		n.links.replies.Restore(info.ReplyCache)
	}
	n.adoptSetup(info.Setup)
	n.mu.Unlock()
	old.Close()
	return nil
}

// Unit executes a unit. An unknown command is an error, because later commands may depend on it.
func (s *logSink) Unit(u *aof.Unit) error {
	n := s.n
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.headroom.exhausted(); err != nil {
		return err
	}
	n.tick()
	var records [][]byte
	var mark []byte
	executed := false
	for _, c := range u.Commands {
		if err := n.checkDB(c.DB); err != nil {
			return err
		}
		switch strings.ToLower(string(c.Args[0])) {
		case "ping":
			payload := c.Args[len(c.Args)-1]
			if records = append(records, payload); repl.IsMark(payload) {
				mark = payload
			}
			if content, ok := repl.SetupContent(payload); ok {
				n.takeSetup(content)
				n.setup.last = n.stream.Offset() + uint64(len(u.Raw))
			}
		case "replconf":
		default:
			if err := s.replay(c.DB, c.Args); err != nil {
				return err
			}
			executed = true
		}
	}
	if s.placed {
		n.stream.Replay(u.Raw, u.DB, records...)
	}
	if executed {
		n.links.replies.Replay(mark, n.ctx.replay.Out, n.stream.Position())
	}
	return nil
}

// replay runs a command of the append-only file. As in Redis, an error reply does not end the load,
// unless it is this node that lacks memory.
func (s *logSink) replay(db int, args [][]byte) error {
	n := s.n
	switch err := n.replay(db, args); {
	case errors.Is(err, errUnknownCommand) && !ignoresReplayErrors(n.cfg()): // a replica logs what it ignores, too
		return fmt.Errorf("Unknown command '%s' reading the append only file", clip(args[0]))
	case errors.Is(err, errReplayMemory):
		return fmt.Errorf("cannot apply '%s' of the append-only file: %w; give the node more", clip(args[0]), err)
	case err != nil:
		n.log.Error("== CRITICAL == A command that is replayed failed here; the data sets may differ", "command", clip(args[0]), "err", err)
	}
	return nil
}

// Place continues at position p. If only the id is new, replicas that know the old one may
// continue. The files have the whole stream, so a position further on means that a part of them is
// missing.
func (s *logSink) Place(p aof.Place) error {
	n := s.n
	if !s.resume || len(p.ID) != repl.IDLen {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	h, at := n.stream.History(), n.stream.Offset()
	switch {
	case s.placed && p.Offset > at:
		return &aof.Gap{End: at, Begin: p.Offset}
	case s.placed && p.Offset == at && h.DataEpoch() == p.Epoch:
		n.stream.Continue(p.ID)
	default:
		n.stream.Reset(repl.NewHistory(p.ID, p.Epoch, p.Offset), p.Offset, n.stream.ResumePoint().DB)
		n.links.replies.Forget()
	}
	s.placed = true
	return nil
}

// debugLoadLog carries out DEBUG LOADAOF: it replaces the data by that of the files. Clients get
// -LOADING meanwhile.
func debugLoadLog(s *session, x *commands.Ctx) {
	n := s.node
	n.waitFor(s, nil, func(func() bool) []byte {
		if err := n.reloadLog(); err != nil {
			n.log.Error(err.Error())
			return []byte("-ERR Error trying to load the AOF files, check server logs.\r\n")
		}
		return okReply
	})
}

func (n *Node) reloadLog() error {
	if err := n.stopWritesInSync(); err != nil {
		return err
	}
	defer func() {
		n.mu.Lock()
		n.loading.Store(false)
		n.saves.dirtyAt = n.dirty
		n.refreshFlags()
		n.mu.Unlock()
	}()
	if err := n.openLogDirAgain(); err != nil {
		return err
	}
	fresh, err := n.newStore()
	if err != nil {
		return err
	}
	n.mu.Lock()
	old, _ := n.replaceStore(fresh), n.replaceFunctions(nil) // no library can fail to load
	n.mu.Unlock()
	if err := n.readLog(n.life.ctx, &logSink{n: n}); err != nil {
		n.mu.Lock()
		fresh = n.replaceStore(old)
		n.mu.Unlock()
		fresh.Close()
		return err
	}
	old.Close()
	n.log.Info("Append Only File loaded by DEBUG LOADAOF")
	return nil
}

// openLogDirAgain reads the manifest again if no log writes it.
func (n *Node) openLogDirAgain() error {
	n.mu.Lock()
	log, ended := n.aof.log, n.aof.ended
	n.mu.Unlock()
	if log != nil {
		return nil
	}
	if ended != nil {
		<-ended
	}
	return n.openLogDir(n.cfg())
}

// stopWritesInSync refuses commands from a moment on at which the file has everything that was executed.
func (n *Node) stopWritesInSync() error {
	ctx, cancel := context.WithTimeout(n.life.ctx, closePatience)
	defer cancel()
	for {
		n.mu.Lock()
		log, at := n.aof.log, n.stream.Offset()
		if log == nil || n.aof.durable.Synced() == at || log.Fresh() && log.Pos() == at {
			n.loading.Store(true)
			n.refreshFlags()
			n.mu.Unlock()
			return nil
		}
		flushed := log.Flush(at)
		n.mu.Unlock()
		select {
		case err := <-flushed:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return errors.New("the append-only file does not get up to date")
		}
	}
}

// debugLogSleep carries out DEBUG AOF-FLUSH-SLEEP: every write takes so many microseconds longer.
func debugLogSleep(s *session, x *commands.Ctx) {
	us, err := strconv.ParseInt(string(x.Args[2]), 10, 64)
	if err != nil || us < 0 || us > int64(time.Minute/time.Microsecond) {
		x.Err(errNotInt)
		return
	}
	s.node.aof.delay.Store(us * int64(time.Microsecond))
	x.OK()
}
