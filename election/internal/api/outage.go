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
	case c.vote(name, &o):
		if c.bearer.Token == "" {
			c.server.watchers.alert(name, o.Epoch)
		}
		args := append(o.Args(name)[1:], c.server.ID, strconv.Itoa(c.server.LiveProxies(name).Votes()))
		c.server.Local.TellLeader(args) // a firewall that refuses new connections to the master may also cover the leader
		c.forward(args...)
	default:
		c.ok()
	}
}

// alertPause keeps the alerts from growing with the square of the number of proxies.
const alertPause = 500 * time.Millisecond

// alert asks a group's proxies to test the master. One that is idle, or whose old connections still pass a firewall,
// would otherwise count as reaching it.
func (ws *watchers) alert(name string, epoch uint64) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for w := range ws.byGroup[name] {
		if time.Since(w.alerted) >= alertPause && len(w.missed) == 0 {
			w.alerted = time.Now()
			w.missed <- epoch
		}
	}
}

// vote reports whether o counts. The leader counts each pair of Witness and Via, so vote sets them to match
// roster.List.Votes: a proxy may know this sentinel under two names, and a token may have many proxies.
func (c *conn) vote(name string, o *protocol.Outage) bool {
	host := c.remoteHost()
	countsByConnection := func(p group.Proxy) bool { return p.Unnamed && p.Addr == host } // as one of 0.1.0 does
	if token := c.bearer.Token; token != "" {
		o.Witness, o.Via = "token "+token, group.ViaToken
		return slices.ContainsFunc(c.server.LiveProxies(name), func(p group.Proxy) bool { return p.Token == token })
	}
	if !slices.ContainsFunc(c.server.LiveProxies(name), countsByConnection) {
		o.Via = host
	}
	return true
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
