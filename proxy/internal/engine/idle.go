package engine

import (
	"slices"
	"time"
)

// closeIdleEvery is how often an event loop looks for idle clients and idle node connections to close. It
// sends its receipts then too, so that an idle proxy wakes no more often.
const closeIdleEvery = 5 * time.Second

// closeIdle closes clients that have been idle for longer than the timeout directive allows. It also
// closes the node connections that no client has used for dedicated-idle-timeout: pooled dedicated
// connections, and those for a user and database that no session has any more. The others give up spare capacity.
func (l *loop) closeIdle() {
	cfg, now := l.engine.cfg, l.engine.clock.coarse()
	idle := func(since uint64) time.Duration { return time.Duration(now-since) * time.Millisecond }
	next := l.closeIdleClients()
	for s := range l.pools {
		for len(s.idle) > 0 && idle(s.idle[0].idleSince) > s.idle[0].idleTimeout() {
			s.closeIdle(1)
		}
		s.bundles.closeEmpty()
	}
	for key, s := range l.queueSets.All {
		switch {
		case s.sessions > 0:
			s.idleSince = 0
		case s.idleSince == 0:
			s.idleSince = max(1, now)
		case idle(s.idleSince) > cfg.DedicatedIdleTimeout && s.close():
			l.queueSets.Delete(key)
		}
	}
	l.memory.trimBuffers() // without traffic, no audit follows a burst
	l.receipts.sendSoon()
	l.idleTimer.Stop() // the timer is still pending if a change of the settings caused this call
	l.idleTimer = l.io.After(next, l.closeIdle)
}

// closeIdleClients closes the clients that have been idle for longer than the timeout directive
// allows, and returns the delay until the next check.
func (l *loop) closeIdleClients() (next time.Duration) {
	timeout, now := l.engine.settings.Current().Timeout, time.Now()
	for c := range l.clients.Values {
		if idle := c.conn.SampleIdle(now); timeout > 0 && idle >= timeout && canTimeOut(c) {
			l.engine.log.Debug("closing idle client", "addr", c.conn.RemoteAddr())
			c.conn.Close()
		}
	}
	if timeout > 0 {
		return time.Second
	}
	return closeIdleEvery
}

// canTimeOut reports whether a client may be closed for being idle. As in Redis, subscribers, monitors
// and clients that are waiting for a reply are exempt.
func canTimeOut(c *client) bool {
	waits := c.pending > 0 || c.stalled || c.awaitsAnswer || c.completion != nil || c.delayed != nil
	return !waits && !c.monitors && c.subscriptionCount() == 0
}

// forgetUnused closes and removes this set of node connections immediately if no client session uses
// it. Each combination of credentials and database has its own set, so a client could otherwise
// accumulate sets by trying many combinations.
func (s *queueSet) forgetUnused() {
	if s.sessions == 0 && s.loop.queueSets.Get(s.key) == s && s.close() {
		s.loop.queueSets.Delete(s.key)
	}
}

// close closes all node connections of a set that no client session uses. It does nothing and returns
// false if the set still has pending requests, dedicated links in use or subscriptions.
func (s *queueSet) close() bool {
	if slices.ContainsFunc(s.pools, (*queuePool).inUse) {
		return false
	}
	for _, p := range s.pools {
		p.closeIdle(len(p.idle))
		p.bundles.close()
		for _, nq := range p.queues() {
			nq.close()
		}
	}
	return true
}

func (s *queuePool) inUse() bool {
	return len(s.dedicated) > len(s.idle) || s.master.fifo.len() > 0 || s.dryRun != nil && s.dryRun.fifo.len() > 0 || s.broadcast.any()
}

// A plain Redis closes connections that exceed its idle timeout. The proxy's connections can be idle
// while their clients are active, because the proxy answers PING itself and buffers a transaction
// until EXEC. The proxy therefore sends keep-alives: a closed connection would cost a client its WATCH
// or its tracked keys, and the outcome of a write sent at that moment would be unknown.

const (
	keepAlivePeriod  = 800 * time.Millisecond // less than Redis's shortest idle timeout, one second
	keepAliveSpacing = time.Millisecond       // keep-alives are sent less often if needed, so that on average they are at least this far apart
)

// emptyLine is the keep-alive that the proxy sends to a plain Redis to reset its idle timeout. Unlike
// PING it has no reply, needs no permission, and appears neither in MONITOR nor in the command
// statistics.
var emptyLine = []byte("\r\n")

// keepLinksAlive periodically sends an empty line on the idle connections to plain Redis servers.
func (l *loop) keepLinksAlive() {
	var spacing time.Duration
	if !l.engine.reload.handingOver.Load() { // skip during a reload, when the new process may be writing to the same sockets
		for s := range l.pools {
			for _, nq := range s.queues() {
				if nq.broadcast == nil && nq.needsKeepAlive() {
					nq.conn.nc.Write(emptyLine)
					spacing += keepAliveSpacing
				}
			}
		}
	}
	l.keepAlive = l.io.After(max(keepAlivePeriod, spacing), l.keepLinksAlive)
}

// needsKeepAlive reports whether the connection is an idle one to a plain Redis.
func (nq *nodeQueue) needsKeepAlive() bool {
	if !nq.ready() || nq.conn.native || nq.fifo.len() > 0 || nq.conn.nc.Unsent() > 0 {
		return false
	}
	return nq.mirror == nil || !nq.mirror.tracking.caching // Redis would apply a pending CLIENT CACHING to the empty line instead of the next command
}

// startKeepAlive starts the event loop's keep-alive timer if qc is the loop's first connection to a plain Redis.
func (qc *queueConn) startKeepAlive() {
	if l := qc.nodeQueue.loop; !qc.native && l.keepAlive == nil {
		l.keepAlive = l.io.After(keepAlivePeriod, l.keepLinksAlive)
	}
}
