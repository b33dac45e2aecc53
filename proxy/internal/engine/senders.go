package engine

import (
	"cmp"
	"strconv"

	"holdfast/backend/command"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// senderNotices tells the node at one connection whose requests follow, so that SLOWLOG, ACL LOG and MONITOR name the
// real client (protocol.Senders). It describes a client once, and from then on sends a small number for each run of that
// client's requests. Asking afterwards would not do: a node does not read from a blocked link, and the client may be gone.
type senderNotices struct {
	wanted bool                  // the node knows the notices
	known  map[int64]*introduced // by client ID
	unsent []byte                // the introductions that the socket has not taken yet
}

// introduced is a client's number on a connection, and the changeable part of what the node has been told.
type introduced struct {
	number                    int
	name, libName, libVersion string
	queues                    *queueSet // stands for the user
}

// origin says who has caused a request.
type origin struct {
	client   *client // nil if nobody is to be named
	internal bool    // the proxy has made the request, so MONITOR does not show it
}

func (e *entry) origin() origin {
	if e.extra != nil && e.extra.origin != (origin{}) {
		return e.extra.origin
	}
	return origin{e.client, e.kind == kindOwn}
}

var helloCommand, setNameCommand = command.Named("hello"), command.Named("client|setname")

func senderOf(c *client) protocol.Sender {
	s := protocol.Sender{ID: strconv.FormatInt(c.id, 10), Addr: c.conn.RemoteAddr().String(), LocalAddr: c.conn.LocalAddr().String(),
		Name: c.Name, User: c.queues.key.cred.UserName(), LibName: c.LibName, LibVersion: c.LibVersion}
	if c.lastCommand == helloCommand && (c.pending == 0 || c.awaitsAnswer) { // otherwise HELLO waits for earlier requests
		s.Login = "HELLO"
	}
	return s
}

// appendTo appends the notices for the next n unsent entries of nq to b, which is nil or the loop's notice buffer.
func (s *senderNotices) appendTo(b []byte, nq *nodeQueue, n int) []byte {
	if !s.wanted || n == 0 {
		return b
	}
	if b == nil {
		b = nq.loop.notice[:0]
	}
	s.forgetDeparted(nq)
	b = append(b, '@')
	var run origin
	requests, full := uint64(0), len(b)+resp.MaxInline-64 // a link's window of requests always fits into one line
	for i, e := range nq.fifo.unsentEntries {
		if i == n || len(b) > full {
			break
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
			s.unsent, e.extra.notice = append(s.unsent, e.extra.notice...), nil
		}
	}
	b = protocol.AppendSenderRun(b, s.number(run.client), run.internal, requests)
	nq.loop.notice = append(append(b, '\n'), s.unsent...)
	return nq.loop.notice
}

// forgetDeparted begins the numbers again when most of them belong to clients that have left. That bounds the tables
// at both ends.
func (s *senderNotices) forgetDeparted(nq *nodeQueue) {
	most := 64
	if !nq.dedicated {
		most = min(most+2*nq.set.sessions, protocol.MaxSenders/2)
	}
	if s.known == nil || len(s.known) > most {
		s.known = map[int64]*introduced{}
	}
}

// number returns the number of c, which may be nil, and introduces a client that is new or has changed.
func (s *senderNotices) number(c *client) int {
	if c == nil {
		return 0
	}
	was := s.known[c.id]
	if was == nil {
		was = &introduced{number: len(s.known) + 1}
		s.known[c.id] = was
	}
	now, hello := introduced{was.number, c.Name, c.LibName, c.LibVersion, c.queues}, c.lastCommand == helloCommand
	if now != *was || hello {
		*was, s.unsent = now, senderOf(c).AppendIntroduction(s.unsent, now.number)
		if hello { // Sender.Login holds for this request only
			was.queues = nil
		}
	}
	return now.number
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
