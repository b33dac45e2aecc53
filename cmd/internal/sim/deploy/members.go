package deploy

import (
	"context"
	"errors"
	"io"
	"slices"

	"holdfast/cmd/internal/serve"
	"holdfast/cmd/internal/view"
)

var errResizing = errors.New("another machine is still joining or leaving")

// Join starts a new machine with --join, and waits until the sentinels list its node. After a timeout the machine
// keeps trying.
func (g *Group) Join() error {
	if g.unsettled() != nil {
		return errResizing
	}
	g.resized = true
	m := g.addMachine(false)
	m.Boot()
	return g.Operate(actionLimit, func(ctx context.Context) error {
		return await(ctx, "the machine has not joined yet", func() bool { return g.lists(m) })
	})
}

// Leave runs `holdfast remove`, unless the group needs the machine. If that fails, AwaitWhole repeats it.
func (g *Group) Leave(m *Machine) error {
	fewest := 1
	if g.Spec.Settings["read-policy"] == "replica" {
		fewest = 3 // see serveArgs
	}
	if !slices.Contains(g.servers(), m) || len(g.servers()) <= fewest || g.isIndispensable(m) {
		return errNoNode
	}
	if g.unsettled() != nil {
		return errResizing
	}
	m.leaving = true
	return g.remove(m)
}

func (g *Group) remove(m *Machine) error {
	g.removing = true
	err := g.Operate(actionLimit, func(ctx context.Context) error {
		return serve.Remove(ctx, m.Addr.String(), GroupName, g.Sentinels(), io.Discard)
	})
	if g.removing = false; err == nil {
		g.forget(m)
	}
	return err
}

// FinishRemoval continues a removal that has failed, as docs/maintenance.md says.
func (g *Group) FinishRemoval() error {
	m := g.find(func(m *Machine) bool { return m.leaving })
	switch {
	case m == nil:
		return nil
	case g.removing:
		return errResizing
	case m.departed && !g.lists(m):
		g.forget(m)
		return nil
	case m.departed && g.Master() == nil:
		m.Boot()
	}
	return g.remove(m)
}

// replenish adds a machine if a removal has left too few replicas for write-acks, as `holdfast status` advises.
func (g *Group) replenish() error {
	if g.built == len(g.machines) || len(g.servers()) > g.Spec.writeAcks() {
		return nil
	}
	return g.Join()
}

// unsettled returns a machine that is joining or leaving, or nil. The manual changes one at a time.
func (g *Group) unsettled() *Machine {
	return g.find(func(m *Machine) bool { return m.leaving || m.Node != nil && !g.lists(m) })
}

// lists reports whether the sentinels know the machine's node.
func (g *Group) lists(m *Machine) bool {
	return slices.Contains(view.Members(&g.seen.newest), m.NodeAddr())
}
