package addressagent

import (
	"cmp"
	"context"
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"holdfast/cmd/internal/poll"
	"holdfast/election/topology"
)

const (
	answerWait = 250 * time.Millisecond // for a neighbor, and for the clients
	sendBuffer = 32 << 10               // small, so that the sender waits instead of overflowing the interface's queue
)

// The TCP header.
const (
	headerSize, flagsAt = 20, 13
	maxHeaders          = 60 + headerSize // with the longest header of IPv4
	syn, rst, psh, ack  = 0x02, 0x04, 0x08, 0x10
	// bareAckNumber returns in the reset that answers a bare ACK. That reset proves nothing: a host with NAT sends it
	// for a segment that it does not translate.
	bareAckNumber = 0
	// synAckNumber is not 0, or an entry from trackAsClosed would take the segment for part of a handshake.
	synAckNumber = 1
)

// waker resets connections that ended at another machine. It sends each client a SYN+ACK, the only segment that
// firewalls and NAT pass with any sequence number. The client answers with an ACK, and this machine's kernel answers
// that with a valid reset, unless it has the connection. A client without the connection answers with a reset itself.
type waker struct {
	ctx   context.Context
	from  netip.Addr
	again bool      // a bare ACK goes first: where it passes, tcp_challenge_ack_limit does not limit the answers
	sent  time.Time // of the last segment
	err   error     // the first failure, which does not stop the rest
}

// wake sends one round, and returns the clients whose connection was gone, and those that still had it.
func wake(ctx context.Context, from netip.Addr, clients []topology.FloatingClient, again bool) (gone, open []topology.FloatingClient, _ error) {
	answers, err := listenForAnswers(from)
	if err != nil {
		return nil, nil, err
	}
	defer answers.Close()
	var reader sync.WaitGroup
	reader.Go(func() { gone, open = readAnswers(answers, clients) })
	w := &waker{ctx: ctx, from: from, again: again, sent: time.Now()}
	w.round(byNextHop(from, clients))
	_ = answers.SetDeadline(w.sent.Add(answerWait))
	reader.Wait()
	return gone, open, w.err
}

// hop is a neighbor: a client's host, or a router.
type hop struct {
	index int
	addr  netip.Addr
}

// byNextHop groups clients by their route from the given address, which may be zero.
func byNextHop(from netip.Addr, clients []topology.FloatingClient) map[hop][]topology.FloatingClient {
	hosts := map[netip.Addr][]topology.FloatingClient{}
	for _, c := range clients {
		if host := c.From.Addr(); host.IsGlobalUnicast() && (!from.IsValid() || host.Is4() == from.Is4()) {
			hosts[host] = append(hosts[host], c)
		}
	}
	hops := map[hop][]topology.FloatingClient{}
	for host, its := range hosts {
		var next hop // without a route, sending reports the error
		if routes, _ := netlink.RouteGetWithOptions(host.AsSlice(), &netlink.RouteGetOptions{SrcAddr: from.AsSlice()}); len(routes) > 0 {
			next = hop{routes[0].LinkIndex, cmp.Or(fromIP(routes[0].Gw), host)}
		}
		hops[next] = append(hops[next], its...)
	}
	return hops
}

// round sends one segment to each client. The kernel keeps only a few hundred for a neighbor whose hardware address
// it lacks. So one segment makes it ask, and the others follow when the neighbor has answered.
func (w *waker) round(hops map[hop][]topology.FloatingClient) {
	for next, clients := range hops {
		w.send(clients[:1])
		if len(clients) == 1 {
			delete(hops, next)
		}
	}
	for pause := time.Millisecond; len(hops) > 0 && pause < answerWait && poll.Sleep(w.ctx, pause); pause *= 2 {
		table, _ := netlink.NeighList(0, netlink.FAMILY_ALL) // without it, nobody waits
		unresolved := map[hop]bool{}
		for _, n := range table {
			unresolved[hop{n.LinkIndex, fromIP(n.IP)}] = n.State&(netlink.NUD_INCOMPLETE|netlink.NUD_FAILED) != 0
		}
		for next, clients := range hops {
			if !unresolved[next] {
				w.send(clients[1:])
				delete(hops, next)
			}
		}
	}
}

// send uses a new socket, because segments for a silent neighbor occupy the buffer of theirs for seconds. An open
// socket would also get a copy of every request to the proxy.
func (w *waker) send(clients []topology.FloatingClient) {
	defer func() { w.sent = time.Now() }()
	conn, err := net.ListenIP("ip:6", &net.IPAddr{IP: w.from.AsSlice()})
	if w.err = cmp.Or(w.err, err); err != nil {
		return
	}
	defer conn.Close()
	_ = conn.SetWriteBuffer(sendBuffer)
	_ = conn.SetDeadline(time.Now().Add(lifetime))
	trackAsClosed(w.from, clients)
	for i := 0; i < len(clients) && w.ctx.Err() == nil; i++ {
		from, to := netip.AddrPortFrom(w.from, clients[i].Port), clients[i].From
		host := &net.IPAddr{IP: to.Addr().AsSlice()}
		if w.again {
			_, _ = conn.WriteToIP(segment(from, to, ack, bareAckNumber), host)
		}
		_, err := conn.WriteToIP(segment(from, to, syn|ack, synAckNumber), host)
		w.err = cmp.Or(w.err, err)
	}
}

// segment returns a TCP header whose sequence number is 0.
func segment(from, to netip.AddrPort, flags byte, acknowledged uint32) []byte {
	const window = 0xffff
	h := make([]byte, headerSize)
	binary.BigEndian.PutUint16(h, from.Port())
	binary.BigEndian.PutUint16(h[2:], to.Port())
	binary.BigEndian.PutUint32(h[8:], acknowledged)
	h[12], h[flagsAt] = headerSize/4<<4, flags
	binary.BigEndian.PutUint16(h[14:], window)
	sum := uint32(unix.IPPROTO_TCP + headerSize) // with the addresses, the pseudo-header of either family
	for word := range slices.Chunk(slices.Concat(from.Addr().AsSlice(), to.Addr().AsSlice(), h), 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
		sum = sum&0xffff + sum>>16
	}
	binary.BigEndian.PutUint16(h[16:], ^uint16(sum))
	return h
}
