package backend

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/aof"
	"holdfast/backend/internal/diskhealth"
	"holdfast/backend/internal/repl"
	"holdfast/backend/resp"
	"holdfast/conf"
)

// The append-only file has the same bytes as the replication stream. Its base is a snapshot at an
// offset of the stream, so the length of what follows the base says where in the history the data
// stands. After a restart the node continues the history where it ended, and can offer its last
// part to replicas. Where the length does not say enough, an annotation in the file does
// (aof.Place).

// aofState has what the node knows about its append-only file. The engine lock guards it.
type aofState struct {
	durable *aof.DurableOffset // how far the stream is on disk; needs no lock

	disk    aof.Disk
	dir     *aof.Dir
	log     *aof.Log        // nil: appendonly is off
	ended   <-chan struct{} // closed when the log before has closed its file; nil: there was none
	delay   atomic.Int64    // DEBUG AOF-FLUSH-SLEEP: pause before each write, ns
	failed  error           // why the file cannot be written; nil: it can
	loaded  uint64          // end of the files when the node started
	rewrite rewriteState
}

// lagLimit is how many bytes the file may lag behind the stream before writes are paused.
const lagLimit = 256 << 20

// slowPause is how long writes are paused at a time: until the next turn of the timer at hz 1.
const slowPause = 1100 * time.Millisecond

// openLogDir finds out which files there are.
func (n *Node) openLogDir(cfg *conf.NodeConfig) error {
	dir, err := aof.OpenDir(aof.DirConfig{Disk: n.aof.disk, Root: cfg.Dir, Dir: cfg.AppendDirname, Name: cfg.AppendFilename, Log: n.log})
	if err != nil {
		return err
	}
	dir.SetKeepHistory(cfg.AOFKeepsHistory)
	dir.Purge()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.aof.dir = dir
	return nil
}

// startLog begins to write the stream from its present offset on. It writes to file, beginning with
// head. If file is nil, it makes a new one, because the existing files lack a part of the stream.
// The engine lock is held.
func (n *Node) startLog(cfg *conf.NodeConfig, file aof.File, size int64, head []byte) {
	n.stream.Activate()
	n.stream.Publish()
	n.aof.log = aof.StartLog(aof.LogConfig{
		Dir: n.aof.dir, Source: n.stream.Backlog().Reader(n.stream.Offset(), nil).Unlimited(), Durable: n.aof.durable,
		Policy: aof.PolicyOf(cfg.AppendFsync), File: file, Size: size, Head: head,
		Timestamps: func() bool { return n.cfg().AOFTimestamps },
		Lazy:       n.syncsRest,
		Delay:      func() time.Duration { return time.Duration(n.aof.delay.Load()) },
		Moved:      n.synced, Changed: n.logChanged,
		After: n.aof.ended, Log: n.log,
	})
	n.aof.ended = n.aof.log.Done()
}

// syncsRest reports whether the file is not synced while a snapshot is written
// (no-appendfsync-on-rewrite). A node whose disk must prove that it has every answered write always syncs.
func (n *Node) syncsRest() bool {
	cfg := n.cfg()
	return cfg.NoFsyncOnRewrite && !provesItself(cfg) && n.snapshots.Busy()
}

// synced releases what has waited for the disk.
func (n *Node) synced() {
	n.onAckProgress()
	if link := n.upstream.link.Load(); link != nil && n.cfg().WriteAcksDurable {
		n.announceSoon()
		link.AckNow()
	}
}

// logChanged is called when the file can no longer be written, or can be again. Until it can,
// writes are refused. Writes that were executed and wait for the disk get the error as their reply,
// since nobody knows when they will be on disk.
func (n *Node) logChanged() {
	n.mu.Lock()
	var err error
	if n.aof.log != nil {
		err = n.aof.log.Err()
	}
	if err == nil && n.aof.failed != nil {
		n.aof.rewrite.forgetFailures()
	}
	n.aof.failed = err
	n.disk.Set(diskhealth.Log, err)
	n.refreshFlags()
	n.mu.Unlock()
	if err == nil {
		return
	}
	gate, text := n.aof.durable.Releasable(), aofErrorText(err)
	for _, l := range n.ports.server.Loops() {
		l.Post(func() {
			loopState(l).each(func(s *session) { s.failPending(gate, text) })
		})
	}
}

func aofErrorText(err error) string { return "MISCONF Errors writing to the AOF file: " + err.Error() }

