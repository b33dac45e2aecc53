package floating

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"holdfast/election/topology"
)

const roundTimeout = 5 * time.Second

// roundWaker is an Agent that tells what waking has achieved.
type roundWaker interface {
	// WakeOnce returns the clients that no longer had their connection, and those that had it and were sent a reset.
	// again says that they were woken before. An agent of 0.3.0 returns errors.ErrUnsupported.
	WakeOnce(ctx context.Context, addr netip.Addr, clients []topology.FloatingClient, again bool) (gone, open []topology.FloatingClient, err error)
}

// wake wakes the clients of former holders. It sets no timer while there are none.
func (k *Keeper) wake(ctx context.Context) {
	for blind := false; ctx.Err() == nil; {
		if round, again := k.Clients.nextRound(time.Now()); len(round) > 0 {
			blind = k.wakeRound(ctx, round, again)
		}
		remaining, stalled, example := k.Clients.asleep(time.Now())
		if !blind {
			k.noteStalled(stalled, example)
		}
		var later <-chan time.Time
		if remaining {
			later = time.After(roundPause / 3)
		}
		select {
		case <-k.Clients.inherited:
		case <-later:
		case <-ctx.Done():
		}
	}
}

// wakeRound has the agent wake clients once, and reports whether that agent is blind to their answers.
func (k *Keeper) wakeRound(ctx context.Context, round []topology.FloatingClient, again bool) (blind bool) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()
	var gone, open []topology.FloatingClient
	err := errors.ErrUnsupported
	if agent, ok := k.Agent.(roundWaker); ok {
		gone, open, err = agent.WakeOnce(ctx, k.address, round, again)
	}
	if blind = errors.Is(err, errors.ErrUnsupported); blind {
		err = k.wakeBlindly(ctx, round)
	}
	if err != nil { // the hook still runs, or checkMachine reports the agent
		k.Clients.repeatRound(round)
		return blind
	}
	k.Clients.recordRound(round, gone, open, time.Now())
	if len(gone)+len(open) < len(round) { // a host that has missed the announcements answers to the former holder
		k.update(func() { k.announcements.last = time.Time{} })
	}
	return blind
}

func (k *Keeper) wakeBlindly(ctx context.Context, round []topology.FloatingClient) (err error) {
	byPort := map[uint16][]netip.AddrPort{}
	for _, c := range round {
		byPort[c.Port] = append(byPort[c.Port], c.From)
	}
	for port, clients := range byPort {
		err = errors.Join(err, k.Agent.Wake(ctx, k.address, port, clients))
	}
	return err
}

// noteStalled updates the notice about clients that cannot be woken, and logs it when it appears.
func (k *Keeper) noteStalled(n int, example netip.Addr) {
	var notice string
	if n > 0 {
		notice = fmt.Sprintf("cannot wake %d of the former holder's clients, such as on %s: unless that host is down or they have reconnected, let every firewall on the way "+
			`pass TCP from and to %s, before rules such as "a new connection must begin with SYN" or "ct state invalid drop"`, n, example, k.address)
	}
	k.mu.Lock()
	before := k.state.Unwoken
	k.state.Unwoken = notice
	k.mu.Unlock()
	if before == "" && notice != "" {
		k.Log.Warn("This machine " + notice)
	}
}
