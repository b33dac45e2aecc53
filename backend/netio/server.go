package netio

import (
	"context"
	"crypto/tls"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/panjf2000/gnet/v2"
	"github.com/panjf2000/gnet/v2/pkg/logging"
)

// Session is a component's handler for one connection. Its methods are called only on the connection's loop.
type Session interface {
	// Data receives all unconsumed input and returns the number of bytes it consumed. It is called again when
	// more input arrives, or after Resume. in is valid only during the call.
	Data(c *Conn, in []byte) (consumed int)
	// Closed is called once, after which the Conn must not be used. err is nil
	// when this side closed it and io.EOF when the peer did.
	Closed(c *Conn, err error)
}

// Options of a Server. Accept is required.
type Options struct {
	// Addrs are the initial listen addresses: "tcp://127.0.0.1:6379", "tls://…", "group://…", "unix:///run/x.sock".
	Addrs []string
	// UnixPerm is the file mode of Unix sockets. 0 leaves it to the umask.
	UnixPerm fs.FileMode
	// TLS returns the configuration for each client of a tls:// address. A nil result rejects the client.
	TLS func() *tls.Config
	// Group secures the group:// addresses, which are for components.
	Group *GroupTLS
	// Loops is the number of event loops, at least 1.
	Loops int
	// Accept creates the session of a new client. If it returns nil, the connection is closed once
	// anything that Accept wrote to c has been sent.
	Accept func(c *Conn) Session
	// KeepAlive is the idle time before TCP keepalive probes; 0 turns them off.
	KeepAlive time.Duration
	// Log receives gnet's log messages; nil means slog.Default().
	Log *slog.Logger
}

// Server runs event loops and accepts clients on them.
type Server struct {
	opts   Options
	client *gnet.Client // runs the loops; it has no listeners, because gnet cannot change them at run time
	done   chan struct{}
	*acceptors

	mu    sync.Mutex
	loops map[gnet.EventLoop]*Loop
	order []*Loop // the loops in order of creation
	next  int     // index of the loop for the next client

	stopping atomic.Bool
	gnet.BuiltinEventEngine
}

// NewServer returns a server that does not listen yet.
func NewServer(opts Options) *Server {
	opts.Loops = max(opts.Loops, 1)
	if opts.Log == nil {
		opts.Log = slog.Default()
	}
	return &Server{
		opts:      opts,
		done:      make(chan struct{}),
		acceptors: newAcceptors(),
		loops:     make(map[gnet.EventLoop]*Loop),
	}
}

// Start opens the listeners and returns once clients can connect. It fails if an address is in use or does not exist.
func (s *Server) Start() error {
	client, err := gnet.NewClient(s,
		gnet.WithNumEventLoop(s.opts.Loops),
		gnet.WithLogLevel(logging.ErrorLevel),
		gnet.WithLogger(gnetLog{s.opts.Log}))
	if err == nil {
		err = client.Start()
	}
	if err != nil {
		close(s.done)
		return err
	}
	s.client = client
	if err := s.Listen(s.opts.Addrs); err != nil {
		_ = s.Stop(context.Background())
		return err
	}
	return nil
}

// Wait blocks until the server has stopped or failed to start.
func (s *Server) Wait() error {
	<-s.done
	return nil
}

// Done returns a channel that is closed when the server has stopped.
func (s *Server) Done() <-chan struct{} { return s.done }

// Stop closes the listeners and all connections; it waits for the loops to end
// until ctx is done.
func (s *Server) Stop(ctx context.Context) error {
	if s.stopping.Swap(true) || s.client == nil {
		return nil
	}
	s.mu.Lock()
	closePorts(s.ports, nil)
	s.ports = nil
	s.mu.Unlock()
	s.end()
	go func() {
		defer close(s.done)
		// Stop the loops last: a goroutine that accepts clients may be waiting for a loop to register
		// a connection.
		s.accepting.Wait()
		if err := s.client.Stop(); err != nil {
			s.opts.Log.Warn("Stopping the event loops failed: " + err.Error())
		}
	}()
	select {
	case <-s.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// OnOpen implements gnet.EventHandler for accepted and dialled connections.
func (s *Server) OnOpen(g gnet.Conn) ([]byte, gnet.Action) {
	l := s.loop(g)
	l.poller.add(g)
	l.enter()
	defer l.leave()
	came := g.Context()
	switch x := came.(type) {
	case *dialled:
		x.accepted(l, g)
		return nil, gnet.None
	case *Moved:
		x.arrived(l, g)
		return nil, gnet.None
	}
	c := newConn(l, g)
	a, _ := came.(*arrival)
	if a != nil {
		c.tls = a.tls
	}
	if c.session = s.opts.Accept(c); c.session == nil {
		c.session = refusedSession{}
		c.CloseAfterWrite()
	}
	if a != nil && a.tls != nil {
		c.arrived(nil) // deliver data that arrived together with the end of the TLS handshake
	}
	return nil, gnet.None
}

// OnTraffic implements gnet.EventHandler. It delivers new input.
func (s *Server) OnTraffic(g gnet.Conn) gnet.Action {
	c, ok := g.Context().(*Conn)
	if !ok { // a dialled connection that was abandoned
		return gnet.Close
	}
	c.loop.enter()
	defer c.loop.leave()
	in, _ := g.Peek(-1)
	c.arrived(in)
	if !c.closed {
		_, _ = g.Discard(-1)
	}
	return gnet.None
}

// OnClose implements gnet.EventHandler: the connection is being closed.
func (s *Server) OnClose(g gnet.Conn, err error) gnet.Action {
	s.loop(g).poller.remove(g.Fd())
	if c, ok := g.Context().(*Conn); ok {
		c.loop.enter()
		defer c.loop.leave()
		c.ended(err)
	}
	return gnet.None
}

// loop returns the Loop of a connection. gnet has no list of its loops, so a Loop is made for
// the first connection on each.
func (s *Server) loop(g gnet.Conn) *Loop {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.loops[g.EventLoop()]
	if l == nil {
		l = newLoop(g)
		s.loops[g.EventLoop()] = l
		s.order = append(s.order, l)
	}
	return l
}

// Loops returns the loops that have had a connection so far. It may be called from any goroutine.
func (s *Server) Loops() []*Loop {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.order)
}

// nextLoop returns the loop that gets the next client; nil until each loop has had a
// connection.
func (s *Server) nextLoop() *Loop {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.order) < s.opts.Loops {
		return nil
	}
	s.next++
	return s.order[s.next%len(s.order)]
}

// refusedSession is the session of a client that Accept rejected.
type refusedSession struct{}

func (refusedSession) Data(_ *Conn, in []byte) int { return len(in) }
func (refusedSession) Closed(*Conn, error)         {}

// gnetLog passes gnet's log to slog.
type gnetLog struct{ *slog.Logger }

func (l gnetLog) Debugf(f string, a ...any) { l.Debug(fmt.Sprintf(f, a...)) }
func (l gnetLog) Infof(f string, a ...any)  { l.Debug(fmt.Sprintf(f, a...)) }
func (l gnetLog) Warnf(f string, a ...any)  { l.Warn(fmt.Sprintf(f, a...)) }
func (l gnetLog) Errorf(f string, a ...any) { l.Error(fmt.Sprintf(f, a...)) }
func (l gnetLog) Fatalf(f string, a ...any) { l.Error(fmt.Sprintf(f, a...)) }
