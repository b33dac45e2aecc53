package engine

import (
	"maps"
	"slices"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/link"
	"holdfast/proxy/internal/reload"
	"holdfast/proxy/internal/subscriber"
)

func init() { handleInCluster(monitorCluster, "monitor") }

// monitorTaps forwards the MONITOR output of all masters to one client.
type monitorTaps struct {
	client *client
	taps   map[*shard]*nodeQueue // a dedicated connection to each master, which carries no request of the client
}

var monitorRequest = resp.AppendCommand(nil, "MONITOR")

// monitorCluster handles MONITOR. As in Redis, a second MONITOR has no reply.
func monitorCluster(c *client, _ *command.Command, _ [][]byte, _ []byte) bool {
	if c.pending > 0 || c.monitors {
		return c.monitors
	}
	if why := c.loop.makeRoomForDedicated(); why != "" {
		return c.reply(appendError("ERR too many dedicated connections: see " + why))
	}
	m := newMonitorTaps(c)
	for _, sh := range c.loop.cluster.eventSources() {
		m.open(sh)
	}
	c.suspend()
	c.loop.askEach(slices.Collect(maps.Values(m.taps)), monitorRequest, func(refusal []byte) {
		c.proceed()
		if refusal != nil || c.closed {
			m.close()
			confirm(c, refusal)
			return
		}
		confirm(c, ok)
		m.start()
	})
	return true
}

func newMonitorTaps(c *client) *monitorTaps {
	return &monitorTaps{client: c, taps: map[*shard]*nodeQueue{}}
}

// open adds a connection to a shard's master. Its output is dropped until it has an owner.
func (m *monitorTaps) open(sh *shard) *nodeQueue {
	nq := m.client.queues.to(sh).newDedicated(nil)
	nq.takesMessages().adopt(&reload.Subscriptions{Flags: reload.Flags{Monitoring: true}})
	m.taps[sh] = nq
	return nq
}

// start begins to forward the output. A connection whose master has not answered yet is replaced by one
// that keeps trying.
func (m *monitorTaps) start() {
	c := m.client
	for sh, nq := range m.taps {
		if nq.owner = c; !nq.ready() || nq.fifo.len() > 0 {
			nq.discard()
			delete(m.taps, sh)
		}
	}
	c.noteMonitor(true)
	c.loop.cluster.monitors.Put(c, m)
	m.followLayout()
}

// followLayout connects to added shards and disconnects from removed ones.
func (m *monitorTaps) followLayout() {
	shards := m.client.loop.cluster.eventSources()
	for sh, nq := range m.taps {
		if nq.closed || !slices.Contains(shards, sh) {
			nq.discard()
			delete(m.taps, sh)
		}
	}
	for _, sh := range shards {
		if m.taps[sh] == nil {
			nq := m.open(sh)
			nq.owner = m.client
			nq.loseSubscriptions(subscriber.Master{}, link.Dropped) // restoring them sends MONITOR
			nq.settleSoon()
		}
	}
}

func (m *monitorTaps) close() {
	for _, nq := range m.taps {
		nq.discard()
	}
	m.client.loop.cluster.monitors.Delete(m.client)
}

// endMonitor closes the connections of a client that has left MONITOR mode. v may be nil.
func (v *clusterView) endMonitor(c *client) {
	if v != nil && v.monitors.Get(c) != nil {
		v.monitors.Get(c).close()
	}
}
