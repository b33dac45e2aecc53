package engine

import (
	"bytes"
	"context"
	"sync/atomic"
	"time"

	"holdfast/proxy/internal/peers"
)

// groupMonitor says whether a client of any proxy runs MONITOR at the master. Every proxy then reads there, so that the
// monitor sees all commands, in order. All event loops share the record.
//
//  1. The master reports whether it has such a monitor, together with its settings.
//  2. A report could arrive after MONITOR's OK. So the monitor's proxy first tells the others to expect it.
//  3. Without a master, the other proxies read at replicas as usual. A monitor must not widen an outage.
type groupMonitor struct {
	reported      atomic.Bool
	expectedUntil atomic.Uint64 // in ms on the proxy's clock; 0 if no report is expected
}

// monitorExpected is how long a proxy acts as if an expected report had arrived.
const monitorExpected = 3 * time.Second

// note takes a report of the master.
func (m *groupMonitor) note(monitored bool) {
	if m.reported.Store(monitored); monitored {
		m.expectedUntil.Store(0)
	}
}

// expect moves the reads ahead of the report. It does not use the cached time, which is old in an idle proxy.
func (m *groupMonitor) expect(now *clock) {
	m.expectedUntil.Store(uint64((time.Since(now.start) + monitorExpected).Milliseconds()))
}

// loseReports lets the last report expire, because nobody may revoke it. Until then it bridges a change of the master.
func (m *groupMonitor) loseReports(now *clock) {
	if m.reported.Load() {
		m.expect(now)
		m.reported.Store(false)
	}
}

func (m *groupMonitor) active(now *clock) bool {
	until := m.expectedUntil.Load()
	return m.reported.Load() || until != 0 && now.coarse() < until
}

// announceMonitor applies rule 2, and then sends the client's MONITOR.
func announceMonitor(c *client, frame []byte) {
	cmd, request := c.lastCommand, bytes.Clone(frame)
	g := newGathering(c, argumentsOf(request))
	c.suspend()
	g.engine.tasks.Go(func(context.Context) {
		g.askEnlisted("", needAll)
		c.loop.io.Post(func() {
			if c.proceed(); !c.closed {
				c.sendSetting(cmd, request, true, nil)
			}
		})
	})
}

// monitorPart takes the announcement at the other proxies, which get it only if the caller may run MONITOR.
func monitorPart(eng *Engine, _ peers.Question, caller *client) string {
	if caller == nil {
		eng.masterOnly.groupMonitor.expect(eng.clock)
	}
	return ""
}
