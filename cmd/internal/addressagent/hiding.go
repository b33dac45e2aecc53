package addressagent

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"

	"holdfast/election/topology"
)

const maxAsked = 8 // neighbors

// mustHide reports whether a held address has to stay off its interface. When a machine returns from being cut off, its
// kernel names the address in ARP or NDP before the proxy hears of a successor, and then resets the successor's clients.
// Hiding it from clients that are out of reach costs nothing, and their connections survive.
func (a *agent) mustHide(at place, inDoubt bool) (bool, error) {
	switch {
	case a.hook.path != "": // the neighbors do not decide where packets go
		return false, nil
	case inDoubt && !a.hearsNeighbor(at):
		return true, nil
	case !a.hidden:
		return false, nil
	}
	_, answering, err := a.check()
	if len(answering) > 0 && !inDoubt {
		err = fmt.Errorf("another host, with the hardware address %s, has taken %s while this machine was cut off", answering[0], a.addr)
	}
	return err != nil || len(answering) > 0, err
}

// hearsNeighbor reports whether a neighbor on the way to a client answers a probe. Without clients, any neighbor counts.
func (a *agent) hearsNeighbor(at place) bool {
	asked := clientHops(at)
	if len(asked) == 0 {
		asked = recentNeighbors(at)
	}
	if len(asked) == 0 { // nothing shows a change
		return !a.hidden && checkLink(at.index) == nil
	}
	asked = asked[:min(len(asked), maxAsked)]
	heard := make(chan bool, len(asked))
	for _, neighbor := range asked {
		a.tasks.Go(func() {
			answering, _ := probe(place{addr: neighbor, index: at.index}, nil, 1)
			heard <- len(answering) > 0
		})
	}
	for range asked {
		if <-heard {
			return true
		}
	}
	return false
}

func clientHops(at place) (hops []netip.Addr) {
	var clients []topology.FloatingClient
	sockets, _ := netlink.SocketDiagTCP(uint8(nl.GetIPFamily(at.addr.AsSlice())))
	for _, s := range sockets {
		if s.State == netlink.TCP_ESTABLISHED && fromIP(s.ID.Source) == at.addr {
			clients = append(clients, topology.FloatingClient{From: netip.AddrPortFrom(fromIP(s.ID.Destination), s.ID.DestinationPort)})
		}
	}
	for next := range byNextHop(netip.Addr{}, clients) { // a hidden address has no routes
		if next.index == at.index && next.addr != at.addr {
			hops = append(hops, next.addr)
		}
	}
	return hops
}

// recentNeighbors returns the known neighbors, beginning with the one that was heard last.
func recentNeighbors(at place) (known []netip.Addr) {
	table, _ := dump(func() ([]netlink.Neigh, error) { return netlink.NeighList(at.index, nl.GetIPFamily(at.addr.AsSlice())) })
	slices.SortFunc(table, func(m, n netlink.Neigh) int { return cmp.Compare(m.Confirmed, n.Confirmed) })
	for _, n := range table {
		if n.HardwareAddr != nil && n.State&netlink.NUD_NOARP == 0 {
			known = append(known, fromIP(n.IP))
		}
	}
	return known
}
