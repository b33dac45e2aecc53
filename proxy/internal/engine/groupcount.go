package engine

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"holdfast/proxy/internal/peers"
)

const (
	countStep     = "count"                // does not wait for the clients of a reload
	countValidFor = time.Second            // many libraries send INFO on every new connection
	countWait     = 250 * time.Millisecond // a frozen proxy must not make health checks time out
)

// groupCount keeps the fields of INFO that describe the clients of all proxies.
type groupCount struct {
	mu      sync.Mutex
	lines   string
	askedAt time.Time
}

func countPart(eng *Engine, _ peers.Question, _ *client) string { return itoa(int(eng.clients.Load())) }

// addTo inserts the fields into the clients section of info, if it has one.
func (n *groupCount) addTo(info string, g *gathering) string {
	const next = "\nmaxclients:"
	if g.alone || !strings.Contains(info, next) {
		return info
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if time.Since(n.askedAt) >= countValidFor {
		g.wait = countWait
		r, sum := g.ask(countStep), int64(0)
		for _, a := range r.Answers {
			clients, _ := integer([]byte(a.Text))
			sum += clients
		}
		n.askedAt = time.Now()
		n.lines = fmt.Sprintf("\ngroup_connected_clients:%d\r\ngroup_missing_proxies:%d\r", sum, len(r.Missing)+len(r.Old))
	}
	return strings.Replace(info, next, n.lines+next, 1)
}
