package addressagent

import (
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Link returns this machine's own address in the network of addr, or why that network is out of reach. If routed is set,
// addr need not be in one of the machine's subnets. Link needs no privileges, so it does not call the agent.
func (*Client) Link(addr netip.Addr, routed bool) (own netip.Addr, _ error) {
	all, err := dump(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return own, err
	}
	index, bits := 0, -1
	for _, a := range all {
		if n, _ := a.Mask.Size(); n > bits && fromIP(a.IP) != addr && a.Contains(addr.AsSlice()) {
			own, index, bits = fromIP(a.IP), a.LinkIndex, n
		}
	}
	if index == 0 && !routed {
		return own, fmt.Errorf("it has no address in the subnet of %s: check its network's configuration", addr)
	}
	if index == 0 {
		routes, _ := netlink.RouteGet(addr.Next().AsSlice()) // the holder's route to addr itself is local
		if len(routes) == 0 {
			return own, nil // only the hook knows how clients arrive
		}
		own, index = fromIP(routes[0].Src), routes[0].LinkIndex
	}
	return own, checkLink(index)
}

// checkLink returns an error if an interface is known to have no link.
func checkLink(index int) error {
	if link, err := netlink.LinkByIndex(index); err == nil && link.Attrs().RawFlags&unix.IFF_LOWER_UP == 0 {
		return fmt.Errorf("its interface %s has no link: check the cable and the switch", link.Attrs().Name)
	}
	return nil
}
