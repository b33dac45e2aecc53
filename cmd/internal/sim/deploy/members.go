package deploy

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"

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

// Leave runs `holdfast remove`. If that fails without a refusal, AwaitWhole repeats it.
func (g *Group) Leave(m *Machine) error {
	if !slices.Contains(g.servers(), m) || len(g.servers()) == 1 {
		return errNoNode
	}
	if g.unsettled() != nil {
		return errResizing
	}
	m.leaving = true
	return g.finishRemoval()
}

// finishRemoval removes the machine that is leaving, if there is one.
func (g *Group) finishRemoval() error {
	m := g.find(func(m *Machine) bool { return m.leaving })
	if m == nil {
		return nil
	}
	if g.removing {
		return errResizing
	}
	g.removing = true
	err := g.Operate(actionLimit, func(ctx context.Context) error {
		return serve.Remove(ctx, m.Addr.String(), GroupName, g.Sentinels(), io.Discard)
	})
	g.removing = false
	switch {
	case err == nil || strings.Contains(err.Error(), "is not in the group"):
		g.forget(m)
		return nil
	case strings.Contains(err.Error(), m.NodeAddr()+" (nothing listens there)") && m.halfRemoved && !m.Node.Running():
		return errors.Join(err, g.lendNode(m))
	case strings.Contains(err.Error(), "the sentinel of "):
		m.halfRemoved = true
	case strings.Contains(err.Error(), "policy strict: add a machine") && !m.halfRemoved: // the refusal may last
		m.leaving = false
	}
	return err
}

// lendNode runs the node of a removed machine by hand, until the group has a master. Such a machine stops while its
// node may still hold the only other copy of a write. If the master fails just then, the group asks for that node,
// which serve refuses to start.
func (g *Group) lendNode(m *Machine) error {
	m.Node.launch()
	defer m.Node.Stop()
	return g.Operate(actionLimit, func(ctx context.Context) error {
		return await(ctx, "the removed node has not helped", func() bool { return g.Master() != nil })
	})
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
