package aof

import (
	"errors"
	"fmt"
	"time"
)

// write appends the replication stream to the file up to the offset stop, which is the end of a
// command or transaction.
func (l *Log) write(stop uint64) error {
	defer func() { clear(l.stream); clear(l.pieces) }()
	for from := l.cfg.Source.Pos(); from < stop; from = l.cfg.Source.Pos() {
		var n int
		if l.stream, n = l.cfg.Source.Peek(l.stream[:0], stop); n == 0 {
			return nil // the node has replaced its replication stream, so there is nothing more to read
		}
		var err error
		stamp := l.stamp
		if from < l.cfg.Messages.End() || l.tally.length > 0 {
			n, err = l.writeOmitting(l.stream)
		} else {
			l.pieces = append(l.appendStamp(l.pieces[:0]), l.stream...)
			err = l.put(l.pieces, true)
		}
		if err != nil {
			l.stamp = stamp
			return err
		}
		l.cfg.Source.Advance(n)
		l.pos.Store(from + uint64(n))
	}
	return nil
}

// put appends pieces, which hold complete commands, transactions or annotations, to the file as one batch. If the
// write fails, put truncates the partial data. content is false if the pieces stand only for messages.
func (l *Log) put(pieces [][]byte, content bool) error {
	defer l.cfg.Waited(time.Now())
	if err := l.checkEnd(); err != nil {
		return err
	}
	if l.torn {
		if err := l.file.Truncate(l.size); err != nil {
			return fmt.Errorf("Could not remove short write from the append-only file: %w", err)
		}
		l.torn = false
	}
	if err := l.tally.repair(l.file, l.size, nil); err != nil {
		return err
	}
	if l.unsynced && l.is(Always) && !l.cfg.Lazy() && !l.Fresh() { // a power failure may tear only the last batch
		if err := l.file.Sync(); err != nil {
			return l.syncFailed(err)
		}
	}
	beforeLast := l.frame(pieces)
	n, err := writePieces(l.file, l.framed)
	clear(l.framed)
	if err != nil {
		l.torn = l.file.Truncate(l.size) != nil
		return err
	}
	l.cfg.Dir.size.Add(n)
	l.size += n
	l.tally = tally{sum: beforeLast}
	l.wrote(content)
	return nil
}

// frame sets l.framed to the batch of pieces. It returns the checksum before the last piece, which may be a tally.
func (l *Log) frame(pieces [][]byte) (beforeLast checksum) {
	var final []byte
	if l.tally.raised {
		final = appendFinal(l.final[:0], l.tally.covers)
	}
	sum, length := seed(l.size).with(final), len(final)
	for _, p := range pieces {
		beforeLast, sum, length = sum, sum.with(p), length+len(p)
	}
	head := append(appendHeader(l.frames[:0], l.size, int64(length), 1), final...)
	l.framed = append(append(append(l.framed[:0], head), pieces...), appendTrailer(head[len(head):], trailerMark, sum))
	return beforeLast
}

// wrote notes that the file has changed, and whether that calls for a sync.
func (l *Log) wrote(content bool) {
	l.lastPut = time.Now()
	if !content && l.is(Always) && !l.cfg.Messages.Durable() {
		l.loose = true
	} else if !l.unsynced {
		l.unsynced = true
		if l.is(EverySecond) && time.Since(l.lastSync) > syncPeriod {
			l.lastSync = l.lastPut // schedule the next sync one second after this write, however old the last sync is
		}
	}
}

func (l *Log) syncIfDue() error {
	if err := l.endBackgroundSync(false); err != nil {
		return err
	}
	switch {
	case !l.unsynced, l.is(Never):
		l.publish()
		return nil
	case l.is(EverySecond) && time.Since(l.lastSync) < syncPeriod:
		return nil
	case l.cfg.Lazy():
		l.lastSync = time.Now() // no-appendfsync-on-rewrite: skip this sync and check again after syncPeriod
		l.publish()
		return nil
	case l.is(EverySecond):
		l.syncInBackground()
		return nil
	}
	return l.sync()
}

