package persist

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/info"
	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/conf"
)

// The append-only file contains the same bytes as the replication stream, except that it has only the
// length of Pub/Sub messages. Its base file is a snapshot at a known replication offset, so adding the
// lengths gives the current offset. After a restart the node resumes at that offset and can serve partial
// resyncs. Where the lengths alone do not determine the replication ID and offset, an annotation in the
// file records them (aof.Place).

// AOFDeps is what an AOF needs from its node.
type AOFDeps struct {
	Deps
	Saves   *Saver
	Durable *aof.DurableOffset // replication offset up to which the AOF is on disk; may be read without a lock

	Released func()                  // called with the engine lock held when the AOF is turned off, so that replies to clients stop waiting for an fsync
	Failed   func(error)             // called with the engine lock held when the file cannot be written
	Vacate   func(path string) error // see datadir.Ledger
	Synced   func()                  // called by the file's writer, without the engine lock, when Durable has advanced

	Reprotected func() // called with the engine lock held when the result of ForcesSyncs changes
	Stopping    func() // called with the engine lock held before Stop releases replies whose writes the file may lack
}

// AOF manages the append-only file. The engine lock guards it.
type AOF struct {
	AOFDeps

	dir     *aof.Dir
	log     *aof.Log        // writer of the append-only file; nil if appendonly is off
	ended   <-chan struct{} // closed when the previous writer has closed its file; nil if there was none
	delay   atomic.Int64    // DEBUG AOF-FLUSH-SLEEP: pause before each write, ns
	failed  error           // the current write error, or nil
	existed bool            // the node has loaded the files, and not created them
	loaded  uint64          // stream offset at the end of the loaded files
	drift   uint64          // aof.Messages.Drift of the loaded files
	stamped bool            // the loaded files have timestamps
	rewrite rewriteState
	lost    lostState
	exiting atomic.Bool // a shutdown waits for the base file

	failingSince time.Time // when the current write error began

	level       atomic.Int32 // a Protection; changed under the engine lock
	forcesSyncs bool         // see ForcesSyncs
	configured  aof.Policy   // appendfsync; during a change, Config still has the former value

	DiskTimes protocol.TimingWindow // needs no lock
}

// LagLimit is the number of bytes of the replication stream that may wait to be written to the
// append-only file before the node pauses client writes.
const LagLimit = 256 << 20

// Enabled reports whether the file is being written.
func (a *AOF) Enabled() bool { return a.log != nil }

// LacksBase reports whether the AOF is enabled but has no base snapshot yet, because its first rewrite
// has not finished.
func (a *AOF) LacksBase() bool { return a.log != nil && a.log.Fresh() }

// WritesBase reports whether the base snapshot is missing, and nothing has failed that would keep it so.
func (a *AOF) WritesBase() bool { return a.LacksBase() && a.failed == nil && !a.rewrite.failed }

// Complete reports whether the AOF is enabled and has a base snapshot, so that it can restore all
// data.
func (a *AOF) Complete() bool { return a.log != nil && !a.log.Fresh() }

// Lagging reports whether the file is more than LagLimit bytes behind the stream.
func (a *AOF) Lagging() bool { return a.log != nil && a.Stream.Offset()-a.log.Pos() > LagLimit }

// Err returns the error that prevents writing the append-only file, or nil.
func (a *AOF) Err() error { return a.failed }

// Dir returns the directory opened by OpenDir.
func (a *AOF) Dir() *aof.Dir { return a.dir }

// Writer returns the file's writer, or nil if the file is disabled.
func (a *AOF) Writer() *aof.Log { return a.log }

// MarkLoaded records that the stream up to its current offset was loaded from the file, and by how many
// bytes earlier releases would fall short of that offset.
func (a *AOF) MarkLoaded(drift uint64) { a.existed, a.loaded, a.drift = true, a.Stream.Offset(), drift }

// WasLoaded reports whether the node has started from its append-only files.
func (a *AOF) WasLoaded() bool { return a.existed }

// MarkStamped records that the loaded files have timestamps.
func (a *AOF) MarkStamped() { a.stamped = true }

// JustLoaded reports whether the AOF is enabled and nothing has been added to the replication stream
// since the AOF was loaded.
func (a *AOF) JustLoaded() bool { return a.log != nil && a.loaded == a.Stream.Offset() }

// SetDelay adds a pause before each write (DEBUG AOF-FLUSH-SLEEP).
func (a *AOF) SetDelay(d time.Duration) { a.delay.Store(int64(d)) }

