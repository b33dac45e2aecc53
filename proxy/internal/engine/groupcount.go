package engine

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"holdfast/proxy/internal/peers"
)

const (
	countStep = "count"                // does not wait for the clients of a reload
	countWait = 250 * time.Millisecond // for the proxies, and again for the sentinels
	// briefWait is how long INFO waits for a count if the previous one was slow. A frozen proxy or sentinel thus delays
	// health checks only once.
	briefWait = 20 * time.Millisecond
)

// groupCount keeps the fields of INFO that describe the clients of all proxies.
type groupCount struct {
	mu       sync.Mutex
	lines    string
	expires  time.Time
	slow     bool            // the latest count ran out of time
	counting context.Context // INFO waits until it is done
}

func countPart(eng *Engine, _ peers.Question, _ *client) string { return itoa(int(eng.clients.Load())) }

// addTo inserts the fields into the clients section of info, if it has one. It applies complete to info during the
// count, so that the waits for a lost machine's node and for its proxy do not add up.
func (n *groupCount) addTo(info string, g *gathering, complete func(string) string) string {
	const next = "\nmaxclients:"
	if g.alone || !strings.Contains(info, next) {
		return complete(info)
	}
	n.mu.Lock()
	if time.Now().After(n.expires) {
		n.start(g)
	}
	counting := n.counting
	n.mu.Unlock()
	info = complete(info)
	<-counting.Done()
	n.mu.Lock()
	defer n.mu.Unlock()
	return strings.Replace(info, next, n.lines+next, 1)
}

// start begins a count, which is valid for a second, because many libraries send INFO on every new connection. In a large
// group it lasts longer, or the master's work would grow with the square of the proxies. The caller holds n.mu.
func (n *groupCount) start(g *gathering) {
	began, patience := time.Now(), time.Second
	if n.slow {
		patience = briefWait
	}
	counting, done := context.WithTimeout(g.engine.tasks.Context(), patience)
	n.counting, n.expires, g.wait = counting, began.Add(time.Second), countWait
	g.engine.tasks.Go(func(context.Context) {
		defer done()
		r, sum := g.ask(countStep, needAll), int64(0)
		for _, a := range r.Answers {
			clients, _ := integer([]byte(a.Text))
			sum += clients
		}
		missing := slices.DeleteFunc(r.Gaps, func(gap peers.Gap) bool { return gap.Name == "" })
		n.mu.Lock()
		defer n.mu.Unlock()
		n.slow = time.Since(began) >= countWait
		if (r.Unasked || g.masterDown) && n.lines != "" && (g.group == nil || !g.group.Serves() || g.engine.masters.newMaster(0).isRecent()) { // the master has just changed, so the previous count is better
			return
		}
		n.expires = began.Add(time.Duration(1+len(r.Answers)/10) * time.Second)
		n.lines = fmt.Sprintf("\ngroup_connected_clients:%d\r\ngroup_missing_proxies:%d\r", sum, len(missing))
	})
}
