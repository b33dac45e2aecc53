package aof

import (
	"errors"
	"slices"
)

// A full disk may have room for a new base file, but not for the commands that the Log still has to append,
// which can be far larger than the data. A rewrite that waited for the Log to reach its rotation would then
// wait for ever, although only that rewrite can free the space. The Log therefore skips the commands that a
// finished base file contains:
//
//  1. It skips only after a failed write, and only once the base file is complete and synced (Cover). Until
//     then it keeps trying to append, which needs less space if the data is large.
//  2. It never writes to the old file again. The listed files stay a loadable, older state until Dir.Commit
//     replaces them.
//  3. Nothing more counts as durable, and Err keeps reporting the failure, until BaseWritten.

var errSkipped = errors.New("the append-only file cannot be written, and is being replaced")

// Cover tells the Log that the base file for a rotation is on disk. rotated is the result of Rotate.
func (l *Log) Cover(rotated <-chan error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(l.tasks, func(t task) bool { return t.done == rotated }); i >= 0 {
		l.tasks[i].covered = true
	}
}

// Withdraw cancels a rotation that has not begun. Otherwise every rewrite that fails on a full disk would
// add an incremental file later.
func (l *Log) Withdraw(rotated <-chan error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tasks = slices.DeleteFunc(l.tasks, func(t task) bool { return t.done == rotated })
}

// skipCovered moves the Log to the offset of a rotation whose base file is on disk, and reports whether it
// did. The Log's goroutine calls it after a failed write.
func (l *Log) skipCovered() bool {
	l.fileMu.Lock()
	defer l.fileMu.Unlock()
	at, found := l.dropCoveredTasks()
	if !found {
		return false
	}
	_ = l.endBackgroundSync(true) // the base file replaces this file, so its errors no longer matter
	if old := l.file; old != nil {
		_ = l.withoutLock(func() error { return errors.Join(old.Sync(), old.Close()) })
	}
	l.exclusive.Store(true) // event loops must not write before begin has created the next file
	l.file, l.head, l.size, l.torn, l.unsynced = nil, nil, 0, false, false
	l.tally, l.loose = tally{}, false
	_, n := l.cfg.Source.Peek(nil, at)
	l.cfg.Source.Advance(n)
	l.pos.Store(l.cfg.Source.Pos())
	return true
}

// dropCoveredTasks fails the tasks that precede a covered rotation, and returns the rotation's offset.
func (l *Log) dropCoveredTasks() (at uint64, found bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.tasks, func(t task) bool { return t.covered })
	if i < 0 || l.tasks[i].at > l.published() {
		return 0, false
	}
	for _, t := range l.tasks[:i] {
		t.done <- errSkipped
	}
	l.tasks, l.fresh, l.lost = l.tasks[i:], true, true
	l.tasks[0].covered = false
	return l.tasks[0].at, true
}
