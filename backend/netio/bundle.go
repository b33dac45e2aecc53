package netio

import (
	"cmp"
	"encoding/binary"
	"io"

	"holdfast/backend/dense"
)

// Bundle carries the small writes of many connections between the same two event loops over one further connection, so
// that they share packets and system calls. A member keeps its socket, and returns to it for all that a bundle is bad
// at: large writes, a receiver that is slow, and a move to another process. Its session notices nothing.
//
// A member's bytes must keep their order across the two paths. The rules:
//
//  1. The side that has dialed sends JOIN, when its peer has read all that it has sent. The frame says how many bytes
//     it has received. If the peer has sent more, it leaves at once.
//  2. Each side writes to the bundle from JOIN until it sends LEAVE, and answers a LEAVE with its own.
//  3. Each side reads its socket again only after the peer's LEAVE. The dialing side also writes to it only then,
//     because the bytes could overtake its JOIN.
//  4. A member that closes sends END, behind its last bytes. The accepting side also ends a member at its socket's
//     FIN: END may be delayed or lost, and meanwhile a blocked request of the member would take an element. Frames
//     that the FIN overtakes are dropped, so the dialing side must close only when it gives up its requests.
//  5. If the bundle's connection ends, so do the members, whose bytes may have been lost with it.
type Bundle struct {
	conn    *Conn
	owner   Session
	find    func(name []byte) *Conn
	members dense.Map[uint64, *Conn]
	joins   uint64
}

// membership is a connection's place in a bundle. The zero value stands for none.
type membership struct {
	bundle  *Bundle
	number  uint64
	leaving bool // LEAVE was sent, and the peer's has not arrived
}

// A frame consists of its kind, the member's number in 8 bytes, the size of the content in 2 bytes, and the content.
const (
	frameJoin  = 'J' // the count of rule 1 in 8 bytes, and the member's name
	frameData  = 'D'
	frameLeave = 'L'
	frameEnd   = 'E'

	frameHeader = 11
)

const (
	// MaxBundled is the size of the largest write that a Bundle carries.
	MaxBundled = 16 << 10

	bundleBatch   = 32 << 10  // output beyond this does not wait for the end of the loop iteration
	bundleBacklog = 256 << 10 // members leave if they write while the kernel has refused this much
)

// NewBundle takes over c, whose session is only told of its end from now on. On the side that has accepted c, find
// returns the connection that Join has named, or nil. On the other side, find is nil.
func NewBundle(c *Conn, find func(name []byte) *Conn) *Bundle {
	b := &Bundle{conn: c, owner: c.session, find: find}
	c.session = b
	return b
}

// Usable reports whether connections can join. b may be nil.
func (b *Bundle) Usable() bool { return b != nil && !b.conn.closed && !b.conn.closing }

// Empty reports whether the bundle has no members.
func (b *Bundle) Empty() bool { return b.members.Len() == 0 }

// Close closes the bundle and its members.
func (b *Bundle) Close() { b.conn.CloseAfterWrite() }

// Join makes the dialed connection c a member. The caller must know that the peer has read all of c's output. received
// counts the bytes that have arrived on c since it was opened, in any process.
func (b *Bundle) Join(c *Conn, name string, received uint64) {
	if b.admits(c) && c.Unsent() == 0 {
		b.joins++
		b.add(c, b.joins)
		b.send(frameJoin, b.joins, append(binary.BigEndian.AppendUint64(nil, received), name...))
	}
}

func (b *Bundle) admits(c *Conn) bool {
	return c != nil && c.loop == b.conn.loop && !c.Bundled() && !c.closed && !c.frozen
}

func (b *Bundle) add(c *Conn, number uint64) {
	b.members.Put(number, c)
	c.member = membership{bundle: b, number: number}
	c.updateEvents()
}

func (b *Bundle) remove(c *Conn) {
	b.members.Delete(c.member.number)
	c.member = membership{}
}

