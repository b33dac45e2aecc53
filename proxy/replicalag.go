package proxy

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// replicationState is what a node said in INFO replication.
type replicationState struct {
	addr   string
	role   string
	linkUp bool
	replID string
	offset int64
	rtt    time.Duration
	at     time.Time
}

// lagTracker tells how old a replica's data is: the age of the newest offset of the present
// master that the replica has reached. It does no I/O and reads no clock.
type lagTracker struct {
	replID  string
	history []sample // of the master, oldest first
}

type sample struct {
	offset int64
	at     time.Time
}

const maxSamples = 256

// noteMaster notes the master's state.
func (b *lagTracker) noteMaster(r replicationState) {
	if r.replID != b.replID {
		b.replID, b.history = r.replID, nil
	}
	if len(b.history) == maxSamples {
		b.history = append(b.history[:0], b.history[1:]...)
	}
	b.history = append(b.history, sample{r.offset, r.at})
}

// lag returns how old the data of a replica is; false when that is not known.
func (b *lagTracker) lag(r replicationState) (time.Duration, bool) {
	if r.role != "slave" || !r.linkUp || r.replID != b.replID || len(b.history) == 0 {
		return 0, false
	}
	if last := b.history[len(b.history)-1]; r.offset >= last.offset {
		return max(0, r.at.Sub(last.at)), true
	}
	for i := len(b.history) - 1; i >= 0; i-- {
		if s := b.history[i]; s.offset <= r.offset {
			return r.at.Sub(b.history[i+1].at), true
		}
	}
	return 0, false
}

// completeAt returns the time of the newest offset of the master that a replica has reached; the zero time
// if it has reached none, or does not stream from the master.
func (b *lagTracker) completeAt(r replicationState) time.Time {
	if r.linkUp && r.replID == b.replID {
		for _, s := range slices.Backward(b.history) {
			if s.offset <= r.offset {
				return s.at
			}
		}
	}
	return time.Time{}
}

// freshness judges a replica that was complete at the given time. Its age is measured to the master's last
// answer, so replicas continue to serve while no master does. To miss one offset proves nothing when the
// one before it is old.
func (b *lagTracker) freshness(completeAt time.Time, limit time.Duration) standing {
	switch n := len(b.history); {
	case n == 0 || b.history[n-1].at.Sub(completeAt) <= limit:
		return sound
	case n == 1 || !b.history[n-2].at.After(completeAt):
		return unchecked
	}
	return stale
}

// parseReplicationInfo reads INFO replication.
func parseReplicationInfo(info string) replicationState {
	var r replicationState
	for line := range strings.Lines(info) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		switch name {
		case "role":
			r.role = value
		case "master_link_status":
			r.linkUp = value == "up"
		case "master_replid":
			r.replID = value
		case "master_repl_offset":
			r.offset, _ = strconv.ParseInt(value, 10, 64)
		}
	}
	return r
}

// notePoll notes the result of a poll.
func (n *node) notePoll(lag time.Duration, known bool, rtt time.Duration) {
	n.lag, n.lagKnown = lag, known
	if rtt > 0 {
		n.rtt += (rtt - n.rtt) / 8
	}
}

// isWithinMaxLag reports whether the node's data is no older than max-replica-lag.
func (n *node) isWithinMaxLag(p *Proxy) bool { return n.lagKnown && n.lag <= p.cfg.MaxReplicaLag }

// masterIsNearer reports whether the master answers faster than a replica does.
func (l *loop) masterIsNearer(replica *node) bool {
	if !l.masterServes() {
		return false
	}
	m := l.nodeAt(l.topology.Master.Addr)
	return m.rtt > 0 && m.rtt < replica.rtt
}
