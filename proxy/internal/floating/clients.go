package floating

import (
	"net"
	"net/netip"
	"sync"
	"time"

	"holdfast/backend/dense"
	"holdfast/election/topology"
	"holdfast/proxy/internal/tasks"
)

// Conn is a client's connection.
type Conn interface {
	LocalAddr() net.Addr
	RemoteAddr() net.Addr
}

// Clients lists the connections to the floating address. It is safe for concurrent use. Has, Add and Remove accept nil,
// which stands for a proxy without that address.
type Clients struct {
	address   netip.Addr
	entered   sync.Map      // by port, when a client of another machine last connected
	inherited chan struct{} // signaled when there are new sleepers

	mu        sync.Mutex
	listed    dense.Map[topology.FloatingClient, int] // a count, because a client's port may be in use again before Remove is called
	sleepers  *sleepers                               // they are listed too, so that the next holder or process continues to wake them
	feeds     map[*feed]struct{}
	abandoned bool // the address is given up, so a client may never learn that its connection was closed
}

// feed holds the changes that one sentinel has not been told yet. A connection that ends before it is told leaves none.
type feed struct {
	changes map[topology.FloatingClient]bool // true: opened
	due     chan<- struct{}                  // signaled when a client has connected
}

// NewClients returns an empty list.
func NewClients(address netip.Addr) *Clients {
	return &Clients{
		address: address, inherited: make(chan struct{}, 1),
		sleepers: newSleepers(), feeds: map[*feed]struct{}{},
	}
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
		c := topology.FloatingClient{From: addrPort(conn.RemoteAddr()), Port: addrPort(conn.LocalAddr()).Port()}
		cs.count(c, delta)
		cs.dropSleeper(c) // its port has a new connection
	}
}

func addrPort(addr net.Addr) netip.AddrPort {
	tcp, _ := addr.(*net.TCPAddr)
	a := tcp.AddrPort()
	return netip.AddrPortFrom(a.Addr().Unmap().WithZone(""), a.Port())
}

// count changes a client's count, and tells the feeds if it enters or leaves the list. The caller holds cs.mu.
func (cs *Clients) count(c topology.FloatingClient, delta int) {
	before := cs.listed.Get(c)
	opened, closed := before == 0, before+delta == 0
	if closed {
		cs.listed.Delete(c)
	} else {
		cs.listed.Put(c, before+delta)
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

// inherit lists clients of a former holder as sleepers. Each sentinel tells the same ones.
func (cs *Clients) inherit(clients []topology.FloatingClient) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, c := range clients {
		if cs.listed.Get(c) == 0 {
			cs.count(c, +1)
			if cs.sleepers.add(c); cs.abandoned { // the feeds return it to the sentinels
				cs.dropSleeper(c)
			}
			tasks.TrySend(cs.inherited, struct{}{})
		}
	}
}

// dropSleeper stops waking c. The caller holds cs.mu.
func (cs *Clients) dropSleeper(c topology.FloatingClient) {
	if !cs.sleepers.lacks(c) {
		delete(cs.sleepers.resets, c)
		cs.count(c, -1)
	}
}

// nextRound returns the sleepers to wake now, which the caller must pass to recordRound or repeatRound.
func (cs *Clients) nextRound(now time.Time) (round []topology.FloatingClient, again bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.sleepers.next(now)
}

func (cs *Clients) recordRound(round, gone, open []topology.FloatingClient, now time.Time) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, c := range cs.sleepers.record(round, gone, open, now) {
		cs.dropSleeper(c)
	}
}

func (cs *Clients) repeatRound(round []topology.FloatingClient) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.sleepers.fresh = append(cs.sleepers.fresh, round...)
}

// asleep reports whether waking has work left, and the result of sleepers.stalled.
func (cs *Clients) asleep(now time.Time) (remaining bool, stalled int, example netip.Addr) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	stalled, example = cs.sleepers.stalled(now)
	return len(cs.sleepers.fresh)+len(cs.sleepers.hosts) > 0, stalled, example
}

// settle records whether the proxy holds the address. If not, it leaves the sleepers to the next holder.
func (cs *Clients) settle(holds bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.abandoned = !holds; cs.abandoned {
		for c := range cs.sleepers.resets {
			cs.dropSleeper(c)
		}
	}
}

// follow starts f again, with the whole list.
func (cs *Clients) follow(f *feed) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	f.changes = make(map[topology.FloatingClient]bool, cs.listed.Len())
	for c := range cs.listed.Keys {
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
