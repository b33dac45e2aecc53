package consensus

import (
	"sync"
	"time"
)

// SetRoundTrip tells this member how long a request to the farthest other member usually takes. Each step of an
// election or a transfer may take that much longer, up to LongestRoundTrip.
func (n *Node) SetRoundTrip(d time.Duration) { n.timeouts.setRoundTrip(min(d, n.LongestRoundTrip())) }

// LongestRoundTrip returns the limit of the links over which heartbeats still arrive at their usual intervals.
func (n *Node) LongestRoundTrip() time.Duration {
	return n.cfg.Timeout * maxUnderWay / batchesPerTimeout
}

// timeouts sets raft's timeouts while it runs.
type timeouts struct {
	configured time.Duration
	reload     func(heartbeat, election time.Duration)

	mu        sync.Mutex
	roundTrip time.Duration // 0 on a fast network
	suspended bool
}

// current returns how long a step of an election may take.
func (t *timeouts) current() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.configured + t.roundTrip
}

// distance returns the round trip by which current exceeds the configured timeout.
func (t *timeouts) distance() time.Duration { return t.current() - t.configured }

func (t *timeouts) setRoundTrip(d time.Duration) {
	d = d.Truncate(t.configured / 25)
	t.mu.Lock()
	defer t.mu.Unlock()
	if d != t.roundTrip {
		t.roundTrip = d
		t.apply(0)
	}
}

// suspend extends the election timeout by rpcTimeout, or restores it. A candidate picks up a new election timeout only
// when the heartbeat timeout decreases, so that is first raised by a nanosecond and then lowered again.
func (t *timeouts) suspend(on bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.suspended = on
	t.apply(time.Nanosecond)
	t.apply(0)
}

func (t *timeouts) apply(extra time.Duration) {
	election := t.configured + t.roundTrip + extra
	if t.suspended {
		election += rpcTimeout
	}
	t.reload(t.configured+extra, election)
}

func (n *Node) reloadTimeouts(heartbeat, election time.Duration) {
	if !n.opened.Load() {
		return
	}
	c := n.raft.ReloadableConfig()
	c.HeartbeatTimeout, c.ElectionTimeout = heartbeat, election
	if err := n.raft.ReloadConfig(c); err != nil {
		n.log.Warn("Cannot change raft's election timeout; electing a leader among the sentinels may take longer", "error", err.Error())
	}
}
