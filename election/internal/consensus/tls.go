package consensus

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"holdfast/backend/netio/resolver"
	"holdfast/backend/protocol"
)

// TLS is how members authenticate each other at their raft ports.
type TLS struct {
	Inward, Outward *tls.Config // server and client configurations; both check the peer's certificate
	// Optional accepts both TLS and plain connections, and falls back to plain TCP when dialing. This allows a
	// rolling migration to TLS. With tls-group-ca it is false, and the resolver.Policy of the configurations decides.
	Optional bool
	// Implied says that the raft port uses TLS because the client port does. The rules of transition then decide
	// which members may do without.
	Implied bool
}

var errNoTLS = errors.New("the connecting sentinel is refused because it does not use TLS and this one requires it: " + sameTLS)

const sameTLS = "give all sentinels the same tls-group-ca, tls-replication and raft.tls"

// allowsPlain reports whether the settings allow a connection with these terms to do without TLS. They do not
// include the Policy of tls-group-ca.
func (t *TLS) allowsPlain(with terms) bool { return t.Optional || t.Implied && !with.needsTLS }

// policy returns nil unless the configurations come from tls-group-ca.
func (t *TLS) policy() resolver.Policy {
	p, _ := t.Outward.ClientSessionCache.(resolver.Policy)
	return p
}

// tlsRecord is the first byte of a handshake of TLS. No request of raft begins with it.
const tlsRecord = 22

// tlsAccepted is the byte that the listener sends once it has verified the caller's certificate. In
// TLS 1.3 the caller's handshake completes before that verification, so the caller could not otherwise
// tell whether it was accepted.
const tlsAccepted = '+'

// accept performs the server side of the TLS handshake, and then tells the peer that its certificate
// was accepted.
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
func (t *TLS) connect(ctx context.Context, conn net.Conn, addr string) (net.Conn, error) {
	secured := resolver.TLSClient(conn, addr, t.Outward)
	if err := secured.HandshakeContext(ctx); err != nil {
		// A plain raft port, unlike the other ports, closes the connection without a reply.
		if p := t.policy(); p != nil && p.Optional() && (err == io.EOF || errors.Is(err, syscall.ECONNRESET)) {
			err = resolver.ErrPlain
		}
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
		return nil, errors.New("unexpected reply after the TLS handshake: check that the address is the raft port of a sentinel")
	}
	return secured, nil
}

// connect connects to the raft port of another member, with TLS if that is configured.
func (n *Node) connect(ctx context.Context, addr string, with terms) (net.Conn, error) {
	d := net.Dialer{Control: tuneSocket, Timeout: networkTimeout}
	conn, err := resolver.Default.Dial(ctx, &d, addr)
	if conn = resolver.SmallWrites(conn); err != nil || n.cfg.TLS == nil {
		return conn, err
	}
	secured, err := n.cfg.TLS.connect(ctx, conn, addr)
	if err == nil {
		return secured, nil
	}
	conn.Close()
	if !n.cfg.TLS.allowsPlain(with) || ctx.Err() != nil {
		if conn, err = resolver.Default.FallBack(ctx, &d, addr, n.cfg.TLS.Outward, err); err != nil {
			return nil, fmt.Errorf("TLS with %s: %w", addr, err)
		}
		return conn, nil
	}
	if !n.unsecured.repeats(addr) {
		n.log.Warn("Connecting to another sentinel's raft port without TLS, because it does not accept TLS", "raft", addr, "error", err.Error())
	}
	return resolver.Default.Dial(ctx, &d, addr)
}

// secure performs the TLS handshake if the peer started one; in holds the bytes read so far. It returns an
// error if the settings forbid this kind of connection.
func (t *TLS) secure(conn net.Conn, in *bufio.Reader, first byte, with terms) (net.Conn, error) {
	plain := &peeked{Conn: conn, in: in}
	switch {
	case t == nil && first == tlsRecord:
		return nil, errors.New("the connecting sentinel is refused because it uses TLS and this one does not: " + sameTLS)
	case t == nil, first != tlsRecord && (t.allowsPlain(with) || t.policy() != nil && t.policy().AdmitPlain(conn)):
		return plain, nil
	case first != tlsRecord:
		_, _ = io.WriteString(conn, "-"+protocol.PhraseExpectsTLS+", and is only for sentinels\r\n")
		return nil, errNoTLS
	}
	return t.accept(plain)
}
