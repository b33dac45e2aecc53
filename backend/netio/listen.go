package netio

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/panjf2000/gnet/v2"

	"holdfast/backend/netio/resolver"
)

// listener is one address that the server listens on.
type listener struct {
	net.Listener
	scheme string
	ended  chan struct{} // closed when its accept loop has returned
}

// Listen makes the server listen on exactly these addresses. It opens new listeners before it closes obsolete
// ones. If the two conflict, as a wildcard address does with any other, it closes the old ones first and
// reopens them on failure. Existing connections stay open. On error nothing changes, and the error names the
// address. Listen is safe for concurrent use.
func (s *Server) Listen(addrs []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.inherited.Close()
	if s.stopping.Load() {
		return net.ErrClosed
	}
	next, err := s.openAll(addrs)
	if errors.Is(err, syscall.EADDRINUSE) && len(s.ports) > 0 {
		before := maps.Clone(s.ports)
		s.closeOthers(addrs)
		if next, err = s.openAll(addrs); err != nil {
			s.reopen(before)
		}
	}
	if err != nil {
		return err
	}
	closePorts(s.ports, next)
	for addr, p := range next {
		s.startAccepting(addr, p)
	}
	s.ports = next
	return nil
}

// startAccepting begins to accept clients on a new listener.
func (s *Server) startAccepting(addr string, p *listener) {
	if s.ports[addr] != p {
		p.ended = make(chan struct{})
		s.accepting.Go(func() {
			defer close(p.ended)
			s.accept(p)
		})
	}
}

// openAll returns a listener for each of addrs, reusing listeners that are already open. If an address
// fails, it closes the listeners that it has just opened.
func (s *Server) openAll(addrs []string) (map[string]*listener, error) {
	next := make(map[string]*listener, len(addrs))
	for _, addr := range addrs {
		p := s.ports[addr]
		if p == nil {
			var err error
			if p, err = s.open(addr); err != nil {
				closePorts(next, s.ports)
				return nil, fmt.Errorf("cannot listen on %s: %w", addr, err)
			}
		}
		next[addr] = p
	}
	return next, nil
}

// closeOthers closes the listeners that addrs does not name.
func (s *Server) closeOthers(addrs []string) {
	for addr, p := range s.ports {
		if !slices.Contains(addrs, addr) {
			p.Close()
			delete(s.ports, addr)
		}
	}
}

// reopen restores the listeners that closeOthers closed.
func (s *Server) reopen(before map[string]*listener) {
	for addr := range before {
		if s.ports[addr] != nil {
			continue
		}
		p, err := s.open(addr)
		if err != nil {
			s.opts.Log.Warn("No longer listening on " + addr + ": " + err.Error())
			continue
		}
		s.startAccepting(addr, p)
		s.ports[addr] = p
	}
}

// closePorts closes the listeners that are in old and not in kept.
func closePorts(old, kept map[string]*listener) {
	for addr, p := range old {
		if kept[addr] != p {
			p.Close()
		}
	}
}

// open listens on an address such as tcp://127.0.0.1:6379, tls://[::1]:6379 or
// unix:///run/x.sock. A socket that exists at that path is replaced.
func (s *Server) open(addr string) (*listener, error) {
	scheme, at, _ := strings.Cut(addr, "://")
	if scheme == "unix" {
		ln, err := s.inherited.listenUnix(at, s.opts.UnixPerm)
		return &listener{Listener: ln}, err
	}
	if len(s.inherited.unused) > 0 {
		ln, err := s.inherited.Listen(networkOf(at), at)
		return &listener{Listener: keptAlive{ln, keepAliveConfig(s.opts.KeepAlive)}, scheme: scheme}, Advised(err)
	}
	ln, err := ListenTCP(at, s.opts.KeepAlive)
	return &listener{Listener: ln, scheme: scheme}, err
}

// ListenTCP listens on host:port. As with Redis's bind, an IPv4 or IPv6 address, including a wildcard,
// accepts connections of that address family only. keepAlive is the idle time before the first TCP
// keepalive probe, and further probes follow at a third of that interval; 0 disables them. Errors
// include advice for the operator.
func ListenTCP(at string, keepAlive time.Duration) (net.Listener, error) {
	cfg := net.ListenConfig{
		KeepAlive:       -1,
		KeepAliveConfig: keepAliveConfig(keepAlive),
	}
	addr, err := resolver.Default.Resolve(context.Background(), networkOf(at), at)
	if err != nil {
		return nil, Advised(err)
	}
	ln, err := cfg.Listen(context.Background(), networkOf(at), addr.String())
	return ln, Advised(err)
}

// networkOf returns "tcp4" or "tcp6" according to the IP address in a host:port string, so that a
// listener accepts only that address family. It returns "tcp" if the host is not an IP address.
func networkOf(at string) string {
	host, _, _ := net.SplitHostPort(at)
	switch ip := net.ParseIP(host); {
	case ip == nil:
		return "tcp"
	case ip.To4() != nil:
		return "tcp4"
	}
	return "tcp6"
}

