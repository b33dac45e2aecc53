// Package seccomp finds out whether a system call would end the process.
//
// A filter such as systemd's SystemCallFilter kills the process at a forbidden call, while Docker's returns an error.
// A process can see that it has a filter, but cannot read it. So a child process, which inherits the filter, makes
// the call first. The child is the same executable, and exits in this package's init function.
//
// The child passes invalid arguments, so it does not detect a rule that kills only for certain arguments.
package seccomp

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// childName is the child's argv[0]. Its only argument is the number of the call.
const childName = "holdfast-seccomp-check"

// timeout ends a child that hangs because the filter has killed only its calling thread.
const timeout = 3 * time.Second

func init() {
	if len(os.Args) != 2 || os.Args[0] != childName {
		return
	}
	call, err := strconv.Atoi(os.Args[1])
	if err != nil {
		os.Exit(2)
	}
	_ = unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) // being killed is an answer, and needs no core dump
	_, _, _ = unix.Syscall(uintptr(call), ^uintptr(0), 0, 0)
	os.Exit(0)
}

// checks holds a func() error for each call. A process keeps its filter, so one child for each call is enough.
var checks sync.Map

// Check returns nil if the process survives the system call with this number. The call may still fail. It must have
// no effect with the arguments -1, 0 and 0. Without a filter, Check starts no process.
func Check(call int) error {
	if mode, err := unix.PrctlRetInt(unix.PR_GET_SECCOMP, 0, 0, 0, 0); err == nil && mode == 0 || errors.Is(err, unix.EINVAL) {
		return nil // EINVAL: the kernel has no filters
	}
	check, _ := checks.LoadOrStore(call, sync.OnceValue(func() error { return tryInChild(call) }))
	err := check.(func() error)()
	if _, ran := errors.AsType[*exec.ExitError](err); err != nil && !ran {
		checks.Delete(call) // the child did not start, perhaps for lack of memory, so the next caller tries again
	}
	return err
}

func tryInChild(call int) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	child := exec.CommandContext(ctx, "/proc/self/exe", strconv.Itoa(call)) // valid also after an upgrade has replaced the file
	child.Args[0] = childName
	if err := child.Run(); err != nil {
		return fmt.Errorf("a system call filter seems to forbid it (trial in a child process: %w)", err)
	}
	return nil
}