// start begins to append the replication stream, from its current offset, to the given file. The bytes
// in head are written first. The caller passes a nil file if the existing append-only files lack some
// of the data; a new file is then created. The caller must hold the engine lock.
func (a *AOF) start(cfg *conf.NodeConfig, file aof.File, size int64, head []byte) {
	a.Stream.Activate()
	a.Stream.Publish()
	a.configured = aof.PolicyOf(cfg.AppendFsync)
	a.log = aof.StartLog(aof.LogConfig{
		Dir: a.dir, Source: a.Stream.Backlog().Reader(a.Stream.Offset(), nil).Unlimited(), Durable: a.Durable,
		Policy: a.policy(), File: file, Size: size, Head: head, Messages: a.messages(file != nil),
		Stamped:    file != nil && a.stamped,
		Timestamps: func() bool { return a.Config().AOFTimestamps },
		Lazy:       a.skipsSync,
		Delay:      func() time.Duration { return time.Duration(a.delay.Load()) },
		Moved:      a.Synced, Changed: a.writerChanged,
		After: a.ended, Log: a.Log, Waited: a.DiskTimes.AddSince,
	})
	a.ended = a.log.Done()
	if a.failed != nil { // the error of the previous writer, which the new one would never clear
		a.Tasks.Go(a.writerChanged)
	}
}

// messages returns what a writer needs to omit messages. continues is true if it appends to the loaded files.
func (a *AOF) messages(continues bool) aof.Messages {
	m := aof.Messages{
		End:     a.Stream.MessagesEnd,
		EpochAt: func(offset uint64) uint64 { epoch, _ := a.Stream.History().EpochAt(offset); return epoch },
		Durable: a.syncsMessages,
	}
	if continues {
		m.Drift = a.drift
	}
	return m
}

// writerChanged is called when writing the append-only file starts or stops failing. During a failure
// the node refuses new writes. Clients whose writes were executed but still wait for an fsync receive
// the error, because those writes may never reach the disk.
func (a *AOF) writerChanged() {
	a.Mu.Lock()
	defer a.Mu.Unlock()
	var err error
	if a.log != nil {
		err = a.log.Err()
	}
	if a.leaveOverwritten(err) {
		return
	}
	if err == nil && a.failed != nil {
		a.rewrite.forgetFailures()
		a.enforce(a.protection())
	}
	if a.failed == nil {
		a.failingSince = time.Now()
	}
	a.failed = err
	a.Disk.Set(byLog, err)
	a.RefreshFlags()
	a.failReplies()
}

// HistoryMoved is called when the replication ID changes, and records the new ID in the file. If replaced
// is true, the stream has restarted with different data, and new files are created. The engine lock is
// held.
func (a *AOF) HistoryMoved(replaced bool) {
	switch log := a.log; {
	case log == nil || a.Loading.Load():
	case replaced:
		a.start(a.Config(), nil, 0, nil)
		a.rewriteWhenPossible()
	default:
		log.Note(a.Stream.Offset(), aof.AppendPlace(nil, a.Place()))
	}
}

// Place returns the current replication ID, offset and epoch, for recording in the append-only file.
func (a *AOF) Place() aof.Place {
	h := a.Stream.History()
	return aof.Place{ID: h.ID, Offset: a.Stream.Offset(), Epoch: h.DataEpoch()}
}

// fileHeader returns the first bytes of a new incremental file. They contain its replication position, so
// that a load can detect a truncated previous file. On a replica they also select the database, because the
// master sends SELECT only when the database changes.
func (a *AOF) fileHeader(at repl.Cut) (head []byte) {
	place := aof.Place{ID: at.ID, Offset: at.Offset, Epoch: at.Epoch}
	head = aof.AppendPlace(nil, place)
	if a.Unit.Leads || at.DB <= 0 {
		return head
	}
	head = resp.AppendCommand(head, "SELECT", fmt.Sprint(at.DB))
	return aof.AppendPlace(head, place) // repeat the position, since the SELECT must not count toward the stream offset
}

// ConfigChanged applies a new configuration to the file. The engine lock is held.
func (a *AOF) ConfigChanged(next *conf.NodeConfig, changed []string) {
	if a.Fitness.Damaged() { // the files must not change; the repair opens them with the configuration of that time
		return
	}
	switch {
	case !slices.Contains(changed, "appendonly"):
	case next.AppendOnly:
		a.start(next, nil, 0, nil)
		a.rewriteWhenPossible()
	default:
		a.Stop()
	}
	if slices.Contains(changed, "aof-disable-auto-gc") {
		a.dir.SetKeepHistory(next.AOFKeepsHistory)
		a.Tasks.Go(a.dir.Purge)
	}
	if a.log != nil && slices.Contains(changed, "appendfsync") {
		a.configured = aof.PolicyOf(next.AppendFsync)
		a.log.SetPolicy(a.policy())
	}
}

