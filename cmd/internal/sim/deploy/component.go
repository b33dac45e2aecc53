package deploy

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"syscall"

	"holdfast/cmd/internal/serve"
	"holdfast/cmd/internal/sim/kernel"
	"holdfast/cmd/internal/supervise"
	"holdfast/conf"
	"holdfast/election"
)

// Component is a child of a machine's supervisor. If it exits by itself, the supervisor restarts it. If it is killed
// or stopped, it stays down until Start, or until the supervisor restarts all its children.
type Component struct {
	Name  string
	Ports []uint16

	machine *Machine
	main    func(context.Context) error
	process process

	terminated *kernel.Process // the last one that received SIGTERM

	exited  func(status int) // tells the supervisor; nil unless that takes the component for running
	stopped bool             // by Stop
	awaited bool             // the supervisor has told it to stop
	wiped   bool             // the supervisor has yet to write its file again
}

// Process returns the latest process, which may have ended.
func (c *Component) Process() *kernel.Process { return c.process.Process }

// Running reports whether the component has a process.
func (c *Component) Running() bool { return c.process.running() }

// Stopping reports whether the process has received SIGTERM. A proxy then refuses connections while it drains.
func (c *Component) Stopping() bool { return c.Running() && c.process.Process == c.terminated }

// Start ends the effect of a kill or of Stop, unless the machine is off. It does not wait.
func (c *Component) Start() {
	c.stopped = false
	switch m := c.machine; {
	case !m.On() || c.Running():
	case !m.unit.running():
		m.startUnit()
	case c.awaited || c.wiped:
		c.tellSupervisor(1)
	case c.exited != nil:
		c.launch()
	}
}

// Stop sends SIGTERM. It does not wait.
func (c *Component) Stop() {
	c.stopped, c.terminated = true, c.Process()
	c.process.terminate()
}

// Wipe kills the component, and deletes its directory. When serve notices that, it restarts all its children.
func (c *Component) Wipe() {
	c.process.Kill()
	c.wiped = true
	c.machine.lose(c.Name)
}

// spawn starts the component for the supervisor.
func (c *Component) spawn(exited func(status int)) (signal func(syscall.Signal)) {
	c.exited, c.stopped, c.awaited = exited, false, false
	c.launch()
	return c.signal
}

func (c *Component) signal(sig syscall.Signal) {
	switch sig {
	case syscall.SIGKILL:
		c.process.Kill()
		c.tellSupervisor(1)
	case syscall.SIGTERM:
		c.awaited, c.terminated = true, c.Process()
		if c.process.terminate(); !c.Running() {
			c.tellSupervisor(1)
		}
	}
}

func (c *Component) launch() {
	c.process = startProcess(c.machine.Machine, c.Name, func(ctx context.Context) {
		status := c.run(ctx)
		if !c.stopped || c.awaited {
			c.tellSupervisor(status)
		}
	})
}

// exec replaces the component's process, without the supervisor's knowledge. That process calls it, and it does not
// return.
func (c *Component) exec() {
	c.process.Kill()
	c.launch()
	select {}
}

// run returns the exit status.
func (c *Component) run(ctx context.Context) int {
	if c.wiped = !exists(c.file()); c.wiped && len(c.Ports) > 0 { // the agent has neither
		return 1
	}
	err := c.main(ctx)
	if err == nil {
		return 0
	}
	c.log().Error(err.Error())
	if errors.Is(err, election.ErrRemoved) {
		return serve.ExitForGood
	}
	if ctx.Err() == nil && !c.mayFailWith(err) {
		c.machine.group.report(fmt.Errorf("start: the %s of %s has exited: %w", c.Name, c.machine.Name, err))
	}
	if errors.Is(err, conf.ErrDamaged) && c != c.machine.Node {
		return supervise.ExitDamaged
	}
	return 1
}

// mayFailWith reports whether an exit has a cause in the day's faults: a full or failing disk, or committed entries that
// were lost with another sentinel's files.
func (c *Component) mayFailWith(err error) bool {
	return strings.Contains(err.Error(), syscall.ENOSPC.Error()) || strings.Contains(err.Error(), syscall.EIO.Error()) ||
		c.machine.group.lostVotes && strings.Contains(err.Error(), "the leader lacks entries that this sentinel has applied")
}

func (c *Component) tellSupervisor(status int) {
	if exited := c.exited; exited != nil {
		c.exited = nil
		exited(status)
	}
}

// Dir returns the directory of the component.
func (c *Component) Dir() string { return filepath.Join(Dir, c.Name) }

func (c *Component) file() string { return filepath.Join(c.Dir(), c.Name+".toml") }

func (c *Component) log() *slog.Logger { return c.machine.log(c.Name) }
