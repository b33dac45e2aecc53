package proxy

import "time"

// node is what a loop knows of one node, in whatever role.
type node struct {
	addr         string
	runID        string // of the process that the last connection led to; empty for a plain Redis
	native       bool
	scanOrder    string   // see protocol.HelloReply; "" of a node that names none
	executesLong bool     // it has been executing one request for long (longrequests.go)
	answersBusy  bool     // it answered the last PING with -BUSY
	reached      *reached // how far the history of that process has certainly come
	retryAt      uint32   // it failed, and is not tried before this time on the proxy's clock; 0: it works
	failures     int      // in a row

	standing  standing
	checkedAt uint32        // when the poller reported the standing, coarse
	lag       time.Duration // as last polled
	lagKnown  bool
	rtt       time.Duration // smoothed; 0: not known
}

// nodeAt returns the node at an address, and makes it at the first call.
func (l *loop) nodeAt(addr string) *node {
	for _, n := range l.nodes {
		if n.addr == addr {
			return n
		}
	}
	n := &node{addr: addr, reached: new(reached)}
	l.nodes = append(l.nodes, n)
	return n
}

// noteProcess notes which process a connection leads to. A new process may have lost data, so
// what was known of the old one's history is forgotten.
func (n *node) noteProcess(p *Proxy, runID string) {
	if n.runID != runID {
		n.runID, n.reached = runID, p.reachedBy(n.addr, runID)
	}
}

// noteFailure keeps the node from being tried for a while, longer after each failure.
func (n *node) noteFailure(l *loop) {
	wait := min(firstRetry<<min(n.failures, 10), time.Second)
	n.failures++
	n.retryAt = l.proxy.clock.now() + uint32(wait.Milliseconds())
}
