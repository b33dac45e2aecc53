package deploy

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/sim/kernel"
	"holdfast/election/topology"
)

// The timing of package addressagent.
const (
	addressLifetime = 3 * time.Second
	probeWait       = 250 * time.Millisecond
	answerWait      = 250 * time.Millisecond
)

// agent does for a proxy what package addressagent does on a real kernel.
type agent struct {
	machine     *kernel.Machine
	released    *time.Time
	hiddenUntil *time.Time // the end of the last renewal, if that has kept the address off the interface
}

// Check returns the hardware address of this machine, and that of another that answers for addr.
func (a agent) Check(ctx context.Context, addr netip.Addr) (own, answering []string, _ error) {
	if other := a.machine.Probe(addr); other != nil {
		answering = []string{hardwareAddr(other)}
	}
	if !poll.Sleep(ctx, probeWait) {
		return nil, nil, ctx.Err()
	}
	return []string{hardwareAddr(a.machine)}, answering, nil
}

// Link returns the machine's own address, unless its cable is out.
func (a agent) Link(netip.Addr, bool) (netip.Addr, error) {
	if !a.machine.HasLink() {
		return netip.Addr{}, fmt.Errorf("the interface of %s has no link", a.machine.Name)
	}
	return a.machine.Addr, nil
}

func hardwareAddr(m *kernel.Machine) string {
	ip := m.Addr.As4()
	return fmt.Sprintf("02:00:%02x:%02x:%02x:%02x", ip[0], ip[1], ip[2], ip[3])
}

// Holds reports whether the machine has or hides addr.
func (a agent) Holds(ctx context.Context, addr netip.Addr) (bool, error) {
	return a.machine.HasAddress(addr) || time.Now().Before(*a.hiddenUntil), ctx.Err()
}

// Hold adds and announces addr, or renews it.
func (a agent) Hold(ctx context.Context, addr netip.Addr) error {
	held, err := a.Holds(ctx, addr)
	if err != nil {
		return err
	}
	if held && !a.machine.HasAddress(addr) {
		if _, answering, err := a.Check(ctx, addr); err != nil || len(answering) > 0 {
			*a.hiddenUntil = time.Now().Add(addressLifetime)
			return err
		}
	}
	*a.hiddenUntil = time.Time{}
	if a.machine.AddAddress(addr, addressLifetime); !held {
		a.machine.Announce(addr)
	}
	return nil
}

// HoldInDoubt hides addr if no neighbor answers.
func (a agent) HoldInDoubt(ctx context.Context, addr netip.Addr) error {
	if a.machine.HearsNeighbor(addr) {
		return a.Hold(ctx, addr)
	}
	if poll.Sleep(ctx, probeWait) {
		a.machine.RemoveAddress(addr)
		*a.hiddenUntil = time.Now().Add(addressLifetime)
	}
	return ctx.Err()
}

// Announce repeats the announcement.
func (a agent) Announce(ctx context.Context, addr netip.Addr) error {
	if err := a.checkHeld(ctx, addr); err != nil {
		return err
	}
	a.machine.Announce(addr)
	return nil
}

// Wake is called only for an agent without WakeOnce.
func (agent) Wake(context.Context, netip.Addr, uint16, []netip.AddrPort) error {
	return errors.ErrUnsupported
}

// WakeOnce resets the clients' connections to a former holder, and returns their answers.
func (a agent) WakeOnce(ctx context.Context, addr netip.Addr, clients []topology.FloatingClient, _ bool) (gone, open []topology.FloatingClient, _ error) {
	if err := a.checkHeld(ctx, addr); err != nil {
		return nil, nil, err
	}
	for _, c := range clients {
		a.machine.SendAck(netip.AddrPortFrom(addr, c.Port), c.From)
	}
	poll.Sleep(ctx, answerWait)
	for _, c := range clients {
		if answered, isGone := a.machine.Answer(netip.AddrPortFrom(addr, c.Port), c.From); isGone {
			gone = append(gone, c)
		} else if answered {
			open = append(open, c)
		}
	}
	return gone, open, ctx.Err()
}

// Release removes addr.
func (a agent) Release(ctx context.Context, addr netip.Addr) error {
	if ctx.Err() == nil {
		a.machine.RemoveAddress(addr)
		*a.released, *a.hiddenUntil = time.Now(), time.Time{}
	}
	return ctx.Err()
}

func (a agent) checkHeld(ctx context.Context, addr netip.Addr) error {
	if !a.machine.HasAddress(addr) {
		return fmt.Errorf("this machine does not hold %s", addr)
	}
	return ctx.Err()
}
