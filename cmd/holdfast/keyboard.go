package main

import (
	"context"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/cmd/internal/poll"
)

// keyWait is how soon readKeys notices the end of its context, or a move to the foreground.
const keyWait = 100 * time.Millisecond

// untilQuit returns a context that also ends when the user types q. The function stop restores the terminal.
func untilQuit(ctx context.Context) (_ context.Context, stop func()) {
	ctx, quit := context.WithCancel(ctx)
	var reader sync.WaitGroup
	reader.Go(func() {
		for ; ctx.Err() == nil; poll.Sleep(ctx, keyWait) {
			if signal := readKeys(ctx, quit); signal != 0 {
				signalJob(signal)
			}
		}
	})
	return ctx, func() { quit(); reader.Wait() }
}

// readKeys reads single keys while this job has the terminal, and calls quit on q. It returns the signal of Ctrl-C,
// Ctrl-\ or Ctrl-Z, or 0. If the terminal sent these signals itself, the shell could take it back before it is restored.
func readKeys(ctx context.Context, quit func()) unix.Signal {
	saved, ok := terminalMode()
	if !ok {
		return 0
	}
	keys := saved
	keys.Lflag &^= unix.ICANON | unix.ECHO | unix.ISIG
	keys.Cc[unix.VMIN], keys.Cc[unix.VTIME] = 0, 0 // a read never blocks
	_ = unix.IoctlSetTermios(unix.Stdin, unix.TCSETS, &keys)
	signals := map[byte]unix.Signal{saved.Cc[unix.VINTR]: unix.SIGINT, saved.Cc[unix.VQUIT]: unix.SIGQUIT, saved.Cc[unix.VSUSP]: unix.SIGTSTP, 0: 0}
	for {
		_, _ = unix.Poll([]unix.PollFd{{Fd: int32(unix.Stdin), Events: unix.POLLIN}}, int(keyWait.Milliseconds()))
		if mode, ok := terminalMode(); !ok || mode != keys { // the shell has taken the terminal, as after SIGSTOP
			return 0
		}
		var key [1]byte
		if _, _ = unix.Read(unix.Stdin, key[:]); key[0] == 'q' {
			quit()
		}
		if ctx.Err() != nil || signals[key[0]] != 0 {
			_ = unix.IoctlSetTermios(unix.Stdin, unix.TCSETS, &saved)
			return signals[key[0]]
		}
	}
}

// terminalMode returns the terminal's mode, if standard input and output are the terminal and this job is in its
// foreground. A background job would be stopped by a read, and one in a pipeline would take a pager's keys.
func terminalMode() (_ unix.Termios, ok bool) {
	for _, fd := range []int{unix.Stdin, unix.Stdout} {
		if job, err := unix.IoctlGetUint32(fd, unix.TIOCGPGRP); err != nil || int(job) != unix.Getpgrp() {
			return unix.Termios{}, false
		}
	}
	mode, err := unix.IoctlGetTermios(unix.Stdin, unix.TCGETS)
	return *mode, err == nil
}

// signalJob signals the whole job, as the terminal would. Unblocking a pending signal delivers it at once, so this
// thread cannot change the terminal again before the process stops.
func signalJob(signal unix.Signal) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var set unix.Sigset_t
	set.Val[0] = 1 << (signal - 1)
	_ = unix.PthreadSigmask(unix.SIG_BLOCK, &set, nil)
	_ = unix.Kill(0, signal)
	_ = unix.PthreadSigmask(unix.SIG_UNBLOCK, &set, nil)
}
