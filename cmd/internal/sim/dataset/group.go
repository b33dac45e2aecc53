package dataset

import (
	"context"
	"errors"

	"holdfast/backend/client"
	"holdfast/cmd/internal/sim/deploy"
)

// OfGroup returns the data of a group's master.
func OfGroup(g *deploy.Group) (s Set, err error) {
	m := g.Master()
	if m == nil {
		return nil, errors.New("the group has no master")
	}
	err = g.Operate(client.DefaultTimeout, func(ctx context.Context) (err error) {
		s, err = Read(ctx, m.NodeAddr(), g.Spec.Password)
		return err
	})
	return s, err
}