// historyMoved keeps the file's position in the history right. It is called when the stream gets
// another id, or with replaced when it begins anew, so that the files have nothing of it. The
// engine lock is held.
func (n *Node) historyMoved(replaced bool) {
	switch log := n.aof.log; {
	case log == nil || n.loading.Load():
	case replaced:
		n.startLog(n.cfg(), nil, 0, nil)
		n.rewriteWhenPossible()
	default:
		log.Note(n.stream.Offset(), aof.AppendPlace(nil, n.logPlace()))
	}
}

// logPlace returns the end of the stream.
func (n *Node) logPlace() aof.Place {
	h := n.stream.History()
	return aof.Place{ID: h.ID, Offset: n.stream.Offset(), Epoch: h.DataEpoch()}
}

// logHead returns the beginning of a file that follows others. It has the file's position, which
// shows if the end of the file before is missing. A replica's file also has to select the database,
// because its stream does so only when the master changes it.
func (n *Node) logHead(at repl.Cut) (head []byte) {
	place := aof.Place{ID: at.ID, Offset: at.Offset, Epoch: at.Epoch}
	head = aof.AppendPlace(nil, place)
	if n.unit.Leads || at.DB <= 0 {
		return head
	}
	head = resp.AppendCommand(head, "SELECT", fmt.Sprint(at.DB))
	return aof.AppendPlace(head, place) // repeated, since SELECT is no part of the stream
}

// logConfigChanged applies a new configuration to the file. The engine lock is held.
func (n *Node) logConfigChanged(next *conf.NodeConfig, changed []string) {
	a := &n.aof
	switch {
	case !slices.Contains(changed, "appendonly"):
	case next.AppendOnly:
		n.startLog(next, nil, 0, nil)
		n.rewriteWhenPossible()
	default:
		n.stopLog()
	}
	if slices.Contains(changed, "aof-disable-auto-gc") {
		a.dir.SetKeepHistory(next.AOFKeepsHistory)
		n.life.background(a.dir.Purge)
	}
	if a.log != nil && slices.Contains(changed, "appendfsync") {
		a.log.SetPolicy(aof.PolicyOf(next.AppendFsync))
	}
}

// stopLog stops writing the file. It closes the file in the background. The engine lock is held.
func (n *Node) stopLog() {
	a := &n.aof
	if a.rewrite.cancel != nil {
		n.log.Info("Killing running AOF rewrite child")
		a.rewrite.cancel()
	}
	log, dir := a.log, a.dir
	if log == nil {
		return // not begun yet, or being cut by a rewind
	}
	n.stream.Publish()
	log.StopAt(n.stream.Offset())
	a.log, a.failed, a.rewrite.scheduled = nil, nil, false
	n.disk.Set(diskhealth.Log, nil)
	n.aof.durable.Release()
	n.onAckProgress()
	n.refreshFlags()
	n.life.background(func() {
		_ = closeLog(log)
		dir.DropTemp(log.FileID())
	})
}

// closePatience is how long it may take to close a file.
const closePatience = 30 * time.Second

func closeLog(log *aof.Log) error {
	ctx, cancel := context.WithTimeout(context.Background(), closePatience)
	defer cancel()
	return log.Close(ctx)
}

// finishLog writes the base if the files still lack one, so that the node does not end with less
// data on disk than in memory. Nothing is executed any more.
func (n *Node) finishLog() error {
	for n.life.ctx.Err() == nil {
		n.mu.Lock()
		lacking := n.aof.log != nil && n.aof.log.Fresh()
		busy := n.aof.rewrite.cancel != nil
		n.mu.Unlock()
		if !lacking {
			return nil
		}
		if !busy {
			n.log.Info("Writing the initial AOF before exiting.")
			return n.writeBase(n.life.ctx)
		}
		_ = sleep(n.life.ctx, 10*time.Millisecond)
	}
	return n.life.ctx.Err()
}

// endLog writes and syncs the rest of the stream and closes the file.
func (n *Node) endLog() error {
	n.mu.Lock()
	log := n.aof.log
	n.mu.Unlock()
	if log == nil {
		return nil
	}
	n.log.Info("Calling fsync() on the AOF file.")
	return closeLog(log)
}

// pauseForDisk pauses writes while the disk cannot keep up with them. The engine lock is held.
func (n *Node) pauseForDisk() {
	if log := n.aof.log; log != nil && n.stream.Offset()-log.Pos() > lagLimit {
		n.pauseClients(n.now+slowPause.Milliseconds(), false)
	}
}
