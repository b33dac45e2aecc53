package netio

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/internal/tlsconfig"
	"holdfast/backend/netio/portcheck"
	"holdfast/backend/netio/resolver"
	"holdfast/backend/protocol"
)

const (
	tlsRecord  = 22                     // the first byte of a TLS handshake; no plain request begins with it
	replyGrace = 250 * time.Millisecond // how long a refused plain client may go on sending before it is reset

	expectsTLS      = "-" + protocol.PhraseExpectsTLS + ": connect with --tls, or a rediss:// address\r\n"
	expectsGroupTLS = "-" + protocol.PhraseExpectsTLS + " with a certificate of the group's components (tls-group-ca): applications connect to a proxy\r\n"
)

// admit is the way into a TLS port. It waits for the client's first byte, and calls handshake if that starts TLS.
// It returns nil if that succeeds, or if the client is plain and the resolver.Policy of cfg allows it. Otherwise it
// logs why, and the caller closes conn.
func admit(ctx context.Context, conn net.Conn, cfg *tls.Config, log *slog.Logger, handshake func() error) error {
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	first, err := peek(conn)
	if err != nil {
		return err // not logged: this is how load balancers check a port
	}
	policy, link := cfg.ClientSessionCache.(resolver.Policy)
	switch {
	case first[0] == tlsRecord:
		err = handshake()
	case !link && portcheck.IsQuestion(first):
		portcheck.Answer(conn)
		return tlsconfig.ErrPlainClient
	case !link:
		err = refusePlain(conn, first, expectsTLS)
	case !policy.AdmitPlain(conn):
		err = refusePlain(conn, first, expectsGroupTLS)
	}
	if err != nil {
		tlsconfig.Refused(log, conn, link, err)
	}
	return err
}

// peek waits for the first bytes of a TCP connection, and leaves them in the socket.
func peek(conn net.Conn) ([]byte, error) {
	raw, err := conn.(syscall.Conn).SyscallConn()
	if err != nil {
		return nil, err
	}
	first, n := make([]byte, 256), 0
	if err := raw.Read(func(fd uintptr) bool {
		n, _, err = unix.Recvfrom(int(fd), first, unix.MSG_PEEK|unix.MSG_DONTWAIT)
		return err != unix.EAGAIN && err != unix.EINTR
	}); err != nil {
		return nil, err
	}
	if n <= 0 {
		return nil, io.EOF
	}
	return first[:n], nil
}

// refusePlain tells a plain client that the port expects TLS. A component gets no reply: a sentinel takes any error
// reply to HOLDFAST HELLO for a living Redis, and would reconnect without a pause.
func refusePlain(conn net.Conn, first []byte, reply string) error {
	if !bytes.Contains(first, []byte("\r\nHOLDFAST\r\n")) {
		_ = conn.SetDeadline(time.Now().Add(replyGrace))
		_, _ = io.WriteString(conn, reply)
		_, _ = io.CopyN(io.Discard, conn, 1<<20)
	}
	return tlsconfig.ErrPlainClient
}

// incoming is the result of AcceptTLS.
type incoming struct {
	net.Conn // the socket
	cfg      *tls.Config
	log      *slog.Logger
	once     sync.Once
	err      error
	secured  atomic.Pointer[tls.Conn] // nil for a plain client, which tls-group-optional allows
}

// AcceptTLS returns the server side of a TCP connection at a TLS port. Like a tls.Conn, it does the handshake at its
// first use, which it gives five seconds. log receives the reasons for refusals.
func AcceptTLS(conn net.Conn, cfg *tls.Config, log *slog.Logger) net.Conn {
	return &incoming{Conn: conn, cfg: cfg, log: log}
}

func (c *incoming) handshake() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	c.err = admit(ctx, c.Conn, c.cfg, c.log, func() error {
		c.secured.Store(tls.Server(c.Conn, c.cfg))
		return c.secured.Load().HandshakeContext(ctx)
	})
}

func (c *incoming) stream() net.Conn {
	if secured := c.secured.Load(); secured != nil {
		return secured
	}
	return c.Conn
}

// Read implements net.Conn.
func (c *incoming) Read(p []byte) (int, error) { return c.use(net.Conn.Read, p) }

// Write implements net.Conn.
func (c *incoming) Write(p []byte) (int, error) { return c.use(net.Conn.Write, p) }

// Close implements net.Conn. It also ends a handshake in progress.
func (c *incoming) Close() error { return c.stream().Close() }

func (c *incoming) use(op func(net.Conn, []byte) (int, error), p []byte) (int, error) {
	if c.once.Do(c.handshake); c.err != nil {
		return 0, c.err
	}
	return op(c.stream(), p)
}
