package consensus

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"syscall"
)

// A connection between two members begins with a greeting. If that has Identifies set, the member
// that connected sends its Identity, the other replies with its own, and raft gets the connection if
// they match. An earlier release closes the connection instead, and gets a second one without a
// handshake.

// identityLimit bounds the bytes of an Identity: enough for 20,000 groups.
const identityLimit = 1 << 20

var (
	errEarlierRelease = errors.New("the sentinel runs a release without identities")
	errStarting       = errors.New("the sentinel is starting")
	errOtherFounding  = errors.New("the sentinel has the log of another founding")
)

// dialMember returns a connection for raft.
func (n *Node) dialMember(ctx context.Context, addr string) (net.Conn, error) {
	if !n.opened.Load() {
		return nil, errStarting
	}
	conn, err := n.dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	peer, err := askIdentity(conn, n.Identity())
	if !stop() {
		return nil, ctx.Err()
	}
	if err == nil {
		err = n.Admit(addr, peer)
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
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET): // the first release has no greeting
		return peer, errEarlierRelease
	case err != nil:
		return peer, err
	case g.ID == "":
		return peer, errStarting
	case !g.Identifies:
		return peer, errEarlierRelease
	}
	if err = writeLine(conn, own); err == nil {
		err = readLine(conn, identityLimit, &peer)
	}
	return peer, err
}

// acceptMember answers on a connection whose first byte announced a greeting, and returns it for
// raft. It returns an error, too, if the other end wanted only the greeting.
func (n *Node) acceptMember(conn net.Conn) (net.Conn, error) {
	g := n.greeting()
	g.Identifies = true
	if err := answerGreeting(conn, g); err != nil {
		return nil, err
	}
	if g.ID == "" {
		return nil, errStarting
	}
	var peer Identity
	if err := readLine(conn, identityLimit, &peer); err != nil {
		return nil, err
	}
	if err := errors.Join(n.Admit(peer.Self.Addr, peer), writeLine(conn, n.Identity())); err != nil {
		return nil, err
	}
	return n.admitted(conn, peer), nil
}

func (n *Node) admitted(conn net.Conn, peer Identity) net.Conn {
	return &admittedConn{Conn: conn, own: n.foundings, peer: peer.Foundings}
}

// admittedConn compares the foundings as soon as this member knows one. A member that was empty at
// the handshake may bootstrap another log with other empty members.
type admittedConn struct {
	net.Conn
	own  *foundings
	peer []string // nil once they are compared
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

// readLine reads one line of JSON. The two ends take turns, so it cannot read past the line.
func readLine(conn net.Conn, limit int64, v any) error {
	line, err := bufio.NewReader(io.LimitReader(conn, limit)).ReadBytes('\n')
	if err != nil {
		return err
	}
	return json.Unmarshal(line, v)
}
