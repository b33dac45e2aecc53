package floating

import (
	"context"
	"net/netip"
	"time"
)

// hider is an Agent that can keep a returning holder from drawing its successor's clients.
type hider interface {
	// HoldInDoubt is Hold, but takes addr off the interface if no neighbor answers. Holds still reports it.
	HoldInDoubt(ctx context.Context, addr netip.Addr) error
}

// renew has the agent hold the address.
func (k *Keeper) renew(ctx context.Context) error {
	k.mu.Lock()
	inDoubt := k.tenure.IsInDoubt(time.Now())
	k.mu.Unlock()
	if agent, ok := k.Agent.(hider); ok && inDoubt {
		return agent.HoldInDoubt(ctx, k.address)
	}
	return k.Agent.Hold(ctx, k.address)
}
