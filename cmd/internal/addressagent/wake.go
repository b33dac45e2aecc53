package addressagent

import (
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"holdfast/cmd/internal/poll"
)

const (
	wakeRounds = 3
	roundPause = 600 * time.Millisecond // Linux answers one unexpected segment per connection in 500 ms
	sendBuffer = 32 << 10               // small, so that the sender waits instead of overflowing the interface's queue
)

// waker resets connections that ended at another machine. It sends each client a SYN+ACK, the only segment that
// firewalls and NAT pass with any sequence number. The client answers with an ACK, and this machine's kernel answers
// that with a valid reset, unless it has the connection.
type waker struct {
	ctx  context.Context
	from netip.AddrPort
	sent time.Time // of the last segment
	err  error     // the first failure, which does not stop the rest
}

func wake(ctx context.Context, from netip.AddrPort, clients []netip.AddrPort) error {
	w := &waker{ctx: ctx, from: from}
	w.awaitDelivery()
	hops := w.byNextHop(clients)
	for i := 0; i < wakeRounds && poll.Sleep(ctx, time.Until(w.sent.Add(roundPause))); i++ {
		w.round(maps.Clone(hops))
	}
	return w.err
}

// awaitDelivery waits until the kernel accepts the answers. It adds the route of an IPv6 address in the background.
func (w *waker) awaitDelivery() {
	for range 500 {
		routes, _ := netlink.RouteGet(w.from.Addr().AsSlice())
		if len(routes) > 0 && routes[0].Type == unix.RTN_LOCAL || !poll.Sleep(w.ctx, time.Millisecond) {
			return
		}
	}
}

// hop is a neighbor: a client's host, or a router.
type hop struct {
	index int
	addr  netip.Addr
}

func (w *waker) byNextHop(clients []netip.AddrPort) map[hop][]netip.AddrPort {
	hosts := map[netip.Addr][]netip.AddrPort{}
	for _, c := range clients {
		if host := c.Addr().Unmap(); host.IsGlobalUnicast() && host.Is4() == w.from.Addr().Is4() {
			hosts[host] = append(hosts[host], netip.AddrPortFrom(host, c.Port()))
		}
	}
	hops := map[hop][]netip.AddrPort{}
	for host, its := range hosts {
		var next hop // without a route, sending reports the error
		if routes, _ := netlink.RouteGetWithOptions(host.AsSlice(), &netlink.RouteGetOptions{SrcAddr: w.from.Addr().AsSlice()}); len(routes) > 0 {
			next = hop{routes[0].LinkIndex, cmp.Or(fromIP(routes[0].Gw), host)}
		}
		hops[next] = append(hops[next], its...)
	}
	return hops
}

// round sends one segment to each client. The kernel keeps only a few hundred for a neighbor whose hardware address
// it lacks. So one segment makes it ask, and the others follow when the neighbor has answered.
func (w *waker) round(hops map[hop][]netip.AddrPort) {
	for next, clients := range hops {
		w.send(clients[:1])
		if len(clients) == 1 {
			delete(hops, next)
		}
	}
	for pause := time.Millisecond; len(hops) > 0 && pause < roundPause/2 && poll.Sleep(w.ctx, pause); pause *= 2 {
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
func (w *waker) send(clients []netip.AddrPort) {
	defer func() { w.sent = time.Now() }()
	conn, err := net.ListenIP("ip:6", &net.IPAddr{IP: w.from.Addr().AsSlice()})
	if w.err = cmp.Or(w.err, err); err != nil {
		return
	}
	defer conn.Close()
	_ = conn.SetWriteBuffer(sendBuffer)
	_ = conn.SetDeadline(time.Now().Add(lifetime))
	for i := 0; i < len(clients) && w.ctx.Err() == nil; i++ {
		_, err := conn.WriteToIP(synAck(w.from, clients[i]), &net.IPAddr{IP: clients[i].Addr().AsSlice()})
		w.err = cmp.Or(w.err, err)
	}
}

// synAck returns a TCP header with these two flags, whose sequence numbers are 0.
func synAck(from, to netip.AddrPort) []byte {
	const size, flags, window = 20, 0x12, 0xffff
	h := make([]byte, size)
	binary.BigEndian.PutUint16(h, from.Port())
	binary.BigEndian.PutUint16(h[2:], to.Port())
	h[12], h[13] = size/4<<4, flags
	binary.BigEndian.PutUint16(h[14:], window)
	sum := uint32(unix.IPPROTO_TCP + size) // with the addresses, the pseudo-header of either family
	for word := range slices.Chunk(slices.Concat(from.Addr().AsSlice(), to.Addr().AsSlice(), h), 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
		sum = sum&0xffff + sum>>16
	}
	binary.BigEndian.PutUint16(h[16:], ^uint16(sum))
	return h
}
