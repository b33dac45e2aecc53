package aof

import (
	"errors"
	"io"
)

// ErrOverwritten is the error of a Log whose file no longer ends where the Log has left it, as after a cp onto that
// file. To append would spoil both: the other content, and the Log's writes, which no load would reach.
var ErrOverwritten = errors.New("another program has overwritten the append-only file")

// Overwritten reports whether the next write would fail with ErrOverwritten. It does not wait for a write in
// progress, which makes that check itself.
func (l *Log) Overwritten() bool {
	if !l.fileMu.TryLock() {
		return false
	}
	defer l.fileMu.Unlock()
	mayLook := !l.exclusive.Load() || l.background != nil // the Log keeps its file until a background sync has ended
	return l.overwritten || mayLook && l.checkEnd() != nil
}

// checkEnd precedes each write. It seeks, because that is the cheapest way to learn a file's length.
func (l *Log) checkEnd() error {
	if file, ok := l.file.(io.Seeker); ok && !l.torn && !l.overwritten {
		end, err := file.Seek(0, io.SeekEnd)
		l.overwritten = err == nil && end != l.size
		if l.overwritten {
			_, _ = file.Seek(l.size, io.SeekStart) // the position tells the Disk where the Log has left the file
		}
	}
	if l.overwritten {
		return ErrOverwritten
	}
	return nil
}
