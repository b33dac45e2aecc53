package harness

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"holdfast/cmd/internal/drill"
	"holdfast/cmd/internal/up"
)

// Signal is syscall.Kill, but fails for PID 0, which a component has while it awaits its restart. The
// kernel would deliver that signal to the test's own process group.
func Signal(pid int, sig syscall.Signal) error {
	if pid == 0 {
		return syscall.ESRCH
	}
	err := syscall.Kill(pid, sig)
	if err == nil && sig == syscall.SIGSTOP {
		AwaitStopped(pid)
	}
	return err
}

// AwaitStopped waits up to two seconds for SIGSTOP to take effect. On a busy machine, a process's other threads still
// answer requests until the one that got the signal is scheduled.
func AwaitStopped(pids ...int) {
	runs := func(pid int) bool {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
		return slices.ContainsFunc(threads, func(file string) bool {
			stat, _ := os.ReadFile(file)
			return bytes.Contains(stat, []byte(") R ")) || bytes.Contains(stat, []byte(") S "))
		})
	}
	for began := time.Now(); slices.ContainsFunc(pids, runs) && time.Since(began) < 2*time.Second; {
		Sleep(1)
	}
}

// Kill sends SIGKILL to a component.
func (c *Cluster) Kill(p up.Process) {
	c.T.Helper()
	if err := Signal(p.PID, syscall.SIGKILL); err != nil {
		c.T.Fatalf("killing %v: %v", p, err)
	}
}

// KillEverything kills `up` and all components, so that none of them saves anything.
func (c *Cluster) KillEverything() {
	c.T.Helper()
	state := c.State()
	c.Cmd.Process.Signal(syscall.SIGSTOP) // suspend `holdfast up`, so that it cannot restart the killed processes
	for _, p := range slices.Concat(state.Sentinels, state.Nodes, state.Proxies) {
		c.Kill(p)
	}
	c.Cmd.Process.Kill()
	<-c.Done
	c.CheckNoneLeft(state)
}

// AwaitRestart waits until `up` has restarted a component, and returns the new process.
func (c *Cluster) AwaitRestart(old up.Process) (now up.Process) {
	c.T.Helper()
	Await(c.T, 20*time.Second, old.Addr+" is started again", func() error {
		s := c.State()
		for _, p := range slices.Concat(s.Nodes, s.Sentinels, s.Proxies) {
			if p.Addr == old.Addr && p.PID != 0 && p.PID != old.PID {
				now = p
				return nil
			}
		}
		return errors.New("it is not")
	})
	return now
}

// BeginSwitchover starts a planned switchover. It retries, because on a busy machine the
// leader may briefly see no replica to promote.
func (c *Cluster) BeginSwitchover() {
	c.T.Helper()
	Await(c.T, 10*time.Second, "a switchover begins", func() error {
		_, err := Do(c.T, 20*time.Second, c.Leader().Addr, "SENTINEL", "FAILOVER", up.Group)
		return err
	})
}

// SwitchMaster repeats a switchover until another node is the master. On a busy machine the replicas may seal so
// late that the old master is chosen again.
func (c *Cluster) SwitchMaster() {
	c.T.Helper()
	old := c.Master().Addr
	Await(c.T, time.Minute, "another master", func() error {
		epoch := c.Epoch()
		c.BeginSwitchover()
		if c.AwaitEpochPast(epoch); c.Master().Addr == old {
			return errors.New("the old one was chosen again")
		}
		return nil
	})
}

// ForceFullResync makes a replica ask for a snapshot while it still has its old data, and returns
// when the master has accepted the request.
func (c *Cluster) ForceFullResync(replica up.Process) {
	c.T.Helper()
	master := c.Master()
	before := c.NumberInInfo(master, "sync_full")
	MustDo(c.T, replica.Addr, "DEBUG", "CHANGE-REPL-ID")
	MustDo(c.T, replica.Addr, "CLIENT", "KILL", "TYPE", "master")
	Await(c.T, 20*time.Second, "a full resync begins", func() error {
		if c.NumberInInfo(master, "sync_full") == before {
			return errors.New("the master counts none")
		}
		return nil
	})
}

// Drill runs `holdfast drill` and returns the outcome of each run.
func (c *Cluster) Drill(kind, flags string) []drill.Outcome {
	c.T.Helper()
	args := append([]string{"drill", kind, "--json", "--dir", c.Opts.Dir}, strings.Fields(flags)...)
	out, stderr, status := Execute(c.T, 5*time.Minute, args...)
	var all []drill.Outcome
	for dec := json.NewDecoder(strings.NewReader(out)); dec.More(); {
		var o drill.Outcome
		if err := dec.Decode(&o); err != nil {
			c.T.Fatalf("%v in %s", err, out)
		}
		c.T.Logf("%s %s: pause %.0f ms, slowest %.0f ms, whole after %.1f s, %d writes, %d reads, errors %v, lost %d, doubled %d, unknown %d (%d applied), stale %d",
			kind, o.Target, o.Pause, o.Slowest, o.Whole/1000, o.Writes, o.Reads, o.Errors, o.Lost, o.Doubled, o.Unknown, o.UnknownApplied, o.Stale)
		all = append(all, o)
	}
	if status != 0 || len(all) == 0 {
		c.T.Fatalf("drill %s: status %d: %s%s", kind, status, out, stderr)
	}
	return all
}

// SwitchOver starts a switchover and waits until the new master serves.
func (s *Scenario) SwitchOver() {
	s.T.Helper()
	e := s.Epoch()
	s.BeginSwitchover()
	s.AwaitEpochPast(e)
}

// Wipe kills a node, deletes its data and waits for its restart.
func (s *Scenario) Wipe(p up.Process) {
	s.T.Helper()
	s.Kill(p)
	entries, _ := os.ReadDir(p.Dir)
	for _, e := range entries {
		if e.Name() != "log" {
			os.RemoveAll(filepath.Join(p.Dir, e.Name()))
		}
	}
	s.AwaitRestart(p)
}

// Freeze sends SIGSTOP to the processes and waits until all their threads have stopped.
func (s *Scenario) Freeze(all ...up.Process) {
	s.T.Helper()
	for _, p := range all {
		if err := Signal(p.PID, syscall.SIGSTOP); err != nil {
			s.T.Fatalf("freezing %v: %v", p, err)
		}
		s.Frozen = append(s.Frozen, p)
	}
	for _, p := range all {
		Await(s.T, 10*time.Second, p.Addr+" has stopped", func() error {
			threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", p.PID))
			for _, file := range threads {
				stat, err := os.ReadFile(file)
				_, rest, _ := strings.Cut(string(stat), ") ")
				if err == nil && !slices.Contains([]string{"T", "Z", "X"}, rest[:1]) {
					return fmt.Errorf("%s is in state %s", file, rest[:1])
				}
			}
			return nil
		})
	}
}

// Thaw resumes processes that Freeze has suspended: the given ones, or all if none is given.
func (s *Scenario) Thaw(only ...up.Process) {
	s.Frozen = slices.DeleteFunc(s.Frozen, func(p up.Process) bool {
		named := len(only) == 0 || slices.Contains(only, p)
		if named {
			Signal(p.PID, syscall.SIGCONT)
		}
		return named
	})
}
