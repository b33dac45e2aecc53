// Package controlport accepts the connections to a node's control port. Goroutines serve them, not
// the event loops of the data port, so that a node whose loops are busy still answers its sentinels.
package controlport

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"holdfast/backend/netio"
	"holdfast/backend/netio/admission"
	"holdfast/backend/netio/resolver"
)

// Config configures a Server.
type Config struct {
	TLS    func() *tls.Config              // returns the current TLS configuration, or nil for plain TCP
	Refuse func(peer net.Addr) bool        // reports whether a new connection from peer must be rejected
	Slots  *admission.Table                // bounds the number of connections
	Serve  func(net.Conn, *admission.Slot) // serves a connection until it ends
	Log    *slog.Logger
}

const keepAlive = 15 * time.Second // interval between TCP keepalive probes

// Server accepts connections on a node's control port, a second port on which sentinels probe the node
// and change its role.
type Server struct {
	cfg       Config
	listeners []net.Listener
	wg        sync.WaitGroup

	mu    sync.Mutex
	conns map[net.Conn]struct{} // open connections; nil after Close
}

// Listen opens the port on all addresses. Start begins to accept connections.
func Listen(addrs []string, cfg Config) (*Server, error) {
	s := &Server{cfg: cfg, conns: make(map[net.Conn]struct{})}
	for _, addr := range addrs {
		l, err := netio.ListenTCP(addr, keepAlive)
		if err != nil {
			s.Close()
			return nil, fmt.Errorf("cannot listen on the control port (set by control-port): %w", err)
		}
		s.listeners = append(s.listeners, l)
	}
	return s, nil
}

// Start begins to accept connections.
func (s *Server) Start() {
	for _, l := range s.listeners {
		s.wg.Add(1)
		go s.accept(l)
	}
}

// Port returns the number of the port, or 0 if there is none.
func (s *Server) Port() int {
	if s == nil || len(s.listeners) == 0 {
		return 0
	}
	return s.listeners[0].Addr().(*net.TCPAddr).Port
}

// Close closes the port and all connections, and waits for their goroutines. It may be called again.
func (s *Server) Close() {
	for _, l := range s.listeners {
		l.Close()
	}
	s.mu.Lock()
	for conn := range s.conns {
		conn.Close()
	}
	s.conns = nil
	s.mu.Unlock()
	s.wg.Wait()
}

func (s *Server) accept(l net.Listener) {
	defer s.wg.Done()
	for {
		conn, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			time.Sleep(10 * time.Millisecond) // probably out of file descriptors; retry when some may have been freed
			continue
		}
		s.mu.Lock()
		if s.conns == nil || s.cfg.Refuse(conn.RemoteAddr()) {
			conn.Close()
		} else {
			s.conns[conn] = struct{}{}
			s.wg.Add(1)
			go s.serve(conn, s.cfg.Slots.AdmitUnidentified(func() { conn.Close() }))
		}
		s.mu.Unlock()
	}
}

// serve serves one connection until it ends.
func (s *Server) serve(conn net.Conn, slot *admission.Slot) {
	defer s.wg.Done()
	defer slot.Release()
	defer func() {
		conn.Close()
		s.mu.Lock()
		delete(s.conns, conn)
		s.mu.Unlock()
	}()
	stream := resolver.SmallWrites(conn)
	if cfg := s.cfg.TLS(); cfg != nil {
		stream = netio.AcceptTLS(stream, cfg, s.cfg.Log)
	}
	s.cfg.Serve(stream, slot)
}
