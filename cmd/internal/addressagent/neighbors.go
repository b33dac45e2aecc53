package addressagent

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/mdlayher/arp"
	"github.com/mdlayher/ndp"
)

const (
	probeWait    = 250 * time.Millisecond
	maxAnswering = 16
)

var errNoNeighbors = errors.New("the interface of the floating address is not Ethernet: choose an address in another subnet, or set floating-address-hook")

// neighbors talks to the other machines on a link about one address.
type neighbors interface {
	announce() error                   // says that the address is here
	ask() error                        // asks who has it, without changing what others know about it
	answer() (net.HardwareAddr, error) // reads a packet; the result is nil unless that is an answer
	SetDeadline(time.Time) error
	Close() error
}

func openNeighbors(at place) (neighbors, error) {
	ifi, err := net.InterfaceByIndex(at.index)
	switch {
	case err != nil:
		return nil, err
	case len(ifi.HardwareAddr) != len(broadcast):
		return nil, errNoNeighbors
	case at.addr.Is4():
		c, err := arp.Dial(ifi)
		if err != nil {
			return nil, fmt.Errorf("cannot use ARP on %s (%w): allow AF_PACKET for holdfast serve", ifi.Name, err)
		}
		return arpNeighbors{c, at.addr}, nil
	}
	c, _, err := ndp.Listen(ifi, ndp.Unspecified) // the kernel chooses the source
	if err != nil {
		return nil, fmt.Errorf("cannot use neighbor discovery on %s: %w", ifi.Name, err)
	}
	return ndpNeighbors{c, at.addr, ifi.HardwareAddr}, nil
}

// probe returns up to limit hardware addresses, except own, that answer for the address.
func probe(at place, own []string, limit int) (answering []string, _ error) {
	n, err := openNeighbors(at)
	if err != nil {
		return nil, err
	}
	defer n.Close()
	_ = n.SetDeadline(time.Now().Add(callTimeout))
	err = n.ask()
	_ = n.SetDeadline(time.Now().Add(probeWait))
	for err == nil && len(answering) < limit {
		var from net.HardwareAddr
		if from, err = n.answer(); from != nil && !slices.Contains(slices.Concat(own, answering), from.String()) {
			answering = append(answering, from.String())
		}
	}
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, fmt.Errorf("cannot ask who has %s (%w): check the interface and its link", at.addr, err)
	}
	slices.Sort(answering)
	return answering, nil
}

var broadcast = net.HardwareAddr{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}

// arpNeighbors sends the probes and announcements of RFC 5227.
type arpNeighbors struct {
	*arp.Client
	addr netip.Addr
}

func (n arpNeighbors) announce() error { return n.request(n.addr) }
func (n arpNeighbors) ask() error      { return n.request(netip.IPv4Unspecified()) }

func (n arpNeighbors) request(sender netip.Addr) error {
	p, err := arp.NewPacket(arp.OperationRequest, n.HardwareAddr(), sender, make(net.HardwareAddr, len(broadcast)), n.addr)
	if err != nil {
		return err
	}
	return n.WriteTo(p, broadcast)
}

func (n arpNeighbors) answer() (net.HardwareAddr, error) {
	p, _, err := n.Read()
	if _, ofSocket := errors.AsType[*net.OpError](err); ofSocket {
		return nil, err
	}
	if err != nil || p.Operation != arp.OperationReply || p.SenderIP != n.addr { // a malformed packet is no obstacle
		return nil, nil
	}
	return p.SenderHardwareAddr, nil
}

// ndpNeighbors sends the solicitations and advertisements of RFC 4861.
type ndpNeighbors struct {
	*ndp.Conn
	addr netip.Addr
	own  net.HardwareAddr
}

func (n ndpNeighbors) announce() error {
	here := []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Target, Addr: n.own}}
	return n.WriteTo(&ndp.NeighborAdvertisement{Override: true, TargetAddress: n.addr, Options: here}, nil, netip.IPv6LinkLocalAllNodes())
}

// ask has a source address, unlike duplicate detection, whose answer would go to all neighbors.
func (n ndpNeighbors) ask() error {
	group, err := ndp.SolicitedNodeMulticast(n.addr)
	if err != nil {
		return err
	}
	from := []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Source, Addr: n.own}}
	return n.WriteTo(&ndp.NeighborSolicitation{TargetAddress: n.addr, Options: from}, nil, group)
}

func (n ndpNeighbors) answer() (net.HardwareAddr, error) {
	packet := make([]byte, 1500)
	size, _, _, err := n.ReadRaw(packet)
	if err != nil || size == 0 || packet[0] != byte(new(ndp.NeighborAdvertisement).Type()) {
		return nil, err
	}
	m, _ := ndp.ParseMessage(packet[:size]) // a malformed packet is no obstacle
	if a, ok := m.(*ndp.NeighborAdvertisement); ok && a.Solicited && a.TargetAddress == n.addr {
		for _, option := range a.Options {
			if hardware, ok := option.(*ndp.LinkLayerAddress); ok {
				return hardware.Addr, nil
			}
		}
	}
	return nil, nil
}
