package harness

import (
	"bytes"
	"context"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
)

// Delay says how long a Relay holds data back.
type Delay struct {
	Requests, Replies time.Duration // toward the server, and from it
	// Uneven makes each direction of each connection alternate at random between its delay and none. Of two replicas
	// that follow a master through one relay, now the one is behind and now the other.
	Uneven bool
}

const (
	unevenPeriod = 50 * time.Millisecond // how long an uneven connection keeps its delay
	relayQueue   = 256                   // chunks that one direction holds before it stops reading
)

// Relay forwards TCP connections to a server on this machine, with a delay that the test can change.
type Relay struct {
	Addr   string
	Port   int
	server string
	delay  atomic.Pointer[Delay]

	mu   sync.Mutex
	open context.Context // of the connections accepted since the last Cut
	cut  context.CancelFunc
}

// StartRelay starts a relay without a delay. It runs until the test's cleanup, so components that are started later
// can use it while they stop.
func StartRelay(t *testing.T, server string) *Relay {
	t.Helper()
	port := freeport.Port(t)
	r := &Relay{Addr: Local(port), Port: port, server: server}
	r.delay.Store(&Delay{})
	r.open, r.cut = context.WithCancel(context.Background())
	listener, err := net.Listen("tcp", r.Addr)
	if err != nil {
		t.Fatal(err)
	}
	var accepting, forwarding sync.WaitGroup
	accepting.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			r.mu.Lock()
			open := r.open
			r.mu.Unlock()
			forwarding.Go(func() { r.forward(open, client.(*net.TCPConn)) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		accepting.Wait()
		r.Cut()
		forwarding.Wait()
	})
	return r
}

// Cut resets all connections and discards the delayed data, as the crash of the server's machine would.
func (r *Relay) Cut() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cut()
	r.open, r.cut = context.WithCancel(context.Background())
}

func (r *Relay) forward(ctx context.Context, client *net.TCPConn) {
	defer client.Close()
	nc, err := new(net.Dialer).DialContext(ctx, "tcp", r.server)
	if err != nil {
		reset(client)
		return
	}
	server := nc.(*net.TCPConn)
	defer server.Close()
	defer context.AfterFunc(ctx, func() { reset(client); reset(server) })()
	var requests sync.WaitGroup
	requests.Go(func() {
		r.copy(server, client, func(d *Delay) time.Duration { return d.Requests })
		_ = server.CloseWrite()
	})
	r.copy(client, server, func(d *Delay) time.Duration { return d.Replies })
	client.Close()
	requests.Wait()
}

func reset(c *net.TCPConn) {
	_ = c.SetLinger(0)
	c.Close()
}

// chunk is the result of one read. The last chunk of a connection is empty, so that its end is delayed too.
type chunk struct {
	due  time.Time
	data []byte
}

// copy forwards one direction of a connection, in order, until its source ends.
func (r *Relay) copy(to, from *net.TCPConn, delayOf func(*Delay) time.Duration) {
	chunks := make(chan *chunk, relayQueue)
	go func() {
		defer close(chunks)
		buf, seed := make([]byte, 8<<10), rand.Uint64()
		for {
			n, err := from.Read(buf)
			d, due := r.delay.Load(), time.Now()
			if !d.Uneven || rand.NewPCG(seed, uint64(due.UnixNano()/int64(unevenPeriod))).Uint64()%2 == 0 {
				due = due.Add(delayOf(d))
			}
			chunks <- &chunk{due, bytes.Clone(buf[:n])}
			if err != nil {
				return
			}
		}
	}()
	for c := range chunks {
		time.Sleep(time.Until(c.due))
		if _, err := to.Write(c.data); err != nil {
			_ = from.CloseRead()
		}
	}
}

// Relays are the relays in front of several servers.
type Relays []*Relay

// StartRelays starts a relay for each server.
func StartRelays(t *testing.T, servers ...string) (all Relays) {
	t.Helper()
	for _, server := range servers {
		all = append(all, StartRelay(t, server))
	}
	return all
}

// SetDelay sets the delay of the data that arrives from now on.
func (all Relays) SetDelay(d Delay) {
	for _, r := range all {
		r.delay.Store(&d)
	}
}

// Addrs returns the addresses of the relays.
func (all Relays) Addrs() (addrs []string) {
	for _, r := range all {
		addrs = append(addrs, r.Addr)
	}
	return addrs
}

// Servers returns the addresses to which the relays forward.
func (all Relays) Servers() (addrs []string) {
	for _, r := range all {
		addrs = append(addrs, r.server)
	}
	return addrs
}
