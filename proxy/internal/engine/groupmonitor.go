package engine

import (
	"fmt"
	"slices"
	"time"

	"holdfast/backend/netio"
	"holdfast/election/topology"
)

// groupMonitor extends a client's MONITOR, which runs on its dedicated connection to the master, to the replicas:
//
//  1. A tap, one more connection as the client's user, runs MONITOR at each replica. The node omits what it replicates.
//  2. The client gets OK when all taps work or have failed, or after tapPatience.
//  3. After that, a line tells it whenever a node's commands begin or cease to be missing, as after a failover, a
//     reload or the arrival of a replica.
//  4. While a replica runs 0.2.0, which would repeat the writes, this proxy reads at the master instead.
type groupMonitor struct {
	client   *client
	master   coverage
	taps     map[string]*tap // by address
	timer    *netio.Timer
	okBy     time.Time // zero once the client has its OK
	quiet    bool      // the master runs 0.2.0, so rule 3 does not apply
	complete bool      // rule 4 does not apply; counted in masterOnly.tapped
}

// coverage is what the client has been told about one node.
type coverage struct {
	conn    *queueConn // from which it gets the lines; nil if from none
	missing bool
}

// tap is a monitor's connection to one replica.
type tap struct {
	coverage
	nq          *nodeQueue
	asked, live bool      // MONITOR has been sent on nq, and has been accepted
	old         bool      // rule 4
	due         time.Time // of the next attempt or heartbeat
}

const (
	tapPatience   = time.Second
	tapCheck      = 50 * time.Millisecond
	firstTapCheck = 2 * time.Millisecond
)

func newGroupMonitor(c *client) *groupMonitor {
	m := &groupMonitor{client: c, taps: map[string]*tap{}}
	m.timer = c.loop.io.After(firstTapCheck, m.check)
	return m
}

// delayOK applies rule 2 to the master's reply, and reports whether it has taken that over. m may be nil.
func (m *groupMonitor) delayOK() bool {
	if m != nil {
		m.okBy = time.Now().Add(tapPatience)
		m.client.suspend()
	}
	return m != nil
}

// starting reports whether the client still waits for its OK, which no line may precede. m may be nil.
func (m *groupMonitor) starting() bool { return m != nil && !m.okBy.IsZero() }

// frozen reports whether a reload is moving the client, so that nothing may be written to it.
func (m *groupMonitor) frozen() bool { return m.client.moving == stopped || m.client.moving == offered }

// check runs periodically, and applies the rules.
func (m *groupMonitor) check() {
	c, own := m.client, m.client.dedicated
	if m.starting() {
		m.timer = c.loop.io.After(firstTapCheck, m.check)
	} else {
		m.timer = c.loop.io.After(tapCheck, m.check)
	}
	if own == nil || own.shard.topology == nil || own.arriving || m.frozen() {
		return
	}
	settled := m.follow(own.shard.topology.Replicas)
	if m.starting() {
		if !settled && time.Now().Before(m.okBy) {
			return
		}
		defer c.proceed()
		c.write(ok)
	}
	if own.ready() {
		m.quiet = !own.conn.senders.wanted
	}
	m.report(&m.master, own, own.ready() && !own.restorer.Missing())
	for _, t := range m.taps {
		m.report(&t.coverage, t.nq, t.live)
	}
	m.okBy = time.Time{}
}

// follow keeps a tap at each replica, and reports whether none is being opened.
func (m *groupMonitor) follow(replicas []topology.Node) (settled bool) {
	for addr, t := range m.taps {
		if !slices.ContainsFunc(replicas, func(r topology.Node) bool { return r.Addr == addr }) {
			t.nq.close()
			delete(m.taps, addr)
		}
	}
	settled, complete := true, true
	for _, r := range replicas {
		t := m.taps[r.Addr]
		if t == nil {
			t = &tap{}
			m.taps[r.Addr] = t
		}
		m.advance(t, r.Addr)
		settled, complete = settled && (t.live || t.old || t.failed()), complete && !t.old
	}
	m.setComplete(complete)
	return settled
}

func (t *tap) failed() bool { return t.nq == nil || t.nq.conn == nil && t.nq.attempts.state == mayDial }

// advance takes a tap's next step. It queues requests only on an open connection, or they would move to the master.
func (m *groupMonitor) advance(t *tap, addr string) {
	due := time.Now().After(t.due)
	switch {
	case t.failed():
		if t.asked, t.live = false, false; due {
			t.nq = m.client.pinnedPool().newNodeQueue()
			t.nq.node, t.nq.dedicated, t.nq.tapOf = m.client.loop.nodeAt(addr), true, m
			t.nq.dial()
		}
	case !t.nq.ready():
	case !t.asked:
		if t.asked, t.old = true, !t.nq.conn.senders.wanted; !t.old {
			t.nq.pushOwn(monitorRequest, 1, func(reply []byte) {
				if t.live = reply[0] == '+'; !t.live {
					t.nq.close()
				}
			}, nil)
		}
	case due && t.live: // only unacknowledged data reveals a dead network soon
		t.nq.conn.askPosition()
	}
	if due {
		t.due = time.Now().Add(tapPatience)
	}
}

// report applies rule 3 to one node. The line has the form of a command, so that client libraries can parse it.
func (m *groupMonitor) report(told *coverage, nq *nodeQueue, live bool) {
	now, text := coverage{missing: true}, "the commands at this node are missing from now on"
	if live {
		now, text = coverage{conn: nq.conn}, "the commands at this node are shown from now on; earlier ones may be missing"
	}
	first := live && *told == coverage{} && (m.starting() || told == &m.master) // a reload keeps the master's connection
	if at := time.Now().UnixMicro(); now != *told && !first && !m.quiet {
		m.client.writeMessage(fmt.Appendf(nil, "+%d.%06d [0 %s] \"HOLDFAST\" \"NOTICE\" %q\r\n", at/1e6, at%1e6, nq.addr(), text))
	}
	*told = now
}

// forward gives the client a line from a tap. It closes the tap instead if the client cannot take the line, or if the
// replica has become the master, whose lines would arrive twice.
func (m *groupMonitor) forward(from *nodeQueue, line []byte) {
	switch own := m.client.dedicated; {
	case own == nil || m.frozen() || own.conn != nil && own.conn.node == from.node:
		from.close()
	case !m.starting():
		own.deliverMessage(line)
	}
}

func (m *groupMonitor) setComplete(complete bool) {
	if tapped := &m.client.loop.engine.masterOnly.tapped; complete && !m.complete {
		tapped.Add(1)
	} else if !complete && m.complete {
		tapped.Add(-1)
	}
	m.complete = complete
}

// close ends the taps. m may be nil.
func (m *groupMonitor) close() {
	if m != nil {
		m.timer.Stop()
		m.follow(nil)
		m.setComplete(false)
	}
}

func isMonitorLine(frame []byte) bool { return frame[0] == '+' && frame[1] >= '0' && frame[1] <= '9' }
