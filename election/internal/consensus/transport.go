package consensus

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"holdfast/backend/netio/resolver"
)

const (
	poolPerMember = maxUnderWay + 2 // idle connections kept to each member: for heartbeats, entries and a commit notice
	// rpcTimeout is the timeout for a raft request to another sentinel. It is long because that
	// sentinel may have to finish two writes to a slow disk before it replies.
	rpcTimeout = 8 * time.Second
	// networkTimeout limits how long sent TCP packets may remain unacknowledged, also those that open a connection.
	networkTimeout = 2 * time.Second
	// handshakeTimeout limits a dial with all its handshakes. HandshakeTrips must fit into it on the slowest links too.
	handshakeTimeout = 4 * time.Second
)

// HandshakeTrips is the most round trips that a new connection to a raft port takes: one each for TCP, the greeting
// and the identities, and two each for TLS and the password.
const HandshakeTrips = 7

func (n *Node) listen() (raft.Transport, error) {
	own := n.cfg.ownAddr()
	if own == "" {
		return nil, errors.New("raft: no address: set raft.advertise to the address at which the other sentinels reach this one")
	}
	if n.cfg.Network != nil {
		return n.cfg.Network.Join(n.ctx, raft.ServerAddress(own), n.greeting), nil
	}
	at := n.cfg.Listen
	if at == "" {
		at = own
	}
	ln, err := net.Listen("tcp", at)
	if err != nil {
		return nil, fmt.Errorf("raft: cannot listen on %s: %w", at, err)
	}
	return raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:  &stream{port: n.newPort(ln, n.acceptMember), own: advertised(own), dial: n.dialMember, ctx: n.ctx},
		MaxPool: poolPerMember,
		Timeout: rpcTimeout,
		Logger:  newLogger(n.log),
	}), nil
}

// stream is a TCP stream layer that keeps addresses as they are configured. Raft's own TCP layer
// resolves them once, at startup, which fails for host names that do not resolve yet or whose address
// changes.
type stream struct {
	*port
	own  advertised
	ctx  context.Context // canceling it closes the connections
	dial func(ctx context.Context, addr string) (net.Conn, error)
}

func (s *stream) Addr() net.Addr { return s.own }

func (s *stream) Dial(addr raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.ctx, min(timeout, handshakeTimeout))
	defer cancel()
	conn, err := s.dial(ctx, string(addr))
	if err != nil {
		return nil, err
	}
	return outgoing{conn, context.AfterFunc(s.ctx, func() { conn.Close() })}, nil
}

// outgoing is a dialed connection that is closed when this member stops, so that no pending request
// delays the shutdown.
type outgoing struct {
	net.Conn
	forget func() bool
}

func (c outgoing) Close() error {
	c.forget()
	return c.Conn.Close()
}

// tuneSocket makes a connection fail when its packets are dropped, long before rpcTimeout. It also asks for small
// packets: a leader whose heartbeats arrive, but not its entries, would stay the leader and commit nothing.
func tuneSocket(network, addr string, c syscall.RawConn) error {
	if err := resolver.SmallSegments(network, addr, c); err != nil {
		return err
	}
	return c.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(networkTimeout.Milliseconds()))
	})
}

type advertised string

func (a advertised) Network() string { return "tcp" }
func (a advertised) String() string  { return string(a) }
