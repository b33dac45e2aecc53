package main

import (
	"fmt"
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"

	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/successor"
)

// launch records how this process was started, so that it can start again. That is the only way to end a
// goroutine that is stuck.
type launch struct {
	program string
	dir     string
	err     error
}

// recordLaunch must be called before the working directory changes.
func recordLaunch() (l launch) {
	l.program, l.err = successor.Program()
	if l.err == nil {
		l.dir, l.err = os.Getwd()
	}
	return l
}

// repeat replaces this process by a new instance of the program, which keeps its process ID. It returns only if that
// fails.
func (l launch) repeat() error {
	err := l.err
	if err == nil {
		err = os.Chdir(l.dir)
	}
	runtime.LockOSThread()
	if err == nil && child.IsService() { // the signal belongs to a thread, and exec keeps only the calling one
		err = unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(syscall.SIGTERM), 0, 0, 0)
	}
	if err == nil {
		err = syscall.Exec(l.program, os.Args, os.Environ())
	}
	return fmt.Errorf("the node cannot restart by itself, so start it again: %w", err)
}