// sync makes the written part of the stream durable.
func (l *Log) sync() error {
	if err := l.endBackgroundSync(true); err != nil {
		return err
	}
	if !l.unsynced && !l.loose {
		l.publish()
		return nil
	}
	defer l.cfg.Waited(time.Now())
	if err := l.withoutLock(l.file.Sync); err != nil {
		return l.syncFailed(err)
	}
	l.unsynced, l.loose, l.onDisk, l.lastSync = false, false, l.cfg.Source.Pos(), time.Now()
	l.publish()
	return nil
}

func (l *Log) syncFailed(err error) error {
	l.cfg.Dir.stored.Store(false)
	l.mu.Lock()
	l.suspect, l.lost, l.fresh = true, true, true
	l.mu.Unlock()
	return fmt.Errorf("Fail to fsync the AOF file: %w", err)
}

// publish stores in cfg.Durable the replication offset up to which the file is on disk. Once an fsync
// of the current file has failed, nothing more in that file counts as durable.
func (l *Log) publish() {
	h := l.cfg.Durable
	l.mu.Lock()
	if !l.unsynced { // no commands were written since the last fsync, so all commands read so far are on disk
		l.onDisk = l.cfg.Source.Pos()
	}
	moved := h.update(l, func() {
		if !l.fresh {
			h.synced.Store(l.onDisk)
		}
		if l.is(Always) && !l.lost {
			upTo := l.onDisk
			if l.cfg.Lazy() {
				upTo = l.cfg.Source.Pos()
			}
			h.releasable.Store(upTo)
		}
	})
	l.mu.Unlock()
	if moved {
		l.cfg.Moved()
	}
}

// rotate begins a new file. It syncs the old one first, because only the last file may be truncated by
// a crash.
func (l *Log) rotate(head []byte) error {
	if err := errors.Join(l.begin(), l.checkEnd()); err != nil {
		return err
	}
	_ = l.sync() // the error can be ignored: it sets l.fresh, so the next file stays out of the manifest until a rewrite has written a new base file
	next := l.cfg.Dir.NextIncr
	if l.Fresh() {
		next = l.cfg.Dir.TempIncr
	}
	old := l.file
	if err := l.open(next); err != nil {
		return err
	}
	_ = l.withoutLock(old.Close) // ignore the error: the old file is already synced or no longer needed
	l.size, l.torn, l.unsynced, l.stamp = 0, false, false, 0
	l.fileID.Store(l.cfg.Dir.FileID())
	l.mu.Lock()
	l.suspect = false
	l.mu.Unlock()
	l.head, l.rotated, l.tally, l.decoy.set = head, true, tally{}, false
	return l.begin()
}

// settle stores the result of an iteration of run for Log.Err, and logs errors and recoveries. A write
// error is cleared by the next successful write. A sync error remains until a rewrite.
func (l *Log) settle(err error) {
	l.mu.Lock()
	if err == nil && l.lost {
		l.mu.Unlock()
		return
	}
	before := l.err
	l.err = err
	l.mu.Unlock()
	switch {
	case err != nil:
		l.cfg.Log.Warn("Error writing to the AOF file: " + err.Error())
		l.cfg.Changed()
	case before != nil:
		l.cfg.Log.Warn("AOF write error looks solved, Holdfast can write again.")
		l.cfg.Changed()
	}
}

// end closes the append-only file. Operations that are still queued in l.tasks fail with an error.
func (l *Log) end() {
	l.mu.Lock()
	orders := l.tasks
	l.tasks, l.stopped = nil, true
	l.mu.Unlock()
	for _, o := range orders {
		o.done <- errClosed
	}
	l.fileMu.Lock()
	_ = l.endBackgroundSync(true)
	l.exclusive.Store(true) // keeps event loops from ever writing to the file again
	l.fileMu.Unlock()
	if l.file != nil {
		if l.file.Sync() != nil {
			l.cfg.Dir.stored.Store(false)
		}
		_ = l.file.Close()
	}
}

var errClosed = errors.New("the append-only file was closed before the operation could finish")
