package aof

import "time"

// backgroundSync is an fsync that runs while the log continues writing. It is used for appendfsync
// everysec: no reply waits for it, and written bytes survive a process crash however slow the disk is.
// Every sync finishes before its file is closed.
type backgroundSync struct {
	pos  uint64 // replication offset up to which this sync makes the stream durable
	size int64  // size of the file in bytes when the sync began
	done chan error
}

// syncInBackground begins a sync, unless one is in progress.
func (l *Log) syncInBackground() {
	if l.background != nil {
		return
	}
	b, file := &backgroundSync{l.cfg.Source.Pos(), l.size, make(chan error, 1)}, l.file
	l.background, l.lastSync = b, time.Now()
	l.exclusive.Store(true)
	go func() {
		b.done <- file.Sync()
		l.cfg.Source.Interrupt()
	}()
}

// endBackgroundSync records the result of a background sync that has finished. If wait is true, it
// first waits for a running sync to finish.
func (l *Log) endBackgroundSync(wait bool) error {
	if l.background == nil || !wait && len(l.background.done) == 0 {
		return nil
	}
	b := l.background
	err := l.withoutLock(func() error { return <-b.done })
	l.background = nil
	if err != nil {
		return l.syncFailed(err)
	}
	l.onDisk = b.pos
	l.unsynced = l.size > b.size || l.cfg.Source.Pos() > b.pos
	l.publish()
	return nil
}
