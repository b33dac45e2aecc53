package migrate

import (
	"context"
	"net"
	"sync"
	"time"

	"holdfast/backend/client"
)

// Idle is how long an unused connection stays cached, as in Redis's cluster.c.
const Idle = 10 * time.Second

// targetsKept is the maximum number of cached connections, as in Redis's cluster.c.
const targetsKept = 64

// Targets keeps unused connections to the servers that keys were migrated to. The zero value is
// empty. It is safe for concurrent use.
type Targets struct {
	mu   sync.Mutex
	idle map[string]*target // by host:port
}

type target struct {
	*client.Conn
	db   string // the selected database; "": unknown
	used time.Time
}

// get takes the connection to addr out of the cache, or dials a new one. kept is true if it came from
// the cache.
func (t *Targets) get(ctx context.Context, addr string) (c *target, kept bool, err error) {
	t.mu.Lock()
	c = t.idle[addr]
	delete(t.idle, addr)
	t.mu.Unlock()
	if c != nil {
		return c, true, nil
	}
	// Avoid client.Dial, which may use an outdated IP address for a host name: keys must never go to
	// the wrong server.
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, false, err
	}
	return &target{Conn: client.New(conn, client.Options{})}, false, nil
}

// put caches a connection for reuse. It closes the connection already cached for addr, or an arbitrary
// one if the cache is full.
func (t *Targets) put(addr string, c *target) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.idle == nil {
		t.idle = make(map[string]*target)
	}
	if old := t.idle[addr]; old != nil {
		old.Close()
	} else if len(t.idle) >= targetsKept {
		for other, old := range t.idle {
			old.Close()
			delete(t.idle, other)
			break
		}
	}
	c.used = time.Now()
	t.idle[addr] = c
}

// Len returns the number of cached connections.
func (t *Targets) Len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.idle)
}

// Sweep closes the cached connections that have not been used since the given time.
func (t *Targets) Sweep(since time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for addr, c := range t.idle {
		if c.used.Before(since) {
			c.Close()
			delete(t.idle, addr)
		}
	}
}
