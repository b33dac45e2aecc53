package engine

import (
	"time"

	"holdfast/proxy/internal/contact"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/monitor"
	"holdfast/proxy/internal/route"
)

// node is one loop's view of a master or replica.
type node struct {
	addr         string
	runID        string // run ID seen on the latest connection; empty for plain Redis
	process      string // run ID of the process that last served as the master here, native or not; empty if unknown (term.go)
	hasClosed    bool   // the node has closed a connection since the last one was opened to it as the master
	native       bool
	scanOrder    string              // identifies the order in which SCAN visits keys; cursors work across nodes with equal values; empty if not reported
	wideCursors  string              // the scanOrder of the last process whose cursors left no room for a tag (cursortag.go)
	executesLong bool                // the node has been executing one request for a long time (suspect.go)
	answersBusy  bool                // the node answered the last PING with -BUSY
	progress     *freshness.Progress // the replication position reached by the process with runID
	retryAt      uint64              // earliest time to reconnect after a failure; 0 if none
	failures     int                 // consecutive connection failures
	dials        dialQueue
	early        earlyConns

	role *discovery.RoleCheck // nil unless the node has been the master as a plain Redis outside a cluster

	health      freshness.Health
	checkedAt   uint64    // when the poller last set the health field, in ms since the proxy started
	recentUntil time.Time // when the data that the last poll found becomes older than max-replica-lag
	distance    freshness.Distance
	place       route.Place

	knowsRounds bool   // the node had the commands for fresh reads at the latest handshake
	lagsUntil   uint64 // the end of laggingPause, on the proxy's clock in ms

	polled   bool // the poller has asked the node at least once, so hidden is known
	hidden   bool // the replica gets no reads; see freshness.Replication.Hidden
	holder   bool // the replica's acknowledgements count toward write-acks
	reserved bool // writes depend on this holder, so it gets no slow reads (slowreads.go)
	longRead longRead
}

// nodeAt returns the node at an address, creating it if necessary.
func (l *loop) nodeAt(addr string) *node {
	for _, n := range l.nodes {
		if n.addr == addr {
			return n
		}
	}
	n := &node{addr: addr, progress: new(freshness.Progress)}
	l.nodes = append(l.nodes, n)
	return n
}

// noteProcess records the run ID that the node reported on a new connection. A restarted node may have
// lost data, so its known replication progress is reset when the run ID changes.
func (n *node) noteProcess(eng *Engine, runID string) {
	if n.runID != runID {
		n.runID, n.progress = runID, eng.progressOf(n.addr, runID)
	}
}

// noteFailure delays the next connection attempt, with exponential backoff.
func (n *node) noteFailure(l *loop) {
	wait := min(firstRetry<<min(n.failures, 10), time.Second)
	n.failures++
	n.retryAt = l.engine.clock.now() + uint64(wait.Milliseconds())
}

// progressOf returns the record of how far the node process with the given address and run ID has
// replicated. All event loops share the record.
func (eng *Engine) progressOf(addr, runID string) *freshness.Progress {
	eng.mu.Lock()
	defer eng.mu.Unlock()
	r := eng.progress[addr]
	if r == nil || r.RunID != runID {
		r = &freshness.Progress{RunID: runID}
		eng.progress[addr] = r
	}
	return r
}

// noteStanding records what a replica has said about itself in a poll.
func (n *node) noteStanding(l *loop, r freshness.Replication) {
	n.holder = r.Holder
	if n.hidden == r.Hidden {
		return
	}
	n.hidden = r.Hidden
	for s := range l.pools {
		if t := s.shard.topology; t != nil {
			s.follow(t)
		}
	}
}

// isWithinMaxLag reports whether the node's data is no older than max-replica-lag, even after a suspend.
func (n *node) isWithinMaxLag(now time.Time) bool { return contact.Elapsed(n.recentUntil, now) < 0 }

// NotePoll implements monitor.Loops.
func (eng *Engine) NotePoll(p monitor.Poll) {
	eng.eachLoop(func(l *loop) { l.nodeAt(p.Addr).notePoll(l, p) })
}

// notePoll records the result of the monitor's periodic check of this node.
func (n *node) notePoll(l *loop, p monitor.Poll) {
	if n.recentUntil = p.RecentUntil; p.RTT > 0 {
		n.distance.Observe(p.RTT, l.engine.clock.coarse())
		n.place.NoteRoundTrip(p.RTT)
	}
	if p.Role != "" {
		n.distance.Locate(p.Zone, l.engine.cfg.Zone)
		n.place.InZone = n.distance.InZone
	}
	if !p.OfReplica {
		return
	}
	n.health, n.checkedAt, n.polled = p.Health, l.engine.clock.coarse(), true
	if p.Role == "slave" {
		n.noteStanding(l, p.Replication)
	}
	l.reserveHolders()
	if p.Recovered {
		l.replicaWatch.returnTo(n)
	}
}
