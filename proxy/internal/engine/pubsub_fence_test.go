package engine

import (
	"strconv"
	"testing"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// subscriberAddr returns the local address of the connection to the master of the only subscriber.
func subscriberAddr(p *Proxy) (addr string) {
	runOnLoops(p, func(l *loop) {
		for c := range l.clients.Values {
			if c.shared != nil {
				addr = c.pinnedPool().broadcast.nq.conn.nc.LocalAddr().String()
			} else if c.dedicated != nil {
				addr = c.dedicated.conn.nc.LocalAddr().String()
			}
		}
	})
	return addr
}

// publishTo writes a message to the connection from addr.
func (n *fakeNode) publishTo(t *testing.T, addr, text string) {
	n.set(func() {
		for c := range n.conns {
			if c.RemoteAddr().String() != addr {
				continue
			}
			if _, err := c.Write(resp.AppendCommand(nil, "message", "c", text)); err != nil {
				t.Error(err)
			}
		}
	})
}

// awaitReadAtReplica reads k until a replica answers.
func awaitReadAtReplica(t *testing.T, p *Proxy, reader *conn, want string) {
	t.Helper()
	before := p.Counts().ToReplica
	testkit.Eventually(t, "a replica answers", func() bool {
		reader.want(want, "GET", "k")
		return p.Counts().ToReplica > before
	})
}

// A message reveals a write that the proxy never saw. The replica gets no read until it has that write.
func TestReadsSeeTheCauseOfAMessage(t *testing.T) {
	eachSubscriberConnection(t, func(t *testing.T, prepare func(*Proxy)) {
		g := startSessionGroup(t, "--event-loops", "2")
		reader, subscriber := connect(t, g.addr), connect(t, g.addr)
		awaitReadAtReplica(t, g.p, reader, "nil")
		subscriber.do("PING")
		prepare(g.p)
		subscriber.want("[subscribe c 1]", "SUBSCRIBE", "c")
		for _, mode := range []string{"delayed", "at once", "position refused"} {
			write := func(n *fakeNode) { n.set(func() { n.data["k"], n.offset = mode, n.offset+10 }) }
			switch mode {
			case "delayed":
				runOnLoops(g.p, func(l *loop) { l.fence.noteFallback() })
			case "at once":
				g.p.fresh.Fence.FellBackAt.Store(0)
			default:
				g.a.set(func() { g.a.busy = 1 })
			}
			write(g.a)
			g.a.publishTo(t, subscriberAddr(g.p), mode)
			subscriber.hears("[message c " + mode + "]")
			if mode == "delayed" { // an earlier read at the master would hide a missing position
				testkit.Eventually(t, "the round ends", func() bool { return g.p.fresh.Fence.Closed.Load() == 0 })
			}
			reader.want(mode, "GET", "k")
			write(g.b)
			awaitReadAtReplica(t, g.p, reader, mode)
		}
	})
}

// Every kind of push keeps reads from a plain Redis replica that lacks its cause, and only for that long.
func TestReadsSeeTheCauseOfAnyPushAtPlainRedis(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t, "--repl-diskless-sync-delay", "0", "--notify-keyspace-events", "KA")
	host, port := hostPort(master.Addr)
	replica := redistest.Start(t, "--replicaof", host, port)
	p, addr := startProxy(t, "--master", master.Addr, "--replicas", replica.Addr, "--consistency", "session", "--max-replica-lag", "300ms")
	writer, lagging, reader := connect(t, master.Addr), connect(t, replica.Addr), connect(t, addr)
	awaitReadAtReplica(t, p, reader, "nil")
	for i, listen := range []string{
		"SUBSCRIBE c", "PSUBSCRIBE c*", "SSUBSCRIBE c", "SUBSCRIBE __keyspace@0__:other", "CLIENT TRACKING ON BCAST PREFIX other",
	} {
		listener, value := rawConnect(t, addr), strconv.Itoa(i)
		listener.send("HELLO 3")
		listener.send(listen)
		listener.skipReply()
		lagging.want("OK", "CLIENT", "PAUSE", "60000", "WRITE") // which also pauses replication
		writer.want("nil", "EVAL", `redis.call('publish', 'c', '') redis.call('spublish', 'c', '')
			redis.call('mset', 'other', 1, 'k', ARGV[1])`, "0", value)
		listener.expectPrefix(">")
		reader.want(value, "GET", "k")
		lagging.want("OK", "CLIENT", "UNPAUSE")
		awaitReadAtReplica(t, p, reader, value)
		listener.send("RESET")
		listener.skipTo("+RESET")
	}
}
