package addressagent

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// lifetime is how long the kernel keeps the address after a renewal. It also tells the agent's address from one that
// somebody else has configured.
const lifetime = 3 * time.Second

// routeWait must be shorter than the proxy's deadline for a call.
const routeWait = 750 * time.Millisecond

// loopbackIndex is the same in every network namespace.
const loopbackIndex = 1

// place is the floating address and its interface.
type place struct {
	addr  netip.Addr
	index int  // of the interface; 0 if no subnet contains addr
	held  bool // an agent has put addr there
	first bool // addr precedes the interface's own addresses, so IPv4 takes it as the source of routed connections
}

// choose finds the place of addr, given the addresses of the machine: where it is held, or else the interface with
// the smallest subnet that contains it.
func choose(addr netip.Addr, all []netlink.Addr) (place, error) {
	at, subnet := place{addr: addr}, netip.Prefix{}
	for _, a := range all {
		bits, _ := a.Mask.Size()
		switch p := netip.PrefixFrom(fromIP(a.IP), bits); {
		case p.Addr() == addr && p.IsSingleIP() && uint32(a.ValidLft) <= uint32(lifetime/time.Second):
			at.index, at.held = a.LinkIndex, true
		case p.Addr() == addr:
			return place{}, fmt.Errorf("%s is configured permanently on this machine: remove it from the network's configuration or from keepalived, or choose an unused address", addr)
		case !at.held && p.Contains(addr) && bits > subnet.Bits():
			at.index, subnet = a.LinkIndex, p.Masked()
		}
	}
	sources := slices.DeleteFunc(slices.Clone(all), func(a netlink.Addr) bool {
		return a.LinkIndex != at.index || a.Scope != unix.RT_SCOPE_UNIVERSE || !fromIP(a.IP).Is4()
	})
	at.first = len(sources) > 1 && fromIP(sources[0].IP) == addr
	reserved := addr == subnet.Addr() || addr.Is4() && !subnet.Contains(addr.Next())
	if !at.held && subnet.IsValid() && subnet.Bits() < addr.BitLen()-1 && reserved {
		return place{}, fmt.Errorf("%s is the network or broadcast address of %s: choose another unused address in that subnet", addr, subnet)
	}
	return at, nil
}

// locate is choose for this machine. If routed is set, addr need not be in one of its subnets.
func locate(addr netip.Addr, routed bool) (place, error) {
	all, err := dump(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return place{}, err
	}
	at, err := choose(addr, all)
	if err != nil || at.index != 0 {
		return at, err
	}
	if !routed {
		return at, fmt.Errorf("%s is in no subnet of this machine: choose an unused address in the machines' subnet, or set floating-address-hook if an API routes it", addr)
	}
	at.index = loopbackIndex
	if routes, _ := netlink.RouteGet(addr.AsSlice()); len(routes) > 0 {
		at.index = routes[0].LinkIndex
	}
	return at, nil
}

// hardwareAddrs returns those of all interfaces, because Linux answers for an address on any of them. It leaves out
// the ports that lead to containers, which can be hundreds.
func hardwareAddrs() (own []string, _ error) {
	links, err := dump(netlink.LinkList)
	for _, link := range links {
		if a := link.Attrs(); a.EncapType == "ether" && (link.Type() != "veth" || a.MasterIndex == 0) {
			own = append(own, a.HardwareAddr.String())
		}
	}
	return own, err
}

// dump reads a table of the kernel, again if it has changed meanwhile.
func dump[T any](list func() ([]T, error)) (all []T, err error) {
	for range 10 {
		if all, err = list(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the network's configuration (%w): allow AF_NETLINK for holdfast serve", err)
	}
	return all, nil
}

// entry has no subnet and no preferred lifetime, so that connections to other machines never start from it.
func (p place) entry() *netlink.Addr {
	a := &netlink.Addr{IPNet: netlink.NewIPNet(p.addr.AsSlice()), LinkIndex: p.index, ValidLft: int(lifetime / time.Second)}
	if p.addr.Is6() {
		a.Flags = unix.IFA_F_NODAD | unix.IFA_F_NOPREFIXROUTE
	}
	return a
}

func (p place) renew() error {
	if p.first {
		_ = p.remove() // it returns as the last one, with its connections; after a failure the next renewal tries again
	}
	if err := netlink.AddrReplace(nil, p.entry()); err != nil {
		return fmt.Errorf("cannot add %s to its interface: %w", p.addr, err)
	}
	return nil
}

// awaitRoute waits until the kernel delivers packets for the address. It adds the route of an IPv6 address in the
// background, and a client that connects before then hangs. The wait is short, because a VRF hides the route.
func (p place) awaitRoute() {
	for deadline := time.Now().Add(routeWait); p.addr.Is6() && time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		if routes, _ := netlink.RouteGet(p.addr.AsSlice()); len(routes) > 0 && routes[0].Type == unix.RTN_LOCAL {
			return
		}
	}
}

func (p place) remove() error {
	if err := netlink.AddrDel(nil, p.entry()); err != nil && !errors.Is(err, unix.EADDRNOTAVAIL) {
		return fmt.Errorf("cannot remove %s from its interface: %w", p.addr, err)
	}
	return nil
}

// abortLocalClients ends the connections that programs on this machine had to addr. They also start from addr, so no
// packet reaches them once it is gone. A kernel without CONFIG_INET_DIAG_DESTROY refuses, and leaves them to their timeouts.
func abortLocalClients(addr netip.Addr) {
	mapped := addr.As16()
	for family, ip := range map[byte][]byte{unix.AF_INET: addr.AsSlice(), unix.AF_INET6: mapped[:]} {
		ask := func(call, flags int, id []byte) [][]byte { // see sock_diag(7)
			req := nl.NewNetlinkRequest(call, flags)
			req.AddRawData(append([]byte{family, unix.IPPROTO_TCP, 0, 0, 0xff, 0xff, 0xff, 0xff}, id...)) // in any state
			sockets, _ := req.Execute(unix.NETLINK_SOCK_DIAG, 0)
			return sockets
		}
		const idAt, sourceAt, destinationAt, idSize = 4, 8, 24, 48
		for _, s := range ask(nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP, make([]byte, idSize)) {
			if bytes.HasPrefix(s[sourceAt:], ip) && bytes.HasPrefix(s[destinationAt:], ip) {
				ask(nl.SOCK_DESTROY, unix.NLM_F_ACK, s[idAt:idAt+idSize])
			}
		}
	}
}

func fromIP(ip net.IP) netip.Addr {
	addr, _ := netip.AddrFromSlice(ip)
	return addr.Unmap()
}
