package api

import (
	"slices"
	"strconv"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// Sentinels probe a node's control port, which does not show whether clients can reach its data port. The
// leader learns of data port outages from its own checks and from the proxies.

// outage handles HOLDFAST OUTAGE, with which a proxy reports that it cannot use the master. Any
// sentinel forwards the report to the leader, because the proxy may be cut off from the leader too.
func (c *conn) outage(name, report string) {
	o, ok := protocol.ParseOutage([]byte(report))
	switch {
	case !ok:
		c.fail("ERR invalid outage report")
	case c.vote(name, &o, time.Now()):
		c.forward(append(o.Args(name)[1:], c.server.ID, strconv.Itoa(c.server.LiveProxies(name).Votes()))...)
	default:
		c.ok()
	}
}

// vote reports whether o counts. The leader counts each pair of Witness and Via, so vote sets them to match
// roster.List.Votes: a proxy may know this sentinel under two names, and a token may have many proxies.
func (c *conn) vote(name string, o *protocol.Outage, now time.Time) bool {
	host := c.remoteHost()
	countsByConnection := func(p group.Proxy) bool { return p.Unnamed && p.Addr == host } // as one of 0.1.0 does
	if token := c.bearer.Token; token != "" {
		o.Witness, o.Via = "token "+token, ""
		return c.server.watchers.tokenAgrees(name, token, c.bearerID(), now)
	}
	if !slices.ContainsFunc(c.server.LiveProxies(name), countsByConnection) {
		o.Via = host
	}
	return true
}

// agreeWithin is how far apart the reports of a token's proxies may be. Each repeats its own every second.
const agreeWithin = 1500 * time.Millisecond

// tokenAgrees notes an outage at the proxy id, and reports whether most live proxies of its token have one. Otherwise
// one sidecar on a faulty host would speak for all.
func (ws *watchers) tokenAgrees(name, token, id string, now time.Time) bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	all, cutOff := map[string]bool{}, map[string]bool{}
	for w := range ws.byGroup[name] {
		if w.Token != token {
			continue
		}
		if all[w.ID] = true; w.ID == id {
			w.outageAt = now
		}
		if now.Sub(w.outageAt) < agreeWithin {
			cutOff[w.ID] = true
		}
	}
	return all[id] && 2*len(cutOff) > len(all)
}

// leadOutage handles HOLDFAST LEAD OUTAGE, a proxy's forwarded report that it cannot use the master.
// The arguments are the group name, the report, the ID of the forwarding sentinel, and the number of
// votes of the proxies that this sentinel hears.
func (c *conn) leadOutage(args []string) {
	name, sentinel := args[0], args[2]
	o, ok := protocol.ParseOutage([]byte(args[1]))
	proxies, err := strconv.Atoi(args[3])
	if !ok || err != nil {
		c.fail("ERR invalid outage report")
		return
	}
	c.replyStatus(c.server.Leader.ReportOutage(name, o, sentinel, proxies))
}
