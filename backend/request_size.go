package backend

import (
	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
)

// A large request uses memory before it is executed, because the node must buffer all of it. So the
// node accepts or refuses the request as soon as it knows the size. If the request is too large, the
// node reads and discards the rest and replies with an error. The connection stays open, because it
// may be a proxy's and carry the requests of other clients.

// largeRequest is the size in bytes above which a request must reserve memory, and is refused if there
// is not enough.
const largeRequest = 1 << 20

// copiesOfRequest is the number of copies of a write that exist at once, apart from the input buffer:
// one in the store, one being encoded for replication, and one in the replication backlog.
const copiesOfRequest = 3

// expectLarge handles a partly received request. It reserves memory and sizes the input buffer for the
// rest, or sets s.tooLarge so that the rest is discarded.
func (n *Node) expectLarge(s *session, in []byte) {
	missing := s.parser.Missing(len(in))
	size := len(in) + missing
	switch need := int64(size) * (1 + copiesOfRequest); {
	case missing == 0:
	case size <= largePart || size <= s.conn.Unread():
		s.conn.Expect(size)
	case size <= largeRequest: // a medium-sized request is never refused; if memory cannot be reserved, the input buffer grows as bytes arrive
		if !n.memory.Short && n.memory.Grant(int64(size)) {
			s.conn.Expect(size)
		}
	case s.argumentRefusal(missing-len(crlf)) != "":
		s.tooLarge = s.argumentRefusal(missing - len(crlf))
	case !s.reserve(need):
		s.tooLarge = n.memory.Refusal(need)
	default:
		s.conn.Expect(size)
	}
}

// requestCost returns how many bytes it takes to execute or queue a complete request.
func (t *commandTable) requestCost(s *session, args [][]byte, size int) int64 {
	c := t.resolve(args)
	if c == nil || s.multi == nil && !c.Has(command.DenyOOM) && !t.handlers[c.ID].scripts {
		return 0
	}
	return copiesOfRequest * int64(size)
}

// refusesPart returns an error text if there is not enough memory for a command inside a transaction
// or script, or "" otherwise. This includes the growth of the buffer that collects the whole
// transaction or script for replication.
func (n *Node) refusesPart(c *command.Command, args [][]byte) string {
	size := 0
	for _, a := range args {
		size += len(a)
	}
	if size <= largePart || !c.Has(command.DenyOOM) {
		return ""
	}
	if need := int64(size) + n.Stream.Grown(size); !n.memory.Grant(need) {
		return n.memory.Refusal(need)
	}
	return ""
}

// largePart is the size in bytes above which a command in a transaction or script must reserve memory.
const largePart = 64 << 10

// skipRequest discards the next part of a request that is too large, and replies with an error once
// the whole request has arrived. The input in[:took] has already been consumed.
func (n *Node) skipRequest(s *session, x *commands.Ctx, in []byte, took int) (int, bool) {
	skipped, done, err := s.parser.Skip(in[took:])
	took += skipped
	switch {
	case err != nil:
		x.Err("ERR " + err.Error())
		s.closing = true
	case done:
		text := s.tooLarge
		s.tooLarge = ""
		n.refuseRequest(s, x, text)
		return took, took < len(in)
	}
	return took, false
}

// refuseRequest replies with an error to a request of which nothing was executed.
func (n *Node) refuseRequest(s *session, x *commands.Ctx, text string) {
	if s.linkSkips && !s.linkPaused { // no reply: the proxy resends this request on another connection
		return
	}
	before := len(x.Out)
	s.batch.pushed, s.last = false, nil
	s.countRequest()
	if s.refusedWith != "" {
		refuse(x, s.refusedWith)
	} else {
		n.fail(s, x, text)
	}
	n.served(s, x, before)
}
