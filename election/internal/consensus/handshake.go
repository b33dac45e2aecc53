package consensus

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"syscall"
)

// A connection between two members begins with a Greeting from the listener. If the Greeting has
// Identifies set, the caller sends its Identity, the listener replies with its own, and raft gets the
// connection if the two match. A listener of an earlier release closes the connection instead; the
// caller then connects again and skips the handshake.

// identityLimit is the maximum size of a JSON-encoded Identity in bytes. It is enough for a sentinel
// that monitors 20,000 groups.
const identityLimit = 1 << 20

var (
	errEarlierRelease = errors.New("the sentinel runs an earlier release without the identity handshake")
	errStarting       = errors.New("the sentinel is starting and is not ready for raft connections yet")
	errOtherFounding  = errors.New("the sentinel has a raft log from a different bootstrap, so it belongs to another cluster of sentinels")
)

// dialMember connects to the member at addr, checks that this very member has answered and that it belongs to
// the same raft cluster, and returns the connection for raft to use.
func (n *Node) dialMember(ctx context.Context, addr string) (net.Conn, error) {
	if !n.opened.Load() {
		return nil, errStarting
	}
	conn, err := n.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	own := n.Identity()
	peer, err := askIdentity(conn, own)
	if !stop() {
		return nil, ctx.Err()
	}
	if err == nil {
		err = n.Admit(addr, peer)
	}
	if err == nil || errors.Is(err, errEarlierRelease) {
		err = cmp.Or(n.CheckPeer(addr, own.memberAt(addr), peer.Self.ID), err)
	}
	if err == nil {
		return n.admitted(conn, peer), nil
	}
	conn.Close()
	if errors.Is(err, errEarlierRelease) {
		return n.dial(ctx, addr)
	}
	return nil, err
}

func askIdentity(conn net.Conn, own Identity) (peer Identity, err error) {
	g, err := askGreeting(conn)
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET): // Holdfast's first release closes the connection instead of sending a Greeting
		return peer, errEarlierRelease
	case err != nil:
		return peer, err
	case g.ID == "":
		return peer, errStarting
	case !g.Identifies:
		return Identity{Self: Member{ID: g.ID}}, errEarlierRelease
	}
	if err = writeLine(conn, own); err == nil {
		err = readLine(conn, identityLimit, &peer)
	}
	peer.isNew = g.New()
	return peer, err
}

// acceptMember performs the listener's side of the handshake: it sends a Greeting, exchanges
// identities, and returns the connection for raft to use. It also returns an error if the caller
// wanted only the Greeting and then disconnected.
func (n *Node) acceptMember(conn *authenticated) (net.Conn, error) {
	peer, err := identifyCaller(conn, n.greeting())
	if err != nil {
		return nil, err
	}
	if err := conn.restrict(func() terms { return n.termsFor(peer.Self.Addr) }); err != nil {
		return nil, err
	}
	own, err := n.reply(peer)
	own.Lenient = !n.ownTerms().isOwn(conn.password)
	if err := errors.Join(err, writeLine(conn, own)); err != nil {
		return nil, err
	}
	return n.admitted(conn, peer), nil
}

func identifyCaller(conn net.Conn, g Greeting) (peer Identity, err error) {
	g.Identifies = true
	if err := answerGreeting(conn, g); err != nil {
		return peer, err
	}
	if g.ID == "" {
		return peer, errStarting
	}
	err = readLine(conn, identityLimit, &peer)
	return peer, err
}

func (n *Node) admitted(conn net.Conn, peer Identity) net.Conn {
	return &admittedConn{Conn: conn, own: n.foundings, peer: peer.Foundings}
}

// admittedConn is a raft connection that has passed the handshake. Its Read fails if the two members turn out to have
// unrelated raft logs, that is, logs with no founding in common. The handshake cannot always check this: an empty log
// has no founding yet, and its member may later bootstrap a separate cluster with other new members.
type admittedConn struct {
	net.Conn
	own  *foundings
	peer []string // the IDs of the peer's raft log; nil once they have been compared
}

func (c *admittedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if own := c.own.list(); len(c.peer) > 0 && len(own) > 0 {
		if !overlap(own, c.peer) {
			return 0, errOtherFounding
		}
		c.peer = nil
	}
	return n, err
}

func writeLine(conn net.Conn, v any) error { return json.NewEncoder(conn).Encode(v) }

// readLine decodes one line of JSON into v. The peer sends nothing more until it gets a reply, so the
// buffered reader cannot consume bytes past the line.
func readLine(conn net.Conn, limit int64, v any) error {
	line, err := bufio.NewReader(io.LimitReader(conn, limit)).ReadBytes('\n')
	if err != nil {
		return err
	}
	return json.Unmarshal(line, v)
}
