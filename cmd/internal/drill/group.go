package drill

import (
	"context"
	"errors"
	"fmt"

	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/election/topology"
)

// group gives access to the group that `holdfast up` or `holdfast serve` runs in dir, by reading its files
// and querying its components. It caches nothing, because restarted components have new IDs.
type group struct {
	dir     string
	machine *Machine // nil with `holdfast up`
	remote  *Remote  // if not nil, it takes the place of dir
}

func (g *group) state() (*up.State, error) {
	switch {
	case g.remote != nil:
		return g.remote.state(), nil
	case g.machine != nil:
		return g.machine.state(g.dir)
	}
	return up.ReadState(g.dir)
}

func (g *group) name() string {
	switch {
	case g.remote != nil:
		return g.remote.Group
	case g.machine != nil:
		return g.machine.Group
	}
	return up.Group
}

func (g *group) proxies() ([]string, error) {
	s, err := g.state()
	if err != nil {
		return nil, err
	}
	return up.Addrs(s.Proxies), nil
}

func (g *group) topology(ctx context.Context) (*topology.Topology, error) {
	s, err := g.state()
	if err != nil {
		return nil, err
	}
	return view.AskTopology(ctx, up.Addrs(s.Sentinels), g.name())
}

// leader returns the status of the sentinel that is currently the raft leader.
func (g *group) leader(ctx context.Context) (*view.Sentinel, error) {
	s, err := g.state()
	if err != nil {
		return nil, err
	}
	for _, one := range view.All(up.Addrs(s.Sentinels), func(addr string) view.Sentinel { return view.AskSentinel(ctx, addr) }) {
		if one.Err == nil && one.ID == one.Leader {
			return &one, nil
		}
	}
	return nil, errors.New("the sentinels have no leader: check that a majority of them is running")
}

// find returns the process that serves clients at addr.
func (g *group) find(parts []up.Process, addr string) (up.Process, error) {
	for _, p := range parts {
		if p.Addr == addr && p.PID != 0 {
			return p, nil
		}
	}
	if g.machine != nil {
		return up.Process{}, fmt.Errorf("the target is %s, and %w", addr, errElsewhere)
	}
	return up.Process{}, fmt.Errorf("no process of the group runs at %s", addr)
}

// whole returns nil if the group is healthy, and otherwise an error that says what is missing.
func (g *group) whole(ctx context.Context) error {
	s, err := g.state()
	if err != nil {
		return err
	}
	return view.Whole(ctx, g.name(), up.Addrs(s.Nodes), up.Addrs(s.Sentinels), up.Addrs(s.Proxies))
}

// Whole returns nil if the group that `holdfast up` runs in dir is healthy, and otherwise an error
// that says what is missing.
func Whole(ctx context.Context, dir string) error { return (&group{dir: dir}).whole(ctx) }
