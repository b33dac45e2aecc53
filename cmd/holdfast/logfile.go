package main

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"holdfast/cmd/internal/journal"
	"holdfast/conf"
)

// logFile is a log writer that reopens its path if the file was renamed or removed. As with Redis, logrotate
// therefore does not need to send a signal.
type logFile struct {
	path string

	mu     sync.Mutex
	file   *os.File    // nil until the disk has allowed opening it
	opened os.FileInfo // identity of the open file, compared with the file at path to detect rotation
}

// openWait is how long a start waits for the logfile. After that only Write waits for it.
const openWait = time.Second

// openLogFile opens a file that stays open until the process exits.
func openLogFile(name string) (*logFile, error) {
	path, err := filepath.Abs(name)
	if err != nil {
		return nil, err
	}
	l := &logFile{path: path}
	result := make(chan error, 1)
	l.mu.Lock()
	go func() {
		defer l.mu.Unlock()
		err := l.open()
		if conf.Unwritable(err) {
			fmt.Fprintf(journal.At(os.Stderr, slog.LevelWarn), "Logging to standard error until the logfile can be opened: %v\n", err)
			err = nil
		}
		result <- err
	}()
	select {
	case err = <-result:
	case <-time.After(openWait):
	}
	return l, err
}

// open opens l.path and makes it the current log file. After an error the previous file remains in
// use.
func (l *logFile) open() error {
	file, err := os.OpenFile(l.path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	opened, err := file.Stat()
	if err != nil {
		file.Close()
		return err
	}
	if l.file != nil {
		l.file.Close()
	}
	l.file, l.opened = file, opened
	return nil
}

// Write implements io.Writer.
func (l *logFile) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if current, err := os.Stat(l.path); err != nil || !os.SameFile(current, l.opened) {
		_ = l.open() // if reopening fails, for example for lack of descriptors, the line goes to the old file
	}
	if l.file == nil {
		return os.Stderr.Write(line)
	}
	return l.file.Write(line)
}
