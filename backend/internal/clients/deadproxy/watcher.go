// Package deadproxy finds the links of proxies whose machines have died or are cut off. Such a machine closes no
// connection, so without this the master would keep its links for minutes. Unless these have named a session (package
// proxysession), it would also hand a job to each blocked request.
//
// The only evidence is what TCP knows. A kernel acknowledges packets however busy or frozen the proxy is, and so the
// proxy does not take part, whatever its release. The rules:
//
//  1. One link of each proxy, its witness, gets a heartbeat at every interval. While these are acknowledged, the
//     other links cost nothing. That holds however late the master is with the next one.
//  2. When the witness falls silent or ends, every silent link of that proxy gets a heartbeat. A machine that has
//     rebooted answers them with resets, which end the links. At most maxBeats leave per interval: thousands at once
//     would keep the master so busy that the witness fell silent again.
//  3. A proxy is dead if nothing has arrived on any of its links for the limit, and a packet has gone unanswered
//     repeatedly. Silence alone proves nothing: the master may have been too busy to send a heartbeat.
//
// Not guaranteed: a link whose receive window is full takes no heartbeat, and the kernel probes it ever more rarely. A
// proxy that has only such links when it dies is found late. Proxies of 0.2.0 that share an IP address count as one.
package deadproxy

import (
	"cmp"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/dense"
	"holdfast/backend/netio/pace"
)

const (
	interval     = 250 * time.Millisecond // between two heartbeats
	leastLimit   = time.Second            // leaves time for several retransmissions
	defaultLimit = 5 * time.Second        // until a sentinel names one; as long as a proxy waits for a node's machine
)

// maxBeats is how many of a proxy's silent links get a heartbeat in one interval.
const maxBeats = 512

// Conn is the connection of a link. Its descriptor must stay open until Watcher.Remove has returned.
type Conn interface {
	Fd() int
	LocalAddr() net.Addr
	RemoteAddr() net.Addr
}

// Watcher watches the links of a node. L identifies a link. Its methods are safe for concurrent use.
type Watcher[L comparable] struct {
	// Heartbeat sends a few bytes on a link, and then calls done. It must neither wait nor call the Watcher.
	Heartbeat func(link L, done func())
	// Close closes and removes the links of a dead proxy, whose machine has the given IP address.
	Close func(ip string, links []L)

	limit atomic.Int64 // a time.Duration; 0 until SetLimit

	mu      sync.Mutex
	proxies map[proxyName]*proxy[L]
	owners  dense.Map[L, proxyName]
	added   uint64 // number of links so far
}

// proxyName tells proxies apart. The address alone would not: behind NAT, a live proxy would vouch for a dead one.
type proxyName struct{ ip, id string }

type proxy[L comparable] struct {
	links   dense.Map[L, *link[L]]
	witness *link[L]   // nil if it has ended, or no link is known to work
	due     []*link[L] // were silent at the last survey, and have had no heartbeat since
	last    *link[L]   // the latest of those to get one; may be nil
}

type link[L comparable] struct {
	id      L
	fd      int
	serial  uint64      // lower for older links
	askedAt time.Time   // when the last heartbeat was due
	sending atomic.Bool // Watcher.Heartbeat has not called done yet
}

// SetLimit sets for how long a machine may be silent.
func (w *Watcher[L]) SetLimit(limit time.Duration) { w.limit.Store(int64(max(limit, leastLimit))) }

// Limit returns for how long a machine may be silent.
func (w *Watcher[L]) Limit() time.Duration {
	return cmp.Or(time.Duration(w.limit.Load()), defaultLimit)
}

