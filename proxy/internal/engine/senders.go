package engine

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"strconv"

	"holdfast/backend/command"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// senderNotices tells the node at one connection whose requests follow, so that SLOWLOG, ACL LOG and MONITOR name the
// real client (protocol.Senders). It describes a client once, and from then on sends a small number for each run of that
// client's requests. Asking afterwards would not do: a node does not read from a blocked link, and the client may be gone.
type senderNotices struct {
	wanted    bool   // the node knows the notices
	numbering uint64 // identifies the current numbers among those of the loop's connections; 0 before the first notice
	last      int    // the highest of these numbers
}

// senderNumber stands for a client on one connection. A session drops its numbers when its description changes.
type senderNumber struct {
	numbering uint64
	number    int
}

// maxSenderNumbers bounds a session's numbers, most of which may be for connections that it no longer uses.
const maxSenderNumbers = 16

// origin says who has caused a request.
type origin struct {
	client   *client // nil if nobody is to be named
	internal bool    // the proxy or a check has made the request, so MONITOR does not show it
}

func (e *entry) origin() origin {
	if e.extra != nil && e.extra.origin != (origin{}) {
		return e.extra.origin
	}
	return origin{e.client, e.kind == kindOwn || e.client != nil && e.client.isCheck}
}

var helloCommand, setNameCommand = command.Named("hello"), command.Named("client|setname")

func senderOf(c *client) protocol.Sender {
	s := protocol.Sender{ID: strconv.FormatInt(c.id, 10), Addr: addressText(c.conn.RemoteAddr()), LocalAddr: addressText(c.conn.LocalAddr()),
		Name: c.Name, User: c.queues.key.cred.UserName(), LibName: c.LibName, LibVersion: c.LibVersion}
	if c.lastCommand == helloCommand && (c.pending == 0 || c.awaitsAnswer) { // otherwise HELLO waits for earlier requests
		s.Login = "HELLO"
	}
	return s
}

// addressText is a.String with fewer allocations, which a short-lived client would notice.
func addressText(a net.Addr) string {
	if tcp, is := a.(*net.TCPAddr); is {
		return netip.AddrPortFrom(tcp.AddrPort().Addr().Unmap(), uint16(tcp.Port)).String()
	}
	return fmt.Sprint(a)
}

// appendTo appends the notices for the next n unsent entries of nq. The caller must send them.
func (s *senderNotices) appendTo(b []byte, nq *nodeQueue, n int) []byte {
	if !s.wanted {
		return b
	}
	s.forgetDeparted(nq)
	l := nq.loop
	b, l.introductions = append(b, '@'), l.introductions[:0]
	var run origin
	requests, full := uint64(0), len(b)+resp.MaxInline-64 // a link's window of requests always fits into one line
	for i, e := range nq.fifo.unsentEntries {
		if i == n || len(b) > full {
			break
		}
		if e.client == run.client && e.extra == nil && e.kind < kindLocalReply && !run.internal { // a pipeline goes on
			requests++
			continue
		}
		if e.kind == kindLocalReply {
			continue
		}
		if from := e.origin(); from != run {
			if requests > 0 {
				b = protocol.AppendSenderRun(b, s.number(run.client), run.internal, requests)
			}
			run, requests = from, 0
		}
		if requests += e.requests(); e.extra != nil {
			l.introductions, e.extra.notice = append(l.introductions, e.extra.notice...), nil
		}
	}
	b = protocol.AppendSenderRun(b, s.number(run.client), run.internal, requests)
	return append(append(b, '\n'), l.introductions...)
}

// forgetDeparted begins the numbers again when most of them are out of use. That bounds the node's table. One list
// cannot hold the other half of MaxSenders.
func (s *senderNotices) forgetDeparted(nq *nodeQueue) {
	most := 64
	if !nq.dedicated {
		most = min(most+2*nq.set.sessions, protocol.MaxSenders/2)
	}
	if s.numbering == 0 || s.last > most {
		nq.loop.numberings++
		s.numbering, s.last = nq.loop.numberings, 0
	}
}

// number returns the number of c, which may be nil, and introduces a client that has none.
func (s *senderNotices) number(c *client) int {
	if c == nil {
		return 0
	}
	for _, known := range c.numbers {
		if known.numbering == s.numbering && c.lastCommand != helloCommand {
			return known.number
		}
	}
	s.last++
	c.loop.introductions = senderOf(c).AppendIntroduction(c.loop.introductions, s.last)
	if len(c.numbers) == maxSenderNumbers {
		c.numbers = c.numbers[:0]
	}
	if c.lastCommand != helloCommand { // Sender.Login holds for this request only
		c.numbers = append(c.numbers, senderNumber{s.numbering, s.last})
	}
	return s.last
}

// nameApplicant attributes the handshake's next request, a login, to the last client that has asked for the connection.
func (h *handshake) nameApplicant(qc *queueConn) {
	nq, c := qc.nodeQueue, qc.nodeQueue.applicant
	for _, e := range nq.fifo.entries {
		c = cmp.Or(e.origin().client, c)
	}
	if c != nil && qc.senders.wanted && nq.set.key.cred.Login {
		h.applicant = c.id
		b := append(senderOf(c).AppendIntroduction(qc.nc.Buf(), 1), '@')
		qc.nc.SetBufLater(append(protocol.AppendSenderRun(b, 1, true, 1), '\n'))
	}
}

// logRefusedLogin adds a failed login that no node has seen to the master's ACL LOG. A PING carries the notice. The
// client does not wait for it, so the queue needs a bound.
func logRefusedLogin(c *client, user string) {
	const mostQueued = 1024
	if sh := c.loop.anyShard(); sh.isGroup() && sh.ownPool().master.fifo.len() < mostQueued {
		e := ownEntry(1, nil, nil)
		e.extra = &extra{notice: senderOf(c).AppendRefusal(nil, user)}
		sh.ownPool().master.push(e, pingRequest)
	}
}