// send never closes a connection, because it runs within a member's write.
func (b *Bundle) send(kind byte, number uint64, content []byte) {
	out := binary.BigEndian.AppendUint64(append(b.conn.Buf(), kind), number)
	out = append(binary.BigEndian.AppendUint16(out, uint16(len(content))), content...)
	if b.conn.SetBufLater(out); len(out) >= bundleBatch && b.Usable() {
		b.conn.writeBuffer()
	}
}

// writeBundles sends what the loop's bundles have collected in this iteration.
func (l *Loop) writeBundles() {
	for _, c := range l.toFlushAtTurnEnd {
		if b, is := c.session.(*Bundle); is && b.Usable() {
			c.writeBuffer()
		}
	}
}

// Data implements Session.
func (b *Bundle) Data(_ *Conn, in []byte) (consumed int) {
	for rest := in; len(rest) >= frameHeader && b.Usable(); rest = in[consumed:] {
		size := frameHeader + int(binary.BigEndian.Uint16(rest[9:]))
		if size > len(rest) {
			break
		}
		b.take(rest[0], binary.BigEndian.Uint64(rest[1:]), rest[frameHeader:size:size])
		consumed += size
	}
	return consumed
}

func (b *Bundle) take(kind byte, number uint64, content []byte) {
	switch c := b.members.Get(number); {
	case kind == frameJoin && c == nil && b.find != nil && len(content) > 8:
		b.accept(b.find(content[8:]), number, binary.BigEndian.Uint64(content))
	case kind != frameData && kind != frameLeave && kind != frameEnd:
		b.conn.Close()
	case c == nil: // it has ended here, or is back at its socket
	case kind == frameData:
		c.receivedBundled(content)
	case kind == frameLeave:
		c.Unbundle()
		b.remove(c)
		c.updateEvents()
	default:
		b.remove(c)
		c.end(io.EOF)
	}
}

// accept applies rule 1. The peer may already have sent bytes for a connection that cannot join, which must then end.
func (b *Bundle) accept(c *Conn, number, received uint64) {
	if !b.admits(c) {
		b.send(frameEnd, number, nil)
		return
	}
	if b.add(c, number); c.written != received {
		c.Unbundle()
	}
}

// Closed implements Session.
func (b *Bundle) Closed(_ *Conn, err error) {
	for c := range b.members.Values {
		b.remove(c)
		c.end(cmp.Or(err, io.EOF))
	}
	b.owner.Closed(b.conn, err)
}

// Bundled reports whether the connection is a member of a Bundle.
func (c *Conn) Bundled() bool { return c.member.bundle != nil }

// Carrier returns the connection whose socket carries c's bytes: that of its Bundle, or else c.
func (c *Conn) Carrier() *Conn {
	if c.Bundled() {
		return c.member.bundle.conn
	}
	return c
}

// Unbundle sends all further output to the connection's own socket. Bundled stays true until the peer has answered.
func (c *Conn) Unbundle() {
	if m := &c.member; c.Bundled() && !m.leaving {
		m.leaving = true
		m.bundle.send(frameLeave, m.number, nil)
	}
}

// writeBundled passes a member's bytes to its bundle. If they do not suit it, the member leaves, and the result is false.
func (c *Conn) writeBundled(p []byte) bool {
	m := &c.member
	if m.leaving || len(p) > MaxBundled || m.bundle.conn.Untaken() > bundleBacklog {
		c.Unbundle()
		return false
	}
	if len(p) > 0 {
		m.bundle.send(frameData, m.number, p)
	}
	return true
}

// avoidsSocket reports whether rule 3 keeps output from the socket.
func (c *Conn) avoidsSocket() bool { return c.Bundled() && c.dialled }

// receivedBundled takes a member's bytes. The bundle cannot wait for a session that wants none, but the socket can.
func (c *Conn) receivedBundled(p []byte) {
	if c.yielded {
		c.in = append(c.in, p...)
	} else {
		c.received(p)
	}
	if len(c.in) > MaxBundled {
		c.Unbundle()
	}
}

// endMembership applies rule 4.
func (c *Conn) endMembership() {
	if b := c.member.bundle; b != nil {
		b.send(frameEnd, c.member.number, nil)
		b.remove(c)
	}
}
