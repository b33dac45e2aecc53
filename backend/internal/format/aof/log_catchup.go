package aof

// catchUp writes pending data to the append-only file directly from the calling event loop (see
// DurableOffset.CatchUp). It does nothing while the Log's background goroutine has reserved the file
// (l.exclusive). An event loop may thus wait for a write, but never for an fsync.
//
// If the write fails, the log's goroutine tries again and reports the error.
func (l *Log) catchUp() {
	if l.is(Always) || l.cfg.Delay() > 0 || l.exclusive.Load() || l.Pos() >= l.published() {
		return
	}
	l.fileMu.Lock()
	defer l.fileMu.Unlock()
	if l.exclusive.Load() {
		return
	}
	clean := !l.unsynced
	err := l.write(min(l.published(), l.nextTask()))
	if err != nil {
		l.exclusive.Store(true)
	}
	switch {
	case err != nil: // wake the Log's goroutine: until it reports the error, clients get replies to writes that may be lost
		l.wakeUp()
	case clean: // this is the first write since the last fsync: wake the Log's goroutine, so that it schedules the next fsync
		l.cfg.Source.Interrupt()
	}
}

// withoutLock calls f, which may take long, on the log's goroutine. f runs without fileMu, but no
// other goroutine uses the file meanwhile.
func (l *Log) withoutLock(f func() error) error {
	l.exclusive.Store(true)
	l.fileMu.Unlock()
	err := f()
	l.fileMu.Lock()
	l.exclusive.Store(l.background != nil)
	return err
}

// open switches to the new file that create returns.
func (l *Log) open(create func() (File, error)) error {
	return l.withoutLock(func() error {
		f, err := create()
		if err == nil {
			l.file = f
		}
		return err
	})
}
