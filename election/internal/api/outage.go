package api

import (
	"strconv"

	"holdfast/backend/protocol"
)

// Sentinels probe a node's control port, which does not show whether clients can reach its data port. The
// leader learns of data port outages from its own checks and from the proxies.

// outage handles HOLDFAST OUTAGE, with which a proxy reports that it cannot use the master. Any
// sentinel forwards the report to the leader, because the proxy may be cut off from the leader too.
func (c *conn) outage(group, report string) {
	c.forward("OUTAGE", group, report, c.server.ID, strconv.Itoa(c.server.watchers.count(group)))
}

// leadOutage handles HOLDFAST LEAD OUTAGE, a proxy's forwarded report that it cannot use the master.
// The arguments are the group name, the report, the ID of the forwarding sentinel, and the number of
// proxies that watch the group through that sentinel.
func (c *conn) leadOutage(args []string) {
	group, sentinel := args[0], args[2]
	o, ok := protocol.ParseOutage([]byte(args[1]))
	proxies, err := strconv.Atoi(args[3])
	if !ok || err != nil {
		c.fail("ERR invalid outage report")
		return
	}
	c.replyStatus(c.server.Leader.ReportOutage(group, o, sentinel, max(proxies, c.server.watchers.count(group))))
}
