// Package resolver dials host names, and caches their addresses so that dialing still works while DNS
// is slow or down.
//
// Each dial starts a lookup in the background, unless one is running. If the name has been resolved
// before, the dial waits only a moment for the answer and then uses the last good addresses. A lookup
// outlives the dial that started it, so an answer that takes longer than any dial's timeout still serves
// the next attempt. A failed lookup changes nothing. Redirect corrects answers that are known to be out of
// date.
//
// A cached address may be out of date and lead to a different server, so callers must verify the
// identity of the peer.
package resolver

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	answerGrace   = 25 * time.Millisecond // how long a dial waits for DNS before it uses cached addresses; enough for a healthy name server
	lookupTimeout = 30 * time.Second
	refreshAfter  = 10 * time.Second // minimum time between two lookups of a name by Prefetch
	retryAfter    = time.Second      // minimum time between two lookups by Prefetch of a name that has no known addresses
	maxNames      = 4096
)

// Default is the resolver of the process.
var Default = newResolver(net.DefaultResolver.LookupHost)

// Resolver remembers the last good addresses of host names. It is safe for concurrent use.
type Resolver struct {
	lookupHost func(ctx context.Context, host string) ([]string, error)

	mu        sync.Mutex
	names     map[string]*lookup // the latest lookup of each name
	redirects map[string]redirect
}

// lookup is one query for a name.
type lookup struct {
	began    time.Time
	previous []string      // the addresses from the last successful lookup before this one
	done     chan struct{} // closed once ips and err are set
	ips      []string      // the resolved addresses; equal to lookup.previous if the query failed
	err      error
}

func newResolver(lookupHost func(context.Context, string) ([]string, error)) *Resolver {
	return &Resolver{lookupHost: lookupHost, names: map[string]*lookup{}, redirects: map[string]redirect{}}
}

// best returns the most recent successfully resolved addresses of the name, and whether this DNS query
// has finished. It does not block.
func (l *lookup) best() (ips []string, ended bool) {
	select {
	case <-l.done:
		return l.ips, true
	default:
		return l.previous, false
	}
}

// Prefetch resolves the names in addrs (host:port) in the background, unless that was done recently.
// Components call it periodically for the peers that they would have to dial in a failover.
func (r *Resolver) Prefetch(addrs ...string) {
	for _, addr := range addrs {
		if host, _, ok := splitName(addr); ok {
			r.refresh(host, refreshAfter)
		}
	}
}

// Known returns the last successfully resolved addresses of each host name. A process that replaces
// this one passes them to Seed.
func (r *Resolver) Known() map[string][]string {
	r.mu.Lock()
	defer r.mu.Unlock()
	known := map[string][]string{}
	for host, l := range r.names {
		if ips, _ := l.best(); len(ips) > 0 {
			known[host] = ips
		}
	}
	return known
}

// Seed fills the cache from a map of host names to IP addresses, as returned by Known.
func (r *Resolver) Seed(known map[string][]string) {
	done := make(chan struct{})
	close(done)
	r.mu.Lock()
	defer r.mu.Unlock()
	for host, ips := range known {
		r.names[host] = &lookup{done: done, ips: ips}
	}
}

// refresh starts a DNS lookup of host and returns it. If a lookup is still running or began less than
// maxAge ago, it returns that lookup instead.
func (r *Resolver) refresh(host string, maxAge time.Duration) *lookup {
	r.mu.Lock()
	defer r.mu.Unlock()
	var previous []string
	if last := r.names[host]; last != nil {
		ips, ended := last.best()
		if len(ips) == 0 {
			maxAge = min(maxAge, retryAfter)
		}
		if !ended || time.Since(last.began) < maxAge {
			return last
		}
		previous = ips
	} else if len(r.names) >= maxNames {
		r.evictOldest()
	}
	l := &lookup{began: time.Now(), previous: previous, done: make(chan struct{})}
	r.names[host] = l
	go r.query(host, l) // ends within lookupTimeout
	return l
}

func (r *Resolver) query(host string, l *lookup) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	if l.ips, l.err = r.lookupHost(ctx, host); l.err != nil {
		l.ips = l.previous
	}
	close(l.done)
}

func (r *Resolver) evictOldest() {
	oldest := ""
	for host, l := range r.names {
		if oldest == "" || l.began.Before(r.names[oldest].began) {
			oldest = host
		}
	}
	delete(r.names, oldest)
}

// splitName splits host:port. ok is true only if the host is a DNS name rather than an IP address.
func splitName(addr string) (host, port string, ok bool) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || host == "" {
		return "", "", false
	}
	_, err = netip.ParseAddr(host)
	return host, port, err != nil
}
