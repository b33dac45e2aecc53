package election

import (
	"context"
	"strconv"
	"sync"
	"time"

	"holdfast/backend/netio/portcheck"
	"holdfast/backend/protocol"
	"holdfast/election/internal/failover"
)

// Sentinels probe the control ports, which says nothing about the port that clients use. The leader learns
// about that one from its own checks, and from the proxies.

// checkPort carries out failover.CheckPort.
func (l *loop) checkPort(a *failover.Answers, c failover.CheckPort) {
	secure := l.s.nodeOptions().TLS
	l.start(func(ctx context.Context) {
		var outage *protocol.Outage
		if r := portcheck.Check(ctx, c.Master.Addr, c.Others, secure); !r.Answers {
			outage = &protocol.Outage{Connects: r.Connects, Reached: r.Reached}
		}
		l.post(func() { a.PortChecked(c, outage, time.Now()) })
	})
}

// watchers counts the connections in HOLDFAST WATCH, which are those of the proxies.
type watchers struct {
	mu      sync.Mutex
	byGroup map[string]int
}

func (w *watchers) add(group string, delta int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byGroup == nil {
		w.byGroup = map[string]int{}
	}
	if w.byGroup[group] += delta; w.byGroup[group] == 0 {
		delete(w.byGroup, group)
	}
}

func (w *watchers) count(group string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.byGroup[group]
}

// outage is HOLDFAST OUTAGE. Every sentinel passes it on, because the proxy may be cut off from the leader too.
func (c *conn) outage(group, report string) {
	c.throughLeader("OUTAGE", group, report, c.server.s.id, strconv.Itoa(c.server.watchers.count(group)))
}

// leadOutage is HOLDFAST LEAD OUTAGE group report sentinel proxies.
func (c *conn) leadOutage(args []string) {
	group, sentinel := args[0], args[2]
	o, ok := protocol.ParseOutage([]byte(args[1]))
	proxies, err := strconv.Atoi(args[3])
	if !ok || err != nil {
		c.fail("ERR cannot read the report of the outage")
		return
	}
	refusal := notLeader
	c.inLoop(func(l *loop) {
		switch m := l.groups[group]; {
		case m == nil:
			refusal = "ERR No such master with that name"
		case m.answers != nil:
			m.answers.OutageReported(o, sentinel, max(proxies, c.server.watchers.count(group)), time.Now())
			refusal = ""
		}
	})
	if refusal != "" {
		c.fail(refusal)
		return
	}
	c.ok()
}
