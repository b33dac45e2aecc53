package deploy

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/sim/kernel"
)

// The timing of package addressagent.
const (
	addressLifetime = 3 * time.Second
	probeWait       = 250 * time.Millisecond
	wakeRounds      = 3
	roundPause      = 600 * time.Millisecond
)

// agent does for a proxy what package addressagent does on a real kernel.
type agent struct {
	machine  *kernel.Machine
	released *time.Time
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

// Holds reports whether the machine has addr.
func (a agent) Holds(ctx context.Context, addr netip.Addr) (bool, error) {
	return a.machine.HasAddress(addr), ctx.Err()
}

// Hold adds and announces addr, or renews it.
func (a agent) Hold(ctx context.Context, addr netip.Addr) error {
	held, err := a.Holds(ctx, addr)
	if err != nil {
		return err
	}
	if a.machine.AddAddress(addr, addressLifetime); !held {
		a.machine.Announce(addr)
	}
	return nil
}

// Announce repeats the announcement.
func (a agent) Announce(ctx context.Context, addr netip.Addr) error {
	if err := a.checkHeld(ctx, addr); err != nil {
		return err
	}
	a.machine.Announce(addr)
	return nil
}

// Wake resets the clients' connections to a former holder. That continues if the proxy fails.
func (a agent) Wake(ctx context.Context, addr netip.Addr, port uint16, clients []netip.AddrPort) error {
	if err := a.checkHeld(ctx, addr); err != nil {
		return err
	}
	a.machine.Start("wake", func() {
		for i := 0; i < wakeRounds && a.machine.HasAddress(addr); i++ {
			for _, client := range clients {
				a.machine.SendAck(netip.AddrPortFrom(addr, port), client)
			}
			time.Sleep(roundPause)
		}
	})
	return nil
}

// Release removes addr.
func (a agent) Release(ctx context.Context, addr netip.Addr) error {
	if ctx.Err() == nil {
		a.machine.RemoveAddress(addr)
		*a.released = time.Now()
	}
	return ctx.Err()
}

func (a agent) checkHeld(ctx context.Context, addr netip.Addr) error {
	if !a.machine.HasAddress(addr) {
		return fmt.Errorf("this machine does not hold %s", addr)
	}
	return ctx.Err()
}
