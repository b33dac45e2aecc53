package scriptqueue

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"syscall"
)

// ending is how a script ended: by itself with an exit status, or by a signal.
type ending struct{ signal, status int }

// These are the exit status and the signal that Redis Sentinel reports for a script that could not be
// started.
var (
	cannotExecute = ending{status: 2}
	cannotFork    = ending{signal: 99}
)

// wantsRetry reports whether the script is to be called again.
func (e ending) wantsRetry() bool { return e.signal != 0 || e.status == 1 }

// call runs a job's script in its own process group, and returns when it has ended. The process group
// is killed if the script takes too long or the queue closes. If the sentinel dies, the kernel kills
// the script (Pdeathsig), but not the script's children. Pdeathsig fires when the thread that started
// the script exits, so the goroutine is locked to its thread.
func (q *Queue) call(j *Job) ending {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	ctx, cancel := context.WithTimeout(q.ctx, q.maxRuntime)
	defer cancel()
	cmd := exec.CommandContext(ctx, j.Argv[0])
	cmd.Path, cmd.Args, cmd.Err = j.Argv[0], j.Argv, nil // a name without a slash is a file here, not a command in PATH
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error {
		if q.ctx.Err() == nil {
			q.report("-script-timeout", fmt.Sprintf("%s %d", j.Argv[0], cmd.Process.Pid))
		}
		return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	}
	if err := start(cmd); err != nil {
		q.log.Warn("A script cannot be started: check the sentinel's notification-script or client-reconfig-script", "path", j.Argv[0], "error", err)
		if isTransient(err) {
			return cannotFork
		}
		return cannotExecute
	}
	q.mu.Lock()
	j.PID = cmd.Process.Pid
	q.mu.Unlock()
	_ = cmd.Wait() // ProcessState, read below, has the exit status and the signal
	state := cmd.ProcessState.Sys().(syscall.WaitStatus)
	if state.Signaled() {
		return ending{signal: int(state.Signal())}
	}
	return ending{status: state.ExitStatus()}
}

// isTransient reports whether a later attempt to start the script may succeed: the machine is out of
// memory or processes, or the script file is open for writing.
func isTransient(err error) bool {
	return errors.Is(err, syscall.EAGAIN) || errors.Is(err, syscall.ENOMEM) || errors.Is(err, syscall.ETXTBSY)
}
