package aof

import (
	"context"
	"math"
	"time"
)

// run is the Log's goroutine. It copies the node's write commands from the replication stream to the
// append-only file. It returns when the Log is closed, or when the node discards that stream, as a
// replica does at a full resync. failure is the error with which the Log begins, or nil.
func (l *Log) run(failure error) {
	defer close(l.done)
	defer l.cfg.Source.Close()
	defer l.cancel()
	if l.cfg.After != nil {
		<-l.cfg.After
	}
	l.settle(failure)
	for goOn := true; goOn; {
		// Check whether the Log has ended before l.turn writes, not after, so that data added just
		// before Close is still written.
		ended := l.ended()
		idle, err := l.turn()
		l.settle(err)
		switch {
		case ended && (idle || err != nil):
			goOn = false
		case err != nil:
			if !l.skipCovered() {
				l.pause(retryPeriod)
			}
		case idle:
			goOn = l.await()
		}
	}
	l.end()
}

// begin creates the incremental file if there is none, and writes the pending header and annotations
// (l.head). Without them, a reader would attribute the commands that follow to the wrong replication
// position or database.
func (l *Log) begin() (err error) {
	if l.file == nil {
		if err = l.open(l.cfg.Dir.TempIncr); err == nil {
			l.fileID.Store(l.cfg.Dir.FileID())
		}
	}
	if err == nil && len(l.head) > 0 {
		decoy := l.decoy
		if err = l.put([][]byte{decoy.translate(l.head, l.rotated)}, true); err == nil {
			if l.decoy = decoy; l.stamp != 0 {
				l.stamp = staleStamp // a Place ends the timestamp
			}
		}
	}
	if err == nil {
		l.head, l.rotated = nil, false
	}
	return err
}

// turn performs one iteration of the Log's goroutine: it writes the new part of the stream, runs the
// tasks that are due, and syncs the file if a sync is due. idle reports that nothing is left to do.
func (l *Log) turn() (idle bool, err error) {
	l.slowDown()
	l.fileMu.Lock()
	defer l.fileMu.Unlock()
	defer func() { l.exclusive.Store(err != nil || l.background != nil) }()
	if err := l.begin(); err != nil {
		return false, err
	}
	end := l.published() // read the end offset before calling nextTask: all tasks due before this offset are queued by now, so the write cannot pass one
	if err := l.write(min(end, l.nextTask())); err != nil {
		return false, err
	}
	if l.cfg.Durable.Awaited() == l && !l.is(Always) {
		l.cfg.Moved()
	}
	l.runTasks()
	if err := l.syncIfDue(); err != nil {
		return false, err
	}
	pos := l.cfg.Source.Pos()
	idle = pos >= l.published() && l.nextTask() > pos
	if idle && l.ended() {
		return true, l.sync()
	}
	return idle, nil
}

// published returns the offset up to which the Log may write: the end of the stream, or the limit set
// by StopAt.
func (l *Log) published() uint64 { return min(l.cfg.Source.Published(), l.stop.Load()) }

// slowDown enforces a minimum interval between file writes, unless replies wait for them (appendfsync
// always). It also applies the test delay (LogConfig.Delay).
func (l *Log) slowDown() {
	l.fileMu.Lock()
	pace := writePace
	if l.background != nil {
		pace = overtakenPace
	}
	if l.exclusive.Load() && l.cfg.Durable.Awaited() == l {
		pace = 0 // event loops cannot write, so replies wait for this goroutine
	}
	rest := pace - time.Since(l.lastPut)
	l.fileMu.Unlock()
	if rest > 0 && !l.is(Always) && !l.ended() {
		l.rest(rest)
	}
	if d := l.cfg.Delay(); d > 0 && l.Pos() < l.published() {
		defer l.cfg.Waited(time.Now())
		l.pause(d)
	}
}

// rest waits for d, until wakeUp is called, or until the log is stopped.
func (l *Log) rest(d time.Duration) {
	select {
	case <-l.wake:
	case <-l.closed:
	case <-l.ctx.Done():
	case <-time.After(d):
	}
}

// pause waits for d, or until the log is stopped.
func (l *Log) pause(d time.Duration) {
	select {
	case <-l.closed:
	case <-l.ctx.Done():
	case <-time.After(d):
	}
}

func (l *Log) ended() bool {
	select {
	case <-l.closed:
	case <-l.ctx.Done():
	default:
		return false
	}
	return true
}

func (l *Log) nextTask() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.tasks) == 0 {
		return math.MaxUint64
	}
	return l.tasks[0].at
}

// runTasks runs the queued tasks that are due. A task is due once the Log has written the replication
// stream up to the task's offset.
func (l *Log) runTasks() {
	for {
		l.mu.Lock()
		if len(l.tasks) == 0 || l.tasks[0].at > l.cfg.Source.Pos() {
			l.mu.Unlock()
			return
		}
		o := l.tasks[0]
		l.tasks = l.tasks[1:]
		l.mu.Unlock()
		o.done <- o.do()
	}
}

// await sleeps until the Log has work to do. It returns false if the node has replaced the replication
// stream that the Log reads, because no more data will then arrive.
func (l *Log) await() bool {
	ctx := l.ctx
	if at, due := l.nextSync(); due {
		until, cancel := context.WithDeadline(l.ctx, at)
		defer cancel()
		ctx = until
	}
	err := l.cfg.Source.Wait(ctx)
	return err == nil || ctx.Err() != nil && l.ctx.Err() == nil
}

// nextSync returns when the file must next be synced to disk. due is false while a background sync is
// running, because that sync wakes the Log's goroutine when it ends.
func (l *Log) nextSync() (at time.Time, due bool) {
	l.fileMu.Lock()
	defer l.fileMu.Unlock()
	return l.lastSync.Add(syncPeriod), l.unsynced && !l.is(Never) && l.background == nil
}
