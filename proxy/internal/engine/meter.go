package engine

import (
	"fmt"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/netio"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/usage"
)

// meter feeds a loop's usage.Meter. The request path only compares each reply's size with Threshold.
type meter struct {
	usage.Meter
	loop   *loop
	timer  *netio.Timer // runs advance
	parser resp.Requests
}

// metered is what the meter keeps for a client.
type metered struct {
	counted  usage.Traffic       // the client's totals when they were last collected
	identity *protocol.TopClient // immutable, because results refer to it
}

// advance collects the clients' totals, so that each measurement has exactly those of its period, and then ends the
// measurements that are due.
func (m *meter) advance() {
	for c := range m.loop.clients.Values {
		m.collect(c)
	}
	m.timer.Stop()
	if next := m.Advance(time.Now()); !next.IsZero() {
		m.timer = m.loop.io.After(time.Until(next), m.advance)
	}
}

// collect adds a client's new traffic to its user. It must run before the client closes or changes its user.
func (m *meter) collect(c *client) {
	now, old := c.totals, c.metered.counted
	if now == old || c.isCheck {
		return
	}
	t := usage.Traffic{Commands: now.Commands - old.Commands, NetIn: now.NetIn - old.NetIn, NetOut: now.NetOut - old.NetOut}
	c.metered.counted = now
	m.loop.engine.users.Add(string(usage.Shorten(c.queues.key.cred.UserName())), t)
	if m.Threshold == 0 {
		m.AddClient(m.identify(c), int64(t.Commands), int64(t.NetIn+t.NetOut))
	}
}

func (m *meter) identify(c *client) *protocol.TopClient {
	name, user := usage.Shorten(c.Name), usage.Shorten(c.queues.key.cred.UserName())
	if old := c.metered.identity; old == nil || old.Name != name || old.User != user {
		c.metered.identity = &protocol.TopClient{ID: c.id, Addr: fmt.Sprint(c.conn.RemoteAddr()), Name: name, User: user, Proxy: m.loop.engine.peers.Name()}
	}
	return c.metered.identity
}

// noteReply counts the request at the head of nq, whose reply has that size. As in Redis, its keys share its bytes.
func (m *meter) noteReply(nq *nodeQueue, size int) {
	e, frames := nq.fifo.peek(), nq.fifo.firstFrame()
	if e.client == nil || e.client.isCheck || e.cmd == nil || nq.dryRun { // a dry run uses no key
		return
	}
	defer m.parser.Release(frames)
	var last [][]byte
	keys := make([][]byte, 0, 8)
	for rest := frames; len(rest) > 0; { // a transaction has several commands
		args, n, _ := m.parser.Next(rest)
		if len(args) == 0 {
			m.parser = resp.Requests{}
			return
		}
		cmd := command.Find(args)
		if cmd == nil {
			cmd = m.loop.learner.commands.Find(args)
		}
		if cmd != nil && cmd.ArityOK(len(args)) {
			cmd.Keys(args, func(i int, _ command.KeyFlags) { keys = append(keys, args[i]) })
		}
		last, rest = args, rest[n:]
	}
	who := m.identify(e.client)
	for _, key := range keys {
		m.AddKey(who, nq.set.key.DB, key, (len(frames)+size)/len(keys))
	}
	m.AddReply(size, func() protocol.TopReply {
		return protocol.TopReply{Bytes: int64(size), Time: time.Now().UnixMicro(), Client: who, Command: usage.Describe(e.cmd, last, keys)}
	})
}

// Users returns the traffic by user. It waits for the loops, so a loop must not call it.
func (eng *Engine) Users() map[string]usage.Traffic {
	eng.eachLoop(func(l *loop) { l.meter.advance() })
	eng.Counts() // returns when the loops have come this far, or after statsTimeout
	return eng.users.Sums()
}
