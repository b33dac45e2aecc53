package freshness

import (
	"slices"
	"time"

	"holdfast/backend/resp"
)

// Replication is the result of polling a node's INFO replication.
type Replication struct {
	Addr   string
	Role   string
	LinkUp bool
	ReplID string
	Offset int64
	RTT    time.Duration
	At     time.Time

	Zone   string // empty if the node reports none
	Hidden bool   // the replica has replica-announced no, or its data may differ from the master's
	Holder bool   // its acknowledgements count toward write-acks; guessed from the priority for earlier releases

	IsRedis bool // the node is a Redis or Valkey server
}

// LagTracker estimates replica lag by comparing a replica's offset with timestamped offsets of the
// current master.
type LagTracker struct {
	replID  string
	history []sample // the master's offsets, oldest first
}

type sample struct {
	offset int64
	at     time.Time
}

const maxSamples = 256

// NoteMaster adds the master's polled offset to the history. A new replication ID clears the history.
func (b *LagTracker) NoteMaster(r Replication) {
	if r.ReplID != b.replID {
		b.replID, b.history = r.ReplID, nil
	}
	if len(b.history) == maxSamples {
		b.history = append(b.history[:0], b.history[1:]...)
	}
	b.history = append(b.history, sample{r.Offset, r.At})
}

// Lag returns how far in time the replica r is behind the master. The second result is false if the
// lag is unknown.
func (b *LagTracker) Lag(r Replication) (time.Duration, bool) {
	if r.Role != "slave" || !r.LinkUp || r.ReplID != b.replID || len(b.history) == 0 {
		return 0, false
	}
	if last := b.history[len(b.history)-1]; r.Offset >= last.offset {
		return max(0, r.At.Sub(last.at)), true
	}
	for i := len(b.history) - 1; i >= 0; i-- {
		if s := b.history[i]; s.offset <= r.Offset {
			return r.At.Sub(b.history[i+1].at), true
		}
	}
	return 0, false
}

// CompleteAt returns the time up to which the replica has all of the master's data: the time of the
// latest sampled master offset that it has reached. It returns the zero time if the replica has
// reached no sample or is not replicating from the master.
func (b *LagTracker) CompleteAt(r Replication) time.Time {
	if r.LinkUp && r.ReplID == b.replID {
		for _, s := range slices.Backward(b.history) {
			if s.offset <= r.Offset {
				return s.at
			}
		}
	}
	return time.Time{}
}

// Health reports whether a replica's lag is within limit. The replica has all the data that the master
// had at the time completeAt. Lag is measured up to the last poll of the master's offset, not up to
// now, so replicas keep serving while the master is down. A replica that has reached every polled
// offset but the latest is Unchecked rather than Stale, because the last two polls may be far apart.
func (b *LagTracker) Health(completeAt time.Time, limit time.Duration) Health {
	switch n := len(b.history); {
	case n == 0 || b.history[n-1].at.Sub(completeAt) <= limit:
		return Healthy
	case n == 1 || !b.history[n-2].at.After(completeAt):
		return Unchecked
	}
	return Stale
}

// ParseReplication reads INFO replication.
func ParseReplication(text string) Replication {
	info := resp.ParseInfo(text)
	return Replication{
		Role: info["role"], LinkUp: info["master_link_status"] == "up", ReplID: info["master_replid"], Offset: info.Int("master_repl_offset"),
		Hidden: info["replica_announced"] == "0" || info["holdfast_withheld"] == "1",
		Holder: info.Int("slave_priority") > 0 && info["holdfast_holder"] != "0",

		IsRedis: info["role"] != "" && info["holdfast_role"] == "",
	}
}
