package child

import (
	"os"
	"os/exec"
	"reflect"
	"syscall"
	"time"
)

// program starts a simulated process, and calls exited when that has ended.
type program = func(args []string, exited func(status int)) (signal func(syscall.Signal))

var (
	programs = map[string]program{}
	signals  = map[*Process]func(syscall.Signal){}
)

// Install makes p the executable at path.
func (*Spawner) Install(path string, p program) { programs[path] = p }

func (*Spawner) start(cmd *exec.Cmd, _ syscall.Signal, _ time.Duration) (*Process, error) {
	p := &Process{PID: len(signals) + 1, done: make(chan struct{})}
	signals[p] = programs[cmd.Path](cmd.Args[1:], func(status int) {
		p.err = exitError(status)
		close(p.done)
	})
	return p, nil
}

// Signal sends sig unless the child has ended.
func (p *Process) Signal(sig syscall.Signal) error {
	if p.Running() {
		signals[p](sig)
	}
	return nil
}

// exitError returns what exec.Cmd.Wait would. Package os has no constructor for it.
func exitError(status int) error {
	if status == 0 {
		return nil
	}
	state := new(os.ProcessState)
	field := reflect.ValueOf(state).Elem().FieldByName("status")
	*(*syscall.WaitStatus)(field.Addr().UnsafePointer()) = syscall.WaitStatus(status << 8)
	return &exec.ExitError{ProcessState: state}
}
