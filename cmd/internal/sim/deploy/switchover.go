package deploy

import (
	"context"
	"errors"
	"io"
	"slices"

	"holdfast/cmd/internal/switchover"
	"holdfast/cmd/internal/view"
)

// Switch is what `holdfast switchover --to` has reported, beside what has happened.
type Switch struct {
	Err     error
	Reached bool     // the named machine was the master while the command ran
	Skipped *Machine // the old master, if the sentinels' first choice was a third machine, without having waited
}

// SwitchTo runs `holdfast switchover --to`.
func (g *Group) SwitchTo(m *Machine) (s Switch) {
	o := &g.seen
	first, changes := o.served, len(o.masters)
	s.Err = g.Operate(actionLimit, func(ctx context.Context) error {
		asked := view.AskGroup(ctx, GroupName, nil, g.Sentinels())
		return switchover.Run(ctx, &asked, switchover.Options{To: m.NodeAddr()}, io.Discard)
	})
	s.Reached = first.Master.Addr == m.NodeAddr() || slices.Contains(o.masters[changes:], m.NodeAddr())
	if errors.Is(s.Err, switchover.ErrElsewhere) && o.opened == first.Epoch+1 && o.deposed[changes] == "" {
		s.Skipped = g.find(func(old *Machine) bool { return old.NodeAddr() == first.Master.Addr })
	}
	return s
}
