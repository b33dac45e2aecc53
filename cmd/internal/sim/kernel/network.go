package kernel

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"github.com/zeebo/xxh3"
)

type packetKind uint8

const (
	syn packetKind = iota
	synAck
	ack
	data
	fin
	reset
	probe // asks for an acknowledgement
	stray // belongs to no connection; see SendAck
)

type packet struct {
	kind                    packetKind
	from, to                netip.AddrPort
	position, acked, window int
	origin                  *socket // that has opened the connection, if it still exists
	segmentSize             int
	data                    []byte
	delay, echoedDelay      time.Duration // of this packet, and of the one that it acknowledges
}

// size returns the size of the packet's largest segment on the wire.
func (p *packet) size() int {
	const headers = 52
	return headers + min(len(p.data), p.segmentSize)
}

// Latency is the usual time that a packet takes between two machines. Each takes from half to one and a half times that.
var Latency = 300 * time.Microsecond

const loopbackLatency = 20 * time.Microsecond

// Impairment drops or delays the packets between machines that match all of its conditions. A zero condition matches all.
type Impairment struct {
	From, To   *Machine
	Ports      []uint16      // of the destination
	FromPorts  []uint16      // of the source
	Dialer     *Process      // has opened the connection; packets of other connections overtake the delayed ones
	Marked     bool          // the dialer has set SO_MARK; other connections overtake as with Dialer
	Opening    bool          // the packet opens a connection
	LargerThan int           // in bytes
	Percent    int           // the share of the matching packets that it affects
	Delay      time.Duration // without a delay, they are dropped
	Rejects    bool          // the destination answers them with resets instead
}

var impairments []*Impairment

// Impair applies impairments until end is called.
func Impair(list ...Impairment) (end func()) {
	for i := range list {
		impairments = append(impairments, &list[i])
	}
	return func() {
		for i := range list {
			impairments = without(impairments, &list[i])
		}
	}
}

func (i *Impairment) affects(from, to *Machine, p *packet) bool {
	return (i.From == nil || i.From == from) && (i.To == nil || i.To == to) && (i.FromPorts == nil || slices.Contains(i.FromPorts, p.from.Port())) &&
		(i.Ports == nil || slices.Contains(i.Ports, p.to.Port())) && p.size() > i.LargerThan && (!i.Opening || p.kind == syn) &&
		(!i.Marked || p.origin != nil && p.origin.options[mark] != 0) &&
		(i.Dialer == nil || p.origin != nil && p.origin.dialer == i.Dialer) && (i.Percent == 0 || rand.N(100) < i.Percent)
}

// transit decides how long a packet takes, and whether it arrives.
func transit(from, to *Machine, p *packet) (delay time.Duration, arrives bool) {
	if from == to {
		return rand.N(loopbackLatency), true
	}
	delay = Latency/2 + rand.N(Latency)
	for _, i := range impairments {
		if !i.Rejects && i.affects(from, to, p) {
			if i.Delay == 0 {
				return 0, false
			}
			delay += i.Delay
			if (i.Dialer != nil || i.Marked) && p.origin.lastArrival == nil {
				p.origin.lastArrival = map[*Machine]time.Time{to: from.lastArrival[to], from: to.lastArrival[from]}
			}
		}
	}
	return delay, true
}

func (m *Machine) send(p packet) {
	if !m.Responds() || !m.HasAddress(p.from.Addr()) {
		return
	}
	to := m.route(p.to.Addr())
	if to == nil {
		return
	}
	for _, c := range []*connection{m.connections[flow{p.from, p.to}.id()], to.connections[flow{p.to, p.from}.id()]} {
		if c != nil && c.listener == nil {
			p.origin = c.socket
		}
	}
	delay, arrives := transit(m, to, &p)
	if !arrives {
		return
	}
	now, lastArrival := time.Now(), m.lastArrival
	if p.origin != nil && p.origin.lastArrival != nil {
		lastArrival = p.origin.lastArrival
	}
	p.delay = max(delay, lastArrival[to].Sub(now)+1)
	lastArrival[to] = now.Add(p.delay)
	after(p.delay, func() {
		switch {
		case !to.Responds() || !to.HasAddress(p.to.Addr()):
		case slices.ContainsFunc(impairments, func(i *Impairment) bool { return i.Rejects && i.affects(m, to, &p) }):
			to.reject(p)
		default:
			record(&p)
			to.receive(p)
		}
	})
}

// ResetConnectionsFrom aborts the connections that a process has opened to the machine.
func (m *Machine) ResetConnectionsFrom(p *Process) {
	for _, c := range m.connections {
		f := c.socket.flow
		if far := p.machine.connections[flow{f.remote, f.local}.id()]; far != nil && far.socket.dialer == p {
			c.abort()
		}
	}
}

var trace uint64

// Trace returns a hash of the time, ports and content of every packet that has arrived.
func Trace() uint64 { return trace }

// LogPackets adds the packets that carry data or end a connection to the log.
var LogPackets bool

func record(p *packet) {
	if LogPackets && (p.kind == data || p.kind == fin || p.kind == reset) {
		fmt.Fprintf(logWriter("packet"), "%v > %v %s%q\n", p.from, p.to, []string{fin: "FIN ", reset: "RST "}[p.kind], p.data)
	}
	header := uint64(p.kind)<<32 | uint64(p.from.Port())<<16 | uint64(p.to.Port())
	trace = xxh3.Hash(p.data) + xxh3.HashSeed(nil, trace+header+uint64(time.Now().UnixNano()))
}
