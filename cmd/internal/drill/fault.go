package drill

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"time"

	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/view"
	"holdfast/election/topology"
)

// Fault is a way to break a group.
type Fault struct {
	Name string
	Help string

	strike func(ctx context.Context, g *group) (*strike, error)
}

// strike is an injected fault.
type strike struct {
	target  string                      // host:port of the affected component
	serving func(context.Context) error // returns nil once the group serves again
	undo    func()                      // resumes a process that the fault suspended with SIGSTOP; safe to call twice
}

// Faults lists all available faults.
var Faults = []*Fault{
	{"kill-master", "kill -9 the master", killMaster},
	{"freeze-master", "pause the master (SIGSTOP) and resume it once a new master serves", freezeMaster},
	{"switchover", "ask for a planned change of master (SENTINEL FAILOVER)", switchover},
	{"kill-sentinel", "kill -9 the sentinel leader", killSentinel},
}

// Find returns the fault of that name; the error lists the valid names.
func Find(name string) (*Fault, error) {
	var names []string
	for _, f := range Faults {
		if f.Name == name {
			return f, nil
		}
		names = append(names, f.Name)
	}
	return nil, fmt.Errorf("unknown drill %q; choose one of %s", name, strings.Join(names, ", "))
}

func killMaster(ctx context.Context, g *group) (*strike, error) {
	return signalMaster(ctx, g, syscall.SIGKILL, func(int) {})
}

func freezeMaster(ctx context.Context, g *group) (*strike, error) {
	return signalMaster(ctx, g, syscall.SIGSTOP, func(pid int) { syscall.Kill(pid, syscall.SIGCONT) })
}

func signalMaster(ctx context.Context, g *group, sig syscall.Signal, undo func(pid int)) (*strike, error) {
	topo, err := g.topology(ctx)
	if err != nil {
		return nil, err
	}
	state, err := g.state()
	if err != nil {
		return nil, err
	}
	master, err := g.find(state.Nodes, topo.Master.Addr)
	if err != nil {
		return nil, err
	}
	if err := syscall.Kill(master.PID, sig); err != nil {
		return nil, fmt.Errorf("cannot signal the master, process %d: %w", master.PID, err)
	}
	return &strike{target: master.Addr, serving: g.servesPast(topo.Epoch), undo: sync.OnceFunc(func() { undo(master.PID) })}, nil
}

// servesPast returns a check that succeeds once a master is serving in an epoch above the given one,
// that is, once a failover or switchover has completed.
func (g *group) servesPast(epoch uint64) func(context.Context) error {
	return func(ctx context.Context) error {
		topo, err := g.topology(ctx)
		switch {
		case err != nil:
			return err
		case topo.Phase != topology.Stable:
			return fmt.Errorf("no master accepts writes yet: the group is in phase %s: %s", topo.Phase, topo.Reason)
		case topo.Epoch <= epoch:
			return fmt.Errorf("no new master has taken over: the group is still in epoch %d", topo.Epoch)
		}
		return nil
	}
}

// switchover sends SENTINEL FAILOVER to each sentinel in turn until one accepts. Sentinels refuse it
// for a few seconds after a failover, so it retries for up to switchoverWait.
func switchover(ctx context.Context, g *group) (*strike, error) {
	topo, err := g.topology(ctx)
	if err != nil {
		return nil, err
	}
	state, err := g.state()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, switchoverWait)
	defer cancel()
	for {
		var refused error
		for _, s := range state.Sentinels {
			if refused = failover(ctx, s.Addr, g.name()); refused == nil {
				return &strike{target: topo.Master.Addr, serving: g.servesPast(topo.Epoch), undo: func() {}}, nil
			}
		}
		if !poll.Sleep(ctx, 100*time.Millisecond) {
			return nil, refused
		}
	}
}

// switchoverWait is how long a drill keeps retrying a SENTINEL FAILOVER that is refused. On a busy
// machine the sentinel leader may briefly lose contact with a replica, or may still be adding it to
// the group.
const switchoverWait = 10 * time.Second

func failover(ctx context.Context, sentinel, group string) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	c, err := view.DialSentinel(ctx, sentinel)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Do(ctx, "SENTINEL", "FAILOVER", group)
	return err
}

func killSentinel(ctx context.Context, g *group) (*strike, error) {
	leader, err := g.leader(ctx)
	if err != nil {
		return nil, err
	}
	state, err := g.state()
	if err != nil {
		return nil, err
	}
	process, err := g.find(state.Sentinels, leader.Addr)
	if err != nil {
		return nil, err
	}
	if err := syscall.Kill(process.PID, syscall.SIGKILL); err != nil {
		return nil, fmt.Errorf("cannot kill the sentinel leader, process %d: %w", process.PID, err)
	}
	return &strike{target: leader.Addr, undo: func() {}, serving: func(ctx context.Context) error {
		next, err := g.leader(ctx)
		if err == nil && next.Term <= leader.Term {
			err = errors.New("no sentinel leader was elected in a later term than that of the killed leader")
		}
		return err
	}}, nil
}
