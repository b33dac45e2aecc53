package api

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"holdfast/backend/netio"
	"holdfast/backend/netio/admission"
	"holdfast/backend/netio/resolver"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/conf"
)

// Server is the client port. Each connection has a goroutine: a sentinel has few clients, which
// send few requests.
type Server struct {
	Options
	Sentinel // set by Serve

	cfg      *conf.SentinelConfig // the configuration at startup
	lns      []listener
	plain    int    // the number of the directive port; 0 if only tls-port is open
	damaged  string // see ServeDamaged
	nextID   atomic.Int64
	counters counters
	denials  denials
	watchers watchers
	timings  timings
	added    addedGroups
	slots    admission.Table
	onsets   protocol.Onsets
	closed   chan struct{}
	wg       sync.WaitGroup

	mu    sync.Mutex
	conns map[*conn]struct{} // the open connections; nil after Close
}

// listener is one address of the client port.
type listener struct {
	net.Listener
	tls *tls.Config // nil for plain connections
}

// counters holds the cumulative statistics for INFO.
type counters struct {
	connections, rejected, commands, errors, reads, writes, in, out atomic.Int64
}

// Limits of the client port.
const (
	refusalTimeout = time.Second     // limit for telling a client that it is refused
	writeTimeout   = 5 * time.Second // limit for one write, in case the client does not read
	eventQueue     = 1024            // queued events per subscriber; overflow closes the connection
	maxRequest     = 1 << 20         // maximum size of a request, in bytes
	acceptPause    = 10 * time.Millisecond
)

// Listen opens the client port on every configured address.
func Listen(o Options) (*Server, error) {
	s := &Server{Options: o, cfg: o.Settings.Config(), conns: map[*conn]struct{}{}, closed: make(chan struct{})}
	if err := s.open(); err != nil {
		s.Close()
		return nil, fmt.Errorf("sentinel: %w", err)
	}
	return s, nil
}

func (s *Server) open() error {
	cfg := s.cfg
	if cfg.Port != 0 || cfg.TLS.Port == 0 {
		if err := s.openTCP(cfg.Port, s.GroupTLS); err != nil {
			return err
		}
		s.plain = portOf(s.lns[0])
	}
	if cfg.TLS.Port != 0 {
		if err := s.openTCP(cfg.TLS.Port, s.TLS); err != nil {
			return err
		}
	}
	if cfg.UnixSocket == "" {
		return nil
	}
	ln, err := netio.ListenUnix(cfg.UnixSocket, os.FileMode(cfg.UnixPerm))
	if err != nil {
		return fmt.Errorf("cannot listen on %s: %w", cfg.UnixSocket, err)
	}
	s.lns = append(s.lns, listener{Listener: ln})
	return nil
}

// openTCP listens on the port at every bind address, with TLS unless tlsConfig is nil.
func (s *Server) openTCP(port int, tlsConfig *tls.Config) error {
	cfg, before := s.cfg, len(s.lns)
	for _, b := range cfg.BindAddrs() {
		ln, err := netio.ListenTCP(b.Join(port), cfg.TCPKeepalive)
		if err != nil && b.Optional && (errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT)) {
			continue
		}
		if err != nil {
			return fmt.Errorf("cannot listen on %s: %w", b.Join(port), err)
		}
		if port == 0 { // reuse the assigned port for the remaining addresses
			port = portOf(ln)
		}
		s.lns = append(s.lns, listener{ln, tlsConfig})
	}
	if len(s.lns) == before {
		return errors.New("no address to listen on: set bind to an address of this machine")
	}
	return nil
}

func portOf(ln net.Listener) int { return ln.Addr().(*net.TCPAddr).Port }

// Addr returns the address of the first listener.
func (s *Server) Addr() string { return s.lns[0].Addr().String() }

// listeners lists the listeners in INFO's format.
func (s *Server) listeners() (all []string) {
	cfg := s.cfg
	var bind []string
	for _, b := range cfg.BindAddrs() {
		bind = append(bind, b.Host)
	}
	if s.plain != 0 {
		all = append(all, fmt.Sprintf("name=tcp,bind=%s,port=%d", strings.Join(bind, ",bind="), s.plain))
	}
	if cfg.UnixSocket != "" {
		all = append(all, "name=unix,bind="+cfg.UnixSocket)
	}
	if cfg.TLS.Port != 0 {
		all = append(all, fmt.Sprintf("name=tls,bind=%s,port=%d", strings.Join(bind, ",bind="), cfg.TLS.Port))
	}
	return all
}

