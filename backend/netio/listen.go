package netio

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"holdfast/backend/netio/resolver"
)

// listener is one address that the server listens on.
type listener interface {
	io.Closer
	start()                     // begins to accept clients
	share() (fd int, err error) // returns a duplicate of the descriptor
	wait()                      // returns when, after Close, the accepted clients without TLS have reached their loops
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
	s.closePorts(s.ports, next)
	for addr, p := range next {
		s.startAccepting(addr, p)
	}
	s.ports = next
	return nil
}

// startAccepting begins to accept clients on a new listener.
func (s *Server) startAccepting(addr string, p listener) {
	if s.ports[addr] != p {
		p.start()
	}
}

// openAll returns a listener for each of addrs, reusing listeners that are already open. If an address
// fails, it closes the listeners that it has just opened.
func (s *Server) openAll(addrs []string) (map[string]listener, error) {
	next := make(map[string]listener, len(addrs))
	for _, addr := range addrs {
		p := s.ports[addr]
		if p == nil {
			var err error
			if p, err = s.open(addr); err != nil {
				s.closePorts(next, s.ports)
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
			s.closePort(p)
			delete(s.ports, addr)
		}
	}
}

// reopen restores the listeners that closeOthers closed.
func (s *Server) reopen(before map[string]listener) {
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
func (s *Server) closePorts(old, kept map[string]listener) {
	for addr, p := range old {
		if kept[addr] != p {
			s.closePort(p)
		}
	}
}

// closePort closes a listener. Stop keeps the loops running until its last clients have reached them.
func (s *Server) closePort(p listener) {
	p.Close()
	s.accepting.Go(p.wait)
}

// open listens on an address such as tcp://127.0.0.1:6379, tls://[::1]:6379 or
// unix:///run/x.sock. A socket that exists at that path is replaced.
func (s *Server) open(addr string) (listener, error) {
	scheme, at, _ := strings.Cut(addr, "://")
	var ln net.Listener
	var err error
	switch host, _, _ := net.SplitHostPort(at); {
	case scheme == "unix":
		ln, err = s.inherited.listenUnix(at, s.opts.UnixPerm)
	case host != "" && host == s.opts.FreeBind:
		ln, err = s.inherited.listen(freeBinding(), networkOf(at), at)
		err = Advised(err)
	case len(s.inherited.unused) > 0:
		ln, err = s.inherited.Listen(networkOf(at), at)
		err = Advised(err)
	default:
		ln, err = ListenTCP(at, 0)
	}
	switch {
	case err != nil:
		return nil, err
	case scheme == "tcp":
		return newLoopListener(s, ln.(*net.TCPListener))
	}
	return &netListener{Listener: ln, server: s, scheme: scheme}, nil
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
	cfg.SetMultipathTCP(false) // as in Redis; falling back to plain TCP costs time for each client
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

// acceptors holds the listeners and goroutines that accept clients and assign them to loops.
type acceptors struct {
	ports       map[string]listener // the listeners by address; guarded by Server.mu
	inherited   Inherited           // listeners of another process that are not in use yet; guarded by Server.mu
	accepting   sync.WaitGroup
	relays      sync.WaitGroup  // counts the goroutines that Relay starts to forward TLS traffic
	handshaking chan struct{}   // has an element for each handshake in progress
	untilStop   context.Context // cancelled by Stop
	end         context.CancelFunc

	keepAlive atomic.Int64 // idle time before TCP keepalive probes, as a time.Duration
}

func newAcceptors() *acceptors {
	a := &acceptors{handshaking: make(chan struct{}, maxHandshakes)}
	a.untilStop, a.end = context.WithCancel(context.Background())
	return a
}
