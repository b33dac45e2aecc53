package floating

import (
	"net"
	"net/netip"
	"sync"
	"time"

	"holdfast/election/topology"
	"holdfast/proxy/internal/tasks"
)

// wokenFor is how long the clients of a former holder stay on this proxy's list. If it fails to wake them, its successor
// gets them.
const wokenFor = 30 * time.Second

// Conn is a client's connection.
type Conn interface {
	LocalAddr() net.Addr
	RemoteAddr() net.Addr
}

// Clients lists the connections to the floating address. It is safe for concurrent use. Has, Add and Remove accept nil,
// which stands for a proxy without that address.
type Clients struct {
	address netip.Addr
	entered sync.Map // by port, when a client of another machine last connected

	mu        sync.Mutex
	listed    map[topology.FloatingClient]int // a count, because a client's port may be in use again before Remove is called
	woken     []wokenClients                  // oldest first
	feeds     map[*feed]struct{}
	abandoned bool // the address is given up, so a client may never learn that its connection was closed
}

type wokenClients struct {
	at      time.Time
	clients []topology.FloatingClient
}

// feed holds the changes that one sentinel has not been told yet. A connection that ends before it is told leaves none.
type feed struct {
	changes map[topology.FloatingClient]bool // true: opened
	due     chan<- struct{}                  // signaled when a client has connected
}

// NewClients returns an empty list.
func NewClients(address netip.Addr) *Clients {
	return &Clients{address: address, listed: map[topology.FloatingClient]int{}, feeds: map[*feed]struct{}{}}
}

// Has reports whether conn was made to the floating address.
func (cs *Clients) Has(conn Conn) bool {
	return cs != nil && addrPort(conn.LocalAddr()).Addr() == cs.address
}

// Add lists a connection, if it was made to the floating address.
func (cs *Clients) Add(conn Conn) {
	if cs.Has(conn) && addrPort(conn.RemoteAddr()).Addr() != cs.address {
		cs.entered.Store(addrPort(conn.LocalAddr()).Port(), time.Now())
	}
	cs.countConn(conn, +1)
}

func (cs *Clients) lastEntry(port uint16) time.Time {
	v, _ := cs.entered.Load(port)
	at, _ := v.(time.Time)
	return at
}

// Remove undoes Add.
func (cs *Clients) Remove(conn Conn) { cs.countConn(conn, -1) }

func (cs *Clients) countConn(conn Conn, delta int) {
	if cs.Has(conn) {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		cs.count(topology.FloatingClient{From: addrPort(conn.RemoteAddr()), Port: addrPort(conn.LocalAddr()).Port()}, delta)
	}
}

func addrPort(addr net.Addr) netip.AddrPort {
	tcp, _ := addr.(*net.TCPAddr)
	a := tcp.AddrPort()
	return netip.AddrPortFrom(a.Addr().Unmap().WithZone(""), a.Port())
}

// count changes a client's count, and tells the feeds if it enters or leaves the list. The caller holds cs.mu.
func (cs *Clients) count(c topology.FloatingClient, delta int) {
	before := cs.listed[c]
	opened, closed := before == 0, before+delta == 0
	if cs.listed[c] = before + delta; closed {
		delete(cs.listed, c)
	}
	if !opened && (!closed || cs.abandoned) {
		return
	}
	for f := range cs.feeds {
		if untold, ok := f.changes[c]; ok && untold != opened {
			delete(f.changes, c)
		} else if f.changes[c] = opened; opened {
			tasks.TrySend(f.due, struct{}{})
		}
	}
}

// inherit lists clients of a former holder, and returns by port those that were not listed yet. Each sentinel tells
// the same ones.
func (cs *Clients) inherit(clients []topology.FloatingClient, now time.Time) map[uint16][]netip.AddrPort {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	byPort, woken := map[uint16][]netip.AddrPort{}, wokenClients{at: now}
	for _, c := range clients {
		if cs.listed[c] == 0 {
			cs.count(c, +1)
			byPort[c.Port], woken.clients = append(byPort[c.Port], c.From), append(woken.clients, c)
		}
	}
	cs.woken = append(cs.woken, woken)
	return byPort
}

// settle records whether the proxy holds the address, and drops the inherited clients that have had their time.
func (cs *Clients) settle(holds bool, now time.Time) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.abandoned = !holds
	for len(cs.woken) > 0 && (!holds || now.Sub(cs.woken[0].at) > wokenFor) {
		for _, c := range cs.woken[0].clients {
			cs.count(c, -1)
		}
		cs.woken = cs.woken[1:]
	}
}

// follow starts f again, with the whole list.
func (cs *Clients) follow(f *feed) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	f.changes = make(map[topology.FloatingClient]bool, len(cs.listed))
	for c := range cs.listed {
		f.changes[c] = true
	}
	cs.feeds[f] = struct{}{}
}

func (cs *Clients) unfollow(f *feed) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	delete(cs.feeds, f)
}

// take moves a batch of f's changes into r, and reports whether more are waiting.
func (cs *Clients) take(f *feed, r *topology.FloatingReport) (more bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for c, opened := range f.changes {
		if len(r.Opened)+len(r.Closed) == topology.FloatingBatch {
			return true
		}
		if delete(f.changes, c); opened {
			r.Opened = append(r.Opened, c)
		} else {
			r.Closed = append(r.Closed, c)
		}
	}
	return false
}
