// Package child starts processes that exit with this one, and measures their CPU and memory use.
//
// The kernel sends a child SIGKILL when this process dies for any reason, including kill -9; a child of
// StartService gets SIGTERM. Grandchildren are not covered.
package child

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/process"
)

// Process is a child process. A goroutine collects its exit status, so that it never stays a
// zombie.
type Process struct {
	PID  int
	done chan struct{}
	err  error // exit error; valid once done is closed
}

// Start starts cmd so that it ends with this process. The child gets a process group of its
// own: Ctrl-C at the terminal reaches only this process, which then stops its children in the
// order it wants.
func Start(cmd *exec.Cmd) (*Process, error) { return Inheriting.Start(cmd) }

// Spawner starts children from one thread, whose capabilities they inherit.
type Spawner struct {
	prepare func() // runs on the thread before the first start
	once    sync.Once
	work    chan func()
}

var (
	// Inheriting starts children with the privileges of this process.
	Inheriting = &Spawner{prepare: func() {}}
	// Unprivileged starts children without CAP_NET_ADMIN and CAP_NET_RAW.
	Unprivileged = &Spawner{prepare: dropNetworkCapabilities}
)

// Start is like the function Start.
func (s *Spawner) Start(cmd *exec.Cmd) (*Process, error) { return s.start(cmd, syscall.SIGKILL, 0) }

// StartService is Start for a child that has to stop cleanly: it gets SIGTERM when this process dies.
//
// slack sets the child's timer slack: how late its threads may wake from a sleep. A larger value lets
// the kernel wake them less often, above all the Go runtime's monitor thread, which sleeps for 20 µs
// at a time.
func (s *Spawner) StartService(cmd *exec.Cmd, slack time.Duration) (*Process, error) {
	cmd.Env = append(cmd.Environ(), process.ServiceMark+"=1")
	return s.start(cmd, syscall.SIGTERM, slack)
}

// IsService reports whether StartService started this process. Such a process must not treat a second
// SIGTERM as a request to exit immediately, because the kernel may send the signal once for each
// thread of the dying parent.
func IsService() bool { return os.Getenv(process.ServiceMark) != "" }

func (s *Spawner) start(cmd *exec.Cmd, onParentDeath syscall.Signal, slack time.Duration) (*Process, error) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = new(syscall.SysProcAttr)
	}
	cmd.SysProcAttr.Pdeathsig = onParentDeath
	cmd.SysProcAttr.Setpgid = true
	err := s.onThread(func() error {
		// The child inherits the timer slack; 0 selects the default. It is only a hint, so errors are ignored.
		_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(slack), 0, 0, 0)
		return cmd.Start()
	})
	if err != nil {
		return nil, err
	}
	p := &Process{PID: cmd.Process.Pid, done: make(chan struct{})}
	go func() {
		p.err = cmd.Wait()
		close(p.done)
	}()
	return p, nil
}

// onThread runs f on a thread that lives as long as the process. The kernel sends the parent-death signal
// when the *thread* that started a child ends, and the runtime may end any thread but one that is locked
// permanently.
func (s *Spawner) onThread(f func() error) error {
	s.once.Do(func() {
		s.work = make(chan func())
		go func() {
			runtime.LockOSThread()
			s.prepare()
			for f := range s.work {
				f()
			}
		}()
	})
	result := make(chan error, 1)
	s.work <- func() { result <- f() }
	return <-result
}

// Done is closed when the child has ended.
func (p *Process) Done() <-chan struct{} { return p.done }

// Err returns how the child ended, nil for exit status 0; call it after Done.
func (p *Process) Err() error { return p.err }

// Running reports whether the child has not ended yet.
func (p *Process) Running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// Signal sends sig unless the child has ended.
func (p *Process) Signal(sig syscall.Signal) error {
	if !p.Running() {
		return nil
	}
	if err := syscall.Kill(p.PID, sig); err != nil && !errors.Is(err, syscall.ESRCH) {
		return err
	}
	return nil
}

// Stop sends SIGTERM to the child and waits for it to exit. It sends SIGKILL if the timeout (patience)
// expires or ctx is done first. It begins with SIGCONT, so that a suspended child can handle SIGTERM.
func (p *Process) Stop(ctx context.Context, patience time.Duration) {
	p.Signal(syscall.SIGCONT)
	p.Signal(syscall.SIGTERM)
	select {
	case <-p.done:
		return
	case <-ctx.Done():
	case <-time.After(patience):
	}
	p.Signal(syscall.SIGKILL)
	<-p.done
}

// Resident returns how much of the machine's memory a process uses, in bytes.
func Resident(pid int) (int64, error) {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0, err
	}
	var size, resident int64
	if _, err := fmt.Sscan(string(raw), &size, &resident); err != nil {
		return 0, fmt.Errorf("/proc/%d/statm: %w", pid, err)
	}
	return resident * int64(os.Getpagesize()), nil
}

// CPU returns the user and system CPU time of a process, including its exited threads. It reads the process's
// CPU clock (clock_getcpuclockid(3)), which has nanosecond resolution, unlike /proc/PID/stat.
func CPU(pid int) (time.Duration, error) {
	const scheduled = 2 // CPUCLOCK_SCHED
	var ts unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|scheduled), &ts); err != nil {
		return 0, err
	}
	return time.Duration(ts.Nano()), nil
}
