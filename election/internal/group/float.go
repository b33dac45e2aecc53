package group

import (
	"cmp"
	"fmt"

	"holdfast/backend/protocol"
	"holdfast/election/topology"
)

// Float gives the floating address to a machine, or to none.
type Float struct {
	topology.Floating
	Why string `json:"why"` // for the event
}

// Needs returns the feature level of this entry.
func (*Float) Needs() protocol.FeatureLevel { return protocol.Release030Level }

func (c *Float) apply(t *turn) error {
	if c.Generation != t.g.Floating.Generation+1 {
		return stale("float", "generation", c.Generation-1, t.g.Floating.Generation)
	}
	t.g.Floating = c.Floating
	t.say(t.g, "+floating-address", fmt.Sprintf("%s %s %s #%s", t.g.Name, c.Address, cmp.Or(c.Holder, "-"), c.Why))
	return nil
}

// Grant tells nodes which machine holds the floating address.
func (g *Group) Grant() protocol.Grant { return g.Floating.In(g.Opened.Epoch).Grant() }
