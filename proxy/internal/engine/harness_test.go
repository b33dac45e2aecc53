package engine

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	dial "holdfast/backend/client"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/unixmsg"
	"holdfast/backend/resp"
	"holdfast/conf"
	"holdfast/election/topology"
	"holdfast/proxy/internal/report"
)

const patience = time.Minute

// Process is the face of package proxy.
type Process interface {
	UseSettings(*conf.Settings[conf.ProxyConfig], func([]string))
	OnReady(func())
	Run(context.Context) error
	HandOver(*unixmsg.Conn) error
	TakeOver(*unixmsg.Conn)
	AwaitRelays()
	Close() error
}

// NewProcess is proxy.New.
var NewProcess func(*conf.ProxyConfig, *slog.Logger) (Process, error)

// Proxy is a running process, whose engine the tests may examine.
type Proxy struct {
	Process
	*Engine
	watch   *topology.Watch
	report  *report.Report
	lookups *lookupGate // of the first shard

	shutDown context.CancelFunc // as a signal does
	ended    chan error         // receives the result of Run
}

// fieldOf returns a field of the process, or what the field points to.
func fieldOf[T any](p Process, name string) *T {
	return (*T)(reflect.Indirect(reflect.ValueOf(p).Elem().FieldByName(name)).Addr().UnsafePointer())
}

// serve waits until the proxy has ended. It tells the proxy to stop when ctx is done.
func (p *Proxy) serve(ctx context.Context) error {
	defer context.AfterFunc(ctx, p.shutDown)()
	return <-p.ended
}

// startProxy runs the production assembly with flags as on a command line.
func startProxy(t testing.TB, flags ...string) (p *Proxy, addr string) {
	t.Helper()
	addr = freeport.Addr(t)
	return startProxyAt(t, addr, nil, flags...), addr
}

// startProxyAt runs a proxy at an address. It takes over from another one if previous is not nil.
func startProxyAt(t testing.TB, addr string, previous *unixmsg.Conn, flags ...string) *Proxy {
	t.Helper()
	if testing.Verbose() {
		return startProxyWithLog(t, os.Stderr, addr, previous, flags...)
	}
	return startProxyWithLog(t, io.Discard, addr, previous, flags...)
}

func startProxyWithLog(t testing.TB, out io.Writer, addr string, previous *unixmsg.Conn, flags ...string) *Proxy {
	t.Helper()
	_, port, _ := net.SplitHostPort(addr)
	settings, err := conf.New[conf.ProxyConfig](append([]string{"--bind", "127.0.0.1", "--port", port}, flags...)...)
	if err != nil {
		t.Fatal(err)
	}
	process, err := NewProcess(settings.Config(), slog.New(slog.NewTextHandler(out, nil)))
	if err != nil {
		t.Fatal(err)
	}
	p := &Proxy{Process: process, Engine: fieldOf[Engine](process, "engine"), watch: fieldOf[topology.Watch](process, "watch"), report: fieldOf[report.Report](process, "report")}
	p.lookups = p.lookupGateOf(0)
	p.UseSettings(settings, nil)
	if previous != nil {
		p.TakeOver(previous)
	}
	ctx, cancel := context.WithCancel(context.Background())
	p.shutDown, p.ended = cancel, make(chan error, 1)
	ready := make(chan struct{})
	p.OnReady(func() { close(ready) })
	go func() { p.ended <- p.Run(ctx) }()
	select {
	case <-ready:
	case err := <-p.ended:
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
	return p
}

// conn is a connection of an application.
type conn struct {
	*dial.Conn
	t   testing.TB
	ctx context.Context
}

func connect(t testing.TB, addr string) *conn {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 3*patience)
	t.Cleanup(cancel)
	c, err := dial.Dial(ctx, addr, dial.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return &conn{c, t, ctx}
}

// do returns the reply as text: errors with their '-', arrays in brackets.
func (c *conn) do(args ...string) string {
	c.t.Helper()
	c.Send(args...)
	return c.receive()
}

func (c *conn) receive() string {
	c.t.Helper()
	v, err := c.Receive(c.ctx)
	if err != nil && v.Err() == nil {
		c.t.Fatal(err)
	}
	return text(v)
}

func (c *conn) want(want string, args ...string) {
	c.t.Helper()
	if got := c.do(args...); got != want {
		c.t.Errorf("%s: got %q, want %q", strings.Join(args, " "), got, want)
	}
}

func text(v resp.Value) string {
	switch {
	case v.Err() != nil:
		return "-" + v.Text
	case v.Null:
		return "nil"
	case v.Kind == ':':
		return fmt.Sprint(v.Int)
	case v.Elems != nil || strings.ContainsRune("*%~>", rune(v.Kind)):
		var all []string
		for _, e := range v.Elems {
			all = append(all, text(e))
		}
		return "[" + strings.Join(all, " ") + "]"
	}
	return v.Text
}

// fakeSentinel speaks HOLDFAST WATCH.
type fakeSentinel struct {
	addr    string
	reason  string // what say gives as the reason
	mu      sync.Mutex
	current *topology.Topology
	changed chan struct{}
	stop    func()
}

func startSentinel(t testing.TB) *fakeSentinel {
	t.Helper()
	ln, err := net.Listen("tcp", freeport.Addr(t))
	if err != nil {
		t.Fatal(err)
	}
	s := &fakeSentinel{addr: ln.Addr().String(), changed: make(chan struct{})}
	done := make(chan struct{})
	s.stop = sync.OnceFunc(func() { close(done); ln.Close() })
	t.Cleanup(s.stop)
	go func() {
		for {
			c, err := ln.Accept()
			if err != nil {
				return
			}
			go s.serve(c, done)
		}
	}()
	return s
}

func (s *fakeSentinel) serve(c net.Conn, done chan struct{}) {
	defer c.Close()
	if _, err := bufio.NewReader(c).ReadString('\n'); err != nil {
		return
	}
	if _, err := c.Write(resp.AppendArray(nil, 0)); err != nil { // the reply to HELLO; WATCH follows
		return
	}
	for {
		s.mu.Lock()
		t, changed := s.current, s.changed
		s.mu.Unlock()
		if t != nil {
			if _, err := c.Write(resp.AppendBulk(nil, t.Marshal())); err != nil {
				return
			}
		}
		select {
		case <-changed:
		case <-time.After(time.Second):
		case <-done:
			return
		}
	}
}

// say publishes a topology of the given nodes.
func (s *fakeSentinel) say(epoch uint64, phase topology.Phase, master *fakeNode, replicas ...*fakeNode) {
	s.mu.Lock()
	defer s.mu.Unlock()
	version := uint64(1)
	if s.current != nil {
		version = s.current.Version + 1
	}
	t := &topology.Topology{Group: "g", Epoch: epoch, Version: version, Phase: phase, Reason: s.reason, LosslessFrom: 1}
	if master != nil {
		t.Master = topology.Node{Addr: master.addr, RunID: master.runID, Up: true}
	}
	for _, r := range replicas {
		t.Replicas = append(t.Replicas, topology.Node{Addr: r.addr, RunID: r.runID, Up: true})
	}
	s.current = t
	close(s.changed)
	s.changed = make(chan struct{})
}

func hostPort(addr string) (host, port string) {
	host, port, _ = net.SplitHostPort(addr)
	return host, port
}
