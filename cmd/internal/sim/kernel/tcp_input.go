package kernel

import (
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// receive passes a packet to its connection or listener, or answers with a reset.
func (m *Machine) receive(p packet) {
	f := flow{local: p.to, remote: p.from}
	if _, asked := m.answers[f]; asked {
		m.answers[f] = p.kind
	}
	switch c := m.connections[f.id()]; {
	case c != nil:
		c.receive(p)
	case p.kind == syn && m.listener(p.to) != nil:
		m.listener(p.to).spawn(f).receive(p)
	default:
		m.reject(p)
	}
}

func (m *Machine) reject(p packet) {
	if p.kind != reset {
		m.send(packet{kind: reset, from: p.to, to: p.from})
	}
}

func (c *connection) receive(p packet) {
	switch {
	case p.kind == reset && c.state == opening:
		c.end(unix.ECONNREFUSED)
	case p.kind == reset && c.peerClosed:
		c.end(unix.EPIPE)
	case p.kind == reset:
		c.end(unix.ECONNRESET)
	case p.kind == stray && c.state == established:
		c.send(packet{kind: ack})
	case p.kind == stray:
	case c.state == opening:
		c.handshake(p)
	case p.kind == data && c.readsShut && c.outputClosed && p.position+len(p.data) > c.received:
		c.abort()
	default:
		c.advance(p)
	}
}

func (c *connection) handshake(p packet) {
	c.socket.options[segmentSize] = min(c.socket.options[segmentSize], p.segmentSize)
	if p.kind == syn {
		if c.offered > 0 { // it has answered an earlier one
			c.allRetransmits++
		}
		c.greet()
		return
	}
	c.state, c.retransmits, c.dataSent = established, 0, time.Now()
	if l := c.listener; l != nil && l.closed {
		c.abort()
		return
	} else if l != nil {
		l.backlog = append(l.backlog, c.socket)
		l.notify()
	}
	c.advance(p)
}

// advance handles a packet of an established connection.
func (c *connection) advance(p packet) {
	if p.kind != probe { // Linux answers a probe, but does not count it as a sign of life
		c.heard, c.probes = time.Now(), 0
	}
	c.store(p)
	if p.kind != ack {
		c.send(packet{kind: ack, echoedDelay: p.delay})
	} else if p.echoedDelay > 0 {
		c.roundTrip = p.echoedDelay + p.delay
	}
	c.acknowledge(p)
	if c.peerClosed && c.outputClosed && c.acked == c.written {
		c.end(0)
	}
	c.socket.notify()
}

// store takes the part of a packet that continues the stream.
func (c *connection) store(p packet) {
	switch known := c.received - p.position; {
	case p.kind == fin && known == 0:
		c.peerClosed = true
		c.received++
	case p.kind == data && known >= 0 && known < len(p.data):
		if len(c.input) == 0 {
			c.input = slices.Clip(p.data[known:]) // the sender never changes these bytes
		} else {
			c.input = append(c.input, p.data[known:]...)
		}
		c.received += len(p.data) - known
	}
}

func (c *connection) acknowledge(p packet) {
	progress := p.acked > c.acked || c.sent == c.acked && p.window > c.window
	c.window = max(c.window, p.window)
	if n := p.acked - c.acked; n > 0 {
		c.output = c.output[min(n, len(c.output)):]
		c.acked, c.sent, c.retransmits = p.acked, max(c.sent, p.acked), 0
	}
	if c.retransmits == 0 {
		c.transmit()
	}
	if progress || c.acked == c.written {
		c.progressed = time.Now()
		c.setTimer()
	}
}
