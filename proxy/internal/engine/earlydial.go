package engine

import (
	"slices"
	"time"

	"holdfast/backend/netio"
	"holdfast/election/topology"
)

// earlyConns holds connections that a loop has opened to a replica during a failover, in case it becomes the master.
// Over a slow link that saves the round trips of TCP and TLS. Nothing is sent on them before they are taken.
type earlyConns struct{ idle []*netio.Conn }

const (
	maxEarlyConns = 4                    // for each loop and replica
	earlyConnLife = 5 * time.Second      // after that, it might have died unnoticed
	earlyConnGain = 5 * time.Millisecond // a connection that was made faster is not worth keeping
)

// dialEarly opens a connection to each replica that is up, for each of the loop's shared connections to the master.
func (sh *shard) dialEarly(t *topology.Topology) {
	count := 0
	for p := range sh.pools {
		if p.master.conn != nil || p.master.fifo.len() > 0 {
			count++
		}
	}
	for _, r := range t.Replicas {
		for i := 0; r.Up && i < min(count, maxEarlyConns); i++ {
			sh.loop.nodeAt(r.Addr).early.open(sh.loop, r.Addr)
		}
	}
}

func (l *loop) dialOptions() netio.DialOptions {
	cfg := l.engine.cfg
	return netio.DialOptions{Timeout: cfg.ConnectTimeout, Unacknowledged: cfg.TCPUserTimeout, TLS: l.engine.nodes.TLS}
}

func (e *earlyConns) open(l *loop, addr string) {
	began := time.Now()
	l.io.Dial(addr, l.dialOptions(), func(conn *netio.Conn, err error) netio.Session {
		if err != nil || time.Since(began) < earlyConnGain {
			return nil
		}
		e.idle = append(e.idle, conn)
		l.io.After(earlyConnLife, func() {
			if slices.Contains(e.idle, conn) {
				conn.Close()
			}
		})
		return e
	})
}

// dial is netio.Loop.Dial, but uses an early connection if there is one.
func (e *earlyConns) dial(l *loop, addr string, done func(*netio.Conn, error) netio.Session) {
	if len(e.idle) == 0 {
		l.io.Dial(addr, l.dialOptions(), done)
		return
	}
	l.io.Post(func() { // the caller does not expect done before it has returned
		i := slices.IndexFunc(e.idle, func(c *netio.Conn) bool { return !c.Closed() })
		if i < 0 {
			l.io.Dial(addr, l.dialOptions(), done)
			return
		}
		conn := e.idle[i]
		e.idle = slices.Delete(e.idle, i, i+1)
		if s := done(conn, nil); s != nil {
			conn.SetSession(s)
		} else {
			conn.Close()
		}
	})
}

// Data implements netio.Session. A node speaks first only to refuse the connection.
func (e *earlyConns) Data(conn *netio.Conn, in []byte) int {
	conn.Close()
	return len(in)
}

// Closed implements netio.Session.
func (e *earlyConns) Closed(conn *netio.Conn, _ error) {
	e.idle = slices.DeleteFunc(e.idle, func(c *netio.Conn) bool { return c == conn })
}
