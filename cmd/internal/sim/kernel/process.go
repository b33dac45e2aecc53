package kernel

import (
	"math/rand/v2"
	"slices"
	"time"
	"unsafe"
)

// Process is a simulated process: a goroutine with its descendants, and their descriptors.
type Process struct {
	Name string

	machine     *Machine
	pid         int
	group       unsafe.Pointer
	descriptors []*description
	done        chan struct{}

	dead                         bool
	freezes, pauses, starvations int
	diskFaults                   int
	callsLeft                    int // until it is killed; 0 if there is no limit
}

var lastPID = 100

// Start runs main as a new process, which ends when main returns. If the machine is off, the process has ended already.
func (m *Machine) Start(name string, main func()) *Process {
	lastPID++
	p := &Process{Name: name, machine: m, pid: lastPID, done: make(chan struct{})}
	p.group = scheduler.NewGroup(p)
	m.processes = append(m.processes, p)
	if p.reschedule(); !m.On() {
		p.Kill()
	}
	defer scheduler.Enter(scheduler.Enter(p.group))
	go func() {
		scheduler.Checkpoint()
		main()
		p.Kill()
	}()
	return p
}

// Run starts a process, and waits until it has ended.
func (m *Machine) Run(name string, main func()) { <-m.Start(name, main).done }

// Run calls f in a new goroutine of the process, like the handler of a signal. It waits until f or the process has ended.
func (p *Process) Run(f func()) {
	returned := make(chan struct{})
	caller := scheduler.Enter(p.group)
	go func() {
		scheduler.Checkpoint()
		f()
		close(returned)
	}()
	scheduler.Enter(caller)
	select {
	case <-returned:
	case <-p.done:
	}
}

func currentProcess() *Process { return scheduler.Owner().(*Process) }

// ID returns what getpid returns in the process.
func (p *Process) ID() int { return p.pid }

// Done returns a channel that is closed when the process has ended.
func (p *Process) Done() <-chan struct{} { return p.done }

// Runs reports whether the process is neither dead nor frozen.
func (p *Process) Runs() bool { return !p.dead && p.freezes == 0 && p.machine.freezes == 0 }

// Impaired reports whether a fault stops or delays the process, or its writes to files.
func (p *Process) Impaired() bool {
	return !p.Runs() || p.pauses+p.starvations+p.diskFaults+p.machine.disk.syncFaults > 0 || p.machine.disk.delay > 0
}

// DiskFails reports whether a fault makes the process's writes to files fail.
func (p *Process) DiskFails() bool { return p.diskFaults > 0 }

// Kill is SIGKILL: the process makes no further system call, and its descriptors are closed.
func (p *Process) Kill() {
	if p.dead {
		return
	}
	p.dead = true
	p.reschedule()
	for fd := range p.descriptors {
		p.close(fd)
	}
	p.machine.processes = without(p.machine.processes, p)
	close(p.done)
}

// KillAtCall kills the process at its nth system call from now. Computing takes no time, so Kill would never strike
// between two steps of one task, such as the writes to two replicas.
func (p *Process) KillAtCall(n int) { p.callsLeft = n }

// Freeze is SIGSTOP. The machine continues to accept connections and data for the process.
func (p *Process) Freeze() (thaw func()) {
	p.freezes++
	p.reschedule()
	return func() {
		p.freezes--
		p.reschedule()
	}
}

// Starve delays single goroutines as an overloaded machine does, each time for up to about longest.
func (p *Process) Starve(longest time.Duration) (end func()) {
	p.starvations++
	var turn *time.Timer
	ended := false
	turn = after(0, func() {
		if p.reschedule(); !ended && !p.dead {
			turn.Reset(rand.N(longest))
		}
	})
	return func() {
		p.starvations--
		ended = true
	}
}

// Throttle is a CPU limit: the process alternates between pausing and running for its quota.
func (p *Process) Throttle(quota, pause time.Duration) (end func()) {
	ended := false
	after(0, func() {
		for ; !ended; time.Sleep(quota) {
			p.pauses++
			p.reschedule()
			time.Sleep(pause)
			p.pauses--
			p.reschedule()
		}
	})
	return func() { ended = true }
}

// FailWrites makes the process's writes to files fail as on a full disk.
func (p *Process) FailWrites() (end func()) {
	p.diskFaults++
	return func() { p.diskFaults-- }
}

// reschedule tells the scheduler whether the goroutines may run.
func (p *Process) reschedule() {
	switch {
	case !p.Runs() || p.pauses > 0:
		scheduler.Hold(p.group, 100)
	case p.starvations > 0:
		scheduler.Hold(p.group, 10)
	default:
		scheduler.Hold(p.group, 0)
	}
}

func without[T comparable](list []T, element T) []T {
	return slices.DeleteFunc(list, func(e T) bool { return e == element })
}