// Add watches a link of the proxy that calls itself proxyID, unless that runs on this machine.
func (w *Watcher[L]) Add(id L, conn Conn, proxyID string) {
	remote, isTCP := conn.RemoteAddr().(*net.TCPAddr)
	if local, ok := conn.LocalAddr().(*net.TCPAddr); !isTCP || ok && local.IP.Equal(remote.IP) {
		return
	}
	// The first retransmissions then follow each other at a steady pace. With pauses that double, a machine that is
	// back within the limit might not be asked again in time.
	_ = unix.SetsockoptInt(conn.Fd(), unix.IPPROTO_TCP, unix.TCP_THIN_LINEAR_TIMEOUTS, 1)
	name := proxyName{remote.IP.String(), proxyID}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.proxies == nil {
		w.proxies = map[proxyName]*proxy[L]{}
	}
	if w.proxies[name] == nil {
		w.proxies[name] = new(proxy[L])
	}
	w.added++
	w.owners.Put(id, name)
	w.proxies[name].links.Put(id, &link[L]{id: id, fd: conn.Fd(), serial: w.added})
}

// Remove stops watching a link. It ignores one that is not watched.
func (w *Watcher[L]) Remove(id L) {
	w.mu.Lock()
	defer w.mu.Unlock()
	name, watched := w.owners.Take(id)
	if !watched {
		return
	}
	p := w.proxies[name]
	if p.witness == p.links.Get(id) {
		p.witness = nil
	}
	p.links.Delete(id)
	if p.links.Len() == 0 {
		delete(w.proxies, name)
	}
}

// Run watches the links until ctx ends. It waits for no command unless it has links to close.
func (w *Watcher[L]) Run(ctx context.Context) {
	for pause := interval; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pace.Until(pause)):
		}
		dead, watched := w.look(readState, time.Now)
		for name, links := range dead {
			w.Close(name.ip, links)
		}
		if pause = interval; watched == 0 {
			pause = time.Second // an idle node wakes at this pace anyway
		}
	}
}

// look sends the heartbeats that are due. It returns the links of dead proxies, and the number of all proxies.
func (w *Watcher[L]) look(read func(fd int) tcpState, now func() time.Time) (dead map[proxyName][]L, watched int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	dead = map[proxyName][]L{}
	for name, p := range w.proxies {
		if l := p.witness; l != nil && (l.sending.Load() || read(l.fd).acknowledges(now().Sub(l.askedAt))) {
			w.beat(l, now())
		} else if silence, unanswered := w.survey(p, read, now); silence >= w.Limit() && unanswered {
			for id := range p.links.Keys {
				dead[name] = append(dead[name], id)
			}
		}
		w.beatDue(p, now())
	}
	return dead, len(w.proxies)
}

// survey reads the state of all links of p, and makes the silent ones due for a heartbeat. The oldest link that works
// becomes the witness, because it is the least likely to end, and the first to predate a reboot. survey returns for how
// long all links have been silent, and whether any has a packet that went unanswered repeatedly.
func (w *Watcher[L]) survey(p *proxy[L], read func(fd int) tcpState, now func() time.Time) (silence time.Duration, unanswered bool) {
	p.witness, p.due, silence = nil, nil, 1<<63-1
	for l := range p.links.Values {
		s := read(l.fd)
		silence, unanswered = min(silence, s.silence), unanswered || s.unanswered
		switch {
		case s.backlog:
		case !s.answers():
			p.due = append(p.due, l)
		case p.witness == nil || l.serial < p.witness.serial:
			p.witness = l
		}
	}
	if p.witness != nil {
		w.beat(p.witness, now())
	}
	return silence, unanswered
}

// beatDue sends the next heartbeats of rule 2, once the previous ones have left.
func (w *Watcher[L]) beatDue(p *proxy[L], now time.Time) {
	if p.last != nil && p.last.sending.Load() {
		return
	}
	n := min(len(p.due), maxBeats)
	p.last = nil
	for _, l := range p.due[:n] {
		if p.links.Get(l.id) == l {
			w.beat(l, now)
			p.last = l
		}
	}
	p.due = p.due[n:]
	if len(p.due) == 0 {
		p.due = nil
	}
}

// beat sends a heartbeat, unless the link's event loop has yet to send the previous one.
func (w *Watcher[L]) beat(l *link[L], now time.Time) {
	if !l.sending.Swap(true) {
		l.askedAt = now
		w.Heartbeat(l.id, func() { l.sending.Store(false) })
	}
}
