package consensus

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// TLS is how members authenticate each other at their raft ports.
type TLS struct {
	Inward, Outward *tls.Config // both check the other side's certificate
	// Optional has the member accept both, and connect without TLS to one that does not take it.
	// So a group goes from plain connections to TLS member by member.
	Optional bool
}

// tlsRecord is the first byte of a handshake of TLS. No request of raft begins with it.
const tlsRecord = 22

// tlsAccepted is what the accepting side sends when it has checked the certificate of the other.
// In TLS 1.3 the connecting side could not tell otherwise: its handshake ends before.
const tlsAccepted = '+'

// accept does the handshake of an accepted connection.
func (t *TLS) accept(conn net.Conn) (net.Conn, error) {
	secured := tls.Server(conn, t.Inward)
	ctx, cancel := context.WithTimeout(context.Background(), firstByteWait)
	defer cancel()
	if err := secured.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	_, err := secured.Write([]byte{tlsAccepted})
	return secured, err
}

// connect does the handshake of a new connection, and waits until the other side accepts it.
func (t *TLS) connect(ctx context.Context, conn net.Conn) (net.Conn, error) {
	secured := tls.Client(conn, t.Outward)
	if err := secured.HandshakeContext(ctx); err != nil {
		return nil, err
	}
	if deadline, ok := ctx.Deadline(); ok {
		conn.SetReadDeadline(deadline)
	}
	defer conn.SetReadDeadline(time.Time{})
	var answer [1]byte
	if _, err := io.ReadFull(secured, answer[:]); err != nil {
		return nil, err
	}
	if answer[0] != tlsAccepted {
		return nil, errors.New("it speaks another protocol")
	}
	return secured, nil
}

// dial connects to the raft port of another member.
func (n *Node) dial(ctx context.Context, addr string) (net.Conn, error) {
	d := net.Dialer{Control: limitSilence}
	conn, err := d.DialContext(ctx, "tcp", addr)
	if err != nil || n.cfg.TLS == nil {
		return conn, err
	}
	secured, err := n.cfg.TLS.connect(ctx, conn)
	if err == nil {
		return secured, nil
	}
	conn.Close()
	if !n.cfg.TLS.Optional || ctx.Err() != nil {
		return nil, fmt.Errorf("TLS with %s: %w", addr, err)
	}
	if !n.unsecured.repeats(addr) {
		n.log.Warn("Connecting to another sentinel's raft port without TLS, since that one does not take it", "raft", addr, "error", err.Error())
	}
	return d.DialContext(ctx, "tcp", addr)
}

// secure returns a connection that began with in as raft may use it: by TLS, if the other side
// uses that. An error says that it may not be used.
func (t *TLS) secure(conn net.Conn, in *bufio.Reader, first byte) (net.Conn, error) {
	plain := &peeked{Conn: conn, in: in}
	switch {
	case t == nil && first == tlsRecord:
		return nil, errors.New("it uses TLS, which raft.tls does not allow")
	case t == nil, t.Optional && first != tlsRecord:
		return plain, nil
	case first != tlsRecord:
		return nil, errors.New("it does not use TLS, which raft.tls asks for")
	}
	return t.accept(plain)
}
