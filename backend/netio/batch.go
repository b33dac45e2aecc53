package netio

import (
	"errors"
	"fmt"
	"os"
	"strconv"

	"golang.org/x/sys/unix"

	"holdfast/conf"
)

// Batch switches all threads of the process to SCHED_BATCH (sched(7)), so that arriving input no longer
// preempts a running process. Otherwise the process would wake for each small piece of input, at the cost of
// a context switch, a loop turn and an upstream write. By running after the senders, it handles all their
// input together. An idle core still runs it immediately, but while all are busy it may wait for milliseconds.
//
// Threads with a non-default policy keep it. New threads inherit the policy of their creator.
func Batch() error {
	if err := switchPolicy(unix.SCHED_NORMAL, unix.SCHED_BATCH); err != nil {
		return fmt.Errorf("cannot set the scheduling policy SCHED_BATCH: %w", err)
	}
	return nil
}

// EndBatch undoes Batch, also that of the parent process. It does nothing under another policy.
func EndBatch() error {
	if attr, err := unix.SchedGetAttr(0, 0); err != nil || attr.Policy != unix.SCHED_BATCH {
		return nil
	}
	if err := switchPolicy(unix.SCHED_BATCH, unix.SCHED_NORMAL); err != nil {
		return fmt.Errorf("cannot leave the scheduling policy SCHED_BATCH: %w", err)
	}
	return nil
}

// switchPolicy changes the policy of all threads that have the policy from.
func switchPolicy(from, to uint32) error {
	if err := conf.CheckSystemCall(unix.SYS_SCHED_SETATTR); err != nil {
		return err
	}
	for {
		if changed, err := switchThreads(from, to); err != nil || !changed {
			return err
		}
	}
}

// switchThreads switches the existing threads and reports whether it changed any. Those threads may have
// created others in the meantime.
func switchThreads(from, to uint32) (changed bool, err error) {
	tasks, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return false, err
	}
	for _, task := range tasks {
		tid, err := strconv.Atoi(task.Name())
		if err != nil {
			continue
		}
		attr, err := unix.SchedGetAttr(tid, 0)
		if err == nil && attr.Policy == from {
			changed = true
			attr.Policy, attr.Runtime = to, 0 // 0 keeps the default time slice
			err = unix.SchedSetAttr(tid, attr, 0)
		}
		if err != nil && !errors.Is(err, unix.ESRCH) { // ESRCH only means that the thread has exited
			return changed, err
		}
	}
	return changed, nil
}