// StartOver drops the part of the stream that waits to be written, and begins new files, as if appendonly
// were turned off and on. The existing files stay until a rewrite has replaced them. The engine lock is held.
func (a *AOF) StartOver() {
	a.Log.Warn("The append-only file cannot be written and is too far behind: it will be rewritten when the disk works again", "err", a.failed)
	a.restart()
}

func (a *AOF) restart() {
	a.Stop()
	a.start(a.Config(), nil, 0, nil)
	a.rewriteWhenPossible()
}

// Stop stops writing the file. It closes the file in the background. The engine lock is held.
func (a *AOF) Stop() {
	if a.rewrite.cancel != nil {
		a.Log.Info("Killing running AOF rewrite child")
		a.rewrite.cancel()
	}
	log, dir := a.log, a.dir
	if log == nil {
		return // the AOF has not been started yet, or Suspend has closed it for truncation
	}
	a.Stopping()
	a.Stream.Publish()
	log.StopAt(a.Stream.Offset())
	a.log, a.failed, a.rewrite.scheduled = nil, nil, false
	a.Disk.Set(byLog, nil)
	a.Durable.Release()
	a.enforce(a.protection()) // a failure may have suspended it
	a.Released()
	a.RefreshFlags()
	a.Tasks.Go(func() {
		_ = closeLog(log)
		dir.DropTemp(log.FileID())
	})
}

// CloseTimeout is how long it may take to close a file.
const CloseTimeout = 30 * time.Second

// ErrStillOpen means that a writer has not closed the append-only file in time. It may still write, or fail to sync,
// so nothing else may open the file until that writer or the process has ended.
var ErrStillOpen = fmt.Errorf("the append-only file could not be closed within %v: check the disk", CloseTimeout)

func closeLog(log *aof.Log) error {
	ctx, cancel := context.WithTimeout(context.Background(), CloseTimeout)
	defer cancel()
	if err := log.Close(ctx); !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return ErrStillOpen
}

// EnsureBase writes the base file if it is still missing, so that a shutdown loses no data. The node has
// already stopped executing commands.
func (a *AOF) EnsureBase() error {
	a.exiting.Store(true)
	defer a.exiting.Store(false)
	for !a.Tasks.Canceled() {
		a.Mu.Lock()
		lacking := a.log != nil && a.log.Fresh()
		busy := a.rewrite.cancel != nil
		a.Mu.Unlock()
		if !lacking {
			return nil
		}
		if !busy {
			a.Log.Info("Writing the initial AOF before exiting.")
			return a.writeBase(a.Tasks.Context())
		}
		_ = engine.Sleep(a.Tasks.Context(), 10*time.Millisecond)
	}
	return a.Tasks.Context().Err()
}

// flushTimeout is how long the final snapshot waits for the append-only file.
const flushTimeout = 5 * time.Second

// Flush writes the rest of the stream before the final snapshot. An earlier release finds no position in a
// file that omits messages, and ignores a snapshot that is older than the file. Errors are left to Close.
func (a *AOF) Flush() {
	a.Mu.Lock()
	if a.log == nil || a.failed != nil {
		a.Mu.Unlock()
		return
	}
	a.Stream.Publish()
	flushed := a.log.Flush(a.Stream.Offset())
	a.Mu.Unlock()
	select {
	case <-flushed:
	case <-time.After(flushTimeout):
	}
}

// Close writes and syncs the rest of the stream and closes the file. It also waits for a writer that was stopped.
func (a *AOF) Close() error {
	a.Mu.Lock()
	log := a.log
	a.Mu.Unlock()
	if log == nil {
		_, err := a.awaitStopped(context.Background())
		return err
	}
	a.Log.Info("Calling fsync() on the AOF file.")
	return closeLog(log)
}

// Info returns the AOF fields of INFO persistence.
func (a *AOF) Info() info.AOF {
	r := &a.rewrite
	f := info.AOF{Enabled: a.log != nil, Failed: a.failed != nil, Rewrite: info.Rewrite{Busy: r.cancel != nil, Scheduled: r.scheduled,
		Failed: r.failed, Failures: r.failures, Count: r.count, Began: r.began, Took: r.took}}
	if a.dir != nil {
		f.Size, f.BaseSize = a.dir.Size()
	}
	if a.log != nil {
		f.Lag = int64(a.Stream.Offset() - a.log.Pos())
		f.SyncPending = a.Durable.Synced() < a.log.Pos()
	}
	return f
}