// Port returns the port at which others reach this sentinel: the TLS port if the sentinels use TLS between
// each other, or if no other port is open.
func (s *Server) Port() int {
	if cfg := s.cfg; cfg.TLS.Port != 0 && (cfg.TLS.Outgoing || s.plain == 0) {
		return cfg.TLS.Port
	}
	return s.plain
}

// Serve starts accepting clients in the background.
func (s *Server) Serve(sentinel Sentinel) {
	s.Sentinel = sentinel
	if s.damaged == "" {
		s.wg.Go(s.watchConditions)
	}
	for _, ln := range s.lns {
		s.wg.Add(1)
		go func() { defer s.wg.Done(); s.accept(ln) }()
	}
}

// ServeDamaged is like Serve for a sentinel that waits for the repair of a file. AUTH and INFO get an error that
// names it. Other requests only close the connection: a sentinel would take the error for a sign of health, and a node for
// the answer of all sentinels.
func (s *Server) ServeDamaged(file string) {
	s.damaged = file
	s.Serve(Sentinel{})
}

func (s *Server) accept(ln listener) {
	for {
		nc, err := ln.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(acceptPause) // probably out of file descriptors; wait for some to be freed
			continue
		}
		netio.KeepAlive(nc, s.Settings.Config().TCPKeepalive)
		tcp, _ := nc.(*net.TCPConn)
		if nc = resolver.SmallWrites(nc); ln.tls != nil {
			nc = netio.AcceptTLS(nc, ln.tls, s.Log)
		}
		c := &conn{server: s, nc: nc, tcp: tcp, id: s.nextID.Add(1), proto: 2, user: s.Users.Default(), authed: s.Users.Open(), since: time.Now()}
		s.counters.connections.Add(1)
		if refused := s.admit(c); refused != "" {
			s.wg.Go(func() { // Write first completes the TLS handshake, which waits for the client
				nc.SetDeadline(time.Now().Add(refusalTimeout))
				nc.Write(resp.AppendError(nil, refused))
				nc.Close()
			})
			continue
		}
		go func() { defer s.wg.Done(); c.serve() }()
	}
}

// admit registers a client, or returns the error reply that rejects it.
func (s *Server) admit(c *conn) (refused string) {
	cfg := s.Settings.Config()
	if cfg.ProtectedMode && s.Users.Open() && !isLoopback(c.nc.RemoteAddr()) {
		return "DENIED Holdfast is running in protected mode because protected mode is enabled and no password is set for the default user. " +
			"Connect from the loopback interface, set password or requirepass, or set protected-mode no"
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conns == nil {
		return "ERR the sentinel is shutting down"
	}
	s.conns[c] = struct{}{}
	s.wg.Add(1)
	c.slot = s.slots.Admit(cfg.MaxClients, c.reject)
	return ""
}

func isLoopback(a net.Addr) bool {
	t, isTCP := a.(*net.TCPAddr)
	return !isTCP || t.IP.IsLoopback() // Unix sockets are always local
}

func (s *Server) forget(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
	c.slot.Release()
}

// Clients returns the number of open connections.
func (s *Server) Clients() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.conns)
}

// Accepted returns the number of connections accepted since startup.
func (s *Server) Accepted() int64 { return s.counters.connections.Load() }

// all returns the connections, oldest first.
func (s *Server) all() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.SortedFunc(maps.Keys(s.conns), func(a, b *conn) int { return cmp.Compare(a.id, b.id) })
}

// subscriptions counts the different channels and patterns that clients are
// subscribed to.
func (s *Server) subscriptions() (channels, patterns int) {
	names := [2]map[string]bool{{}, {}}
	for _, c := range s.all() {
		c.subs.Lock()
		maps.Copy(names[0], c.channels)
		maps.Copy(names[1], c.patterns)
		c.subs.Unlock()
	}
	return len(names[0]), len(names[1])
}

// Close stops accepting, closes every connection and waits for their goroutines.
func (s *Server) Close() {
	for _, ln := range s.lns {
		ln.Close()
	}
	s.mu.Lock()
	for c := range s.conns {
		c.nc.Close()
	}
	if s.conns != nil {
		close(s.closed)
	}
	s.conns = nil
	s.mu.Unlock()
	s.wg.Wait()
}