// Advised adds advice for the operator to a listen error.
func Advised(err error) error {
	advice := ""
	switch {
	case err == nil:
		return nil
	case errors.Is(err, syscall.EADDRINUSE):
		advice = "stop the process that listens there or choose another port"
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		advice = "this machine does not have that address: change bind"
	case errors.Is(err, syscall.EACCES):
		advice = "this user has no permission: choose a port above 1023, or another path"
	default:
		return err
	}
	return fmt.Errorf("%w; %s", err, advice)
}

// accept passes the clients of one listener to the loops until the listener is closed.
func (s *Server) accept(p *listener) {
	var under arrivals
	defer under.await(0) // wait until all accepted connections are registered with event loops; Stop keeps the loops running until then
	for {
		conn, err := p.Accept()
		if idle := s.keepAlive.Load(); idle != nil && err == nil {
			KeepAlive(conn, *idle)
		}
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			// The process is probably out of file descriptors. Retry shortly, when some may have been
			// closed. Waiting clients stay in the kernel's accept queue.
			s.opts.Log.Warn("Error accepting a client connection: " + err.Error())
			time.Sleep(10 * time.Millisecond)
		case p.scheme == "tls":
			s.acceptTLS(conn, s.opts.TLS())
		case p.scheme == "group":
			s.acceptTLS(conn, s.opts.Group.Links())
		default:
			s.assign(conn, &under)
		}
	}
}

// assign passes a new connection to an event loop, without waiting until the loop has registered it.
// During a burst of connections, waiting would cost one loop iteration and one goroutine switch per
// connection.
func (s *Server) assign(conn net.Conn, under *arrivals) {
	l := s.nextLoop()
	if l == nil { // not all event loops are known yet (each becomes known with its first connection), so let the gnet library choose one
		_, _ = s.client.Enroll(conn) // Enroll closes the connection on failure
		return
	}
	done, err := enroll(context.Background(), l.gnet, conn)
	if err != nil {
		conn.Close()
		return
	}
	*under = append(*under, done)
	under.await(maxArriving - 1)
}

// maxArriving is how many accepted connections of one listener may be waiting to be registered with an
// event loop.
const maxArriving = 64

// arrivals holds a result channel for each accepted connection that is being registered with an event
// loop, oldest first.
type arrivals []<-chan gnet.RegisteredResult

// await waits for the oldest registrations to complete until len(*a) <= most.
func (a *arrivals) await(most int) {
	for len(*a) > most {
		<-(*a)[0]
		*a = append((*a)[:0], (*a)[1:]...)
	}
}

// Limits on TLS handshakes, which are cheap for a client to start and expensive for the server. To keep
// stalled handshakes from locking others out, the timeout is shorter once half of the slots are in use.
const (
	maxHandshakes    = 512 // concurrent handshakes; further clients wait in the accept queue
	handshakeTimeout = 10 * time.Second
	hurriedTimeout   = 2 * time.Second
)

// acceptTLS does the TLS handshake of a client in a goroutine, and then passes the client to a
// loop.
func (s *Server) acceptTLS(conn net.Conn, cfg *tls.Config) {
	if cfg == nil { // the port is about to close
		conn.Close()
		return
	}
	s.handshaking <- struct{}{}
	most := handshakeTimeout
	if len(s.handshaking) > maxHandshakes/2 {
		most = hurriedTimeout
	}
	s.accepting.Go(func() {
		defer func() { <-s.handshaking }()
		life, cancel := context.WithTimeout(s.untilStop, most)
		defer cancel()
		var secret *tlsState // stays nil for a plain client that is admitted
		if admit(life, conn, cfg, s.opts.Log, func() (err error) {
			secret, err = tlsHandshake(life, conn, func(c net.Conn) *tls.Conn { return tls.Server(c, cfg) })
			return err
		}) != nil {
			conn.Close()
			return
		}
		_, _ = s.client.EnrollContext(conn, &arrival{secret})
	})
}

// arrival passes the result of a client's handshake to OnOpen.
type arrival struct{ tls *tlsState }

// acceptors holds the listeners and goroutines that accept clients and assign them to loops.
type acceptors struct {
	ports       map[string]*listener // the listeners by address; guarded by Server.mu
	inherited   Inherited            // listeners of another process that are not in use yet; guarded by Server.mu
	accepting   sync.WaitGroup
	relays      sync.WaitGroup  // counts the goroutines that Relay starts to forward TLS traffic
	handshaking chan struct{}   // has an element for each handshake in progress
	untilStop   context.Context // cancelled by Stop
	end         context.CancelFunc

	keepAlive atomic.Pointer[time.Duration] // TCP keepalive idle time set by SetKeepAlive; if nil, Options.KeepAlive applies
}

func newAcceptors() *acceptors {
	a := &acceptors{handshaking: make(chan struct{}, maxHandshakes)}
	a.untilStop, a.end = context.WithCancel(context.Background())
	return a
}
