package backend

import (
	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
)

// A large request takes memory before it is executed, because the node has to collect all of it. So
// the node decides as soon as it knows the size. If the request is too large, the node reads and
// drops the rest of it and replies with an error. It keeps the connection, which may be a proxy's,
// with the requests of other clients after this one.

// largeRequest is the size from which a request has to ask for memory, bytes.
const largeRequest = 1 << 20

// copiesOfRequest is how many copies of a write there are at a time beside the input buffer: in the
// data, as a unit of the stream, and in the backlog.
const copiesOfRequest = 3

// expectLarge reserves memory for a large request whose beginning has arrived, or has the rest of
// it skipped.
func (n *Node) expectLarge(s *session, in []byte) {
	missing := s.parser.Missing(len(in))
	size := len(in) + missing
	if size <= largeRequest || missing == 0 || s.conn.Unread() >= size {
		return
	}
	if need := int64(size) * (1 + copiesOfRequest); !n.pressure.grant(need) {
		s.tooLarge = n.headroom.refusal(need)
		return
	}
	s.conn.Expect(size)
}

// requestCost returns how many bytes it takes to execute or queue a complete request.
func (t *commandTable) requestCost(s *session, args [][]byte, size int) int64 {
	c := t.resolve(args)
	if c == nil || s.multi == nil && !c.Has(command.DenyOOM) && !t.handlers[c.ID].scripts {
		return 0
	}
	return copiesOfRequest * int64(size)
}

// refusesPart returns an error if a command of a transaction or a script cannot have the memory
// that it needs, else "". All these commands are one unit of the stream.
func (n *Node) refusesPart(c *command.Command, args [][]byte) string {
	size := 0
	for _, a := range args {
		size += len(a)
	}
	if size <= largePart || !c.Has(command.DenyOOM) {
		return ""
	}
	if need := int64(size) + n.stream.Grown(size); !n.grantMemory(need) {
		return n.headroom.refusal(need)
	}
	return ""
}

// largePart is the size from which such a command has to ask for memory, bytes.
const largePart = 64 << 10

// skipRequest drops another part of a request that is too large, and replies when all of it has
// come. took bytes of in were executed before.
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

// refuseRequest replies an error to a request of which nothing was executed.
func (n *Node) refuseRequest(s *session, x *commands.Ctx, text string) {
	if s.linkSkips && !s.linkPaused { // the proxy has sent the request on another link
		return
	}
	before := len(x.Out)
	s.batch.pushed = false
	s.countRequest()
	if s.refusedWith != "" {
		refuse(x, s.refusedWith)
	} else {
		n.fail(s, x, text)
	}
	n.served(s, x, before)
}
