package repl

import (
	"errors"
	"time"
)

// ErrAskAgain is wrapped in a Follower's error if the next sync attempt is expected to succeed. The
// Link then reconnects without the longer backoff that normally follows rejected data.
var ErrAskAgain = errors.New("retrying the sync with the master")

// refusal is the error for data that arrived from the master but that this replica could not use, as
// opposed to a connection error. The next attempt will probably fail the same way, and may cost the
// master a snapshot.
type refusal struct {
	error
	stream bool // the replica rejected commands in the replication stream, rather than a snapshot
}

// refusalIn returns the refusal (the replica's rejection of the master's data) that err wraps. It
// returns nil if there is none, or if err also wraps ErrAskAgain.
func refusalIn(err error) (refused *refusal) {
	if errors.As(err, &refused) && !errors.Is(err, ErrAskAgain) {
		return refused
	}
	return nil
}

func (r *refusal) Unwrap() error { return r.error }

// After the replica has rejected the master's data, the pause before it reconnects starts at
// refusalFirst and doubles up to refusalMost.
const (
	refusalFirst = time.Second
	refusalMost  = 32 * time.Second
	// refusalsExpire is how long replication must run without errors before the backoff for rejected
	// data is reset. A successful resync is not enough: the master may send the same unknown command
	// again.
	refusalsExpire = time.Minute
)

// From a standby's second failed copy on, the pause starts at copyFirst and quadruples up to copyMost. It also lasts
// twice as long as the attempt, so that a large source is not always taking a snapshot. The first may be a failover.
const copyFirst, copyMost = 4 * time.Second, 45 * time.Second

// outcome describes an attempt to follow the master that has ended.
type outcome struct {
	err      error
	took     time.Duration
	streamed time.Duration // how long the connection lasted after the resync had completed
}

// retries decides when a replica reconnects to its master, and whether it asks for a full resync.
type retries struct {
	least, most time.Duration // minimum and maximum pause before reconnecting after a lost connection

	lostPause    time.Duration // the last pause after a lost connection
	refusalPause time.Duration // the last pause after the replica rejected the master's data
	copyPause    time.Duration // the pause after the next failed copy of a standby
	loginRefused bool          // the next attempts wait for the reply to AUTH
	full         bool          // the next attempt asks for a full resync
}

// after returns the pause before the next attempt.
func (r *retries) after(o outcome) time.Duration {
	if pause := r.copyPause; errors.Is(o.err, errCopyFailed) {
		if r.copyPause = min(max(4*pause, copyFirst), copyMost); pause > 0 {
			return max(pause, 2*o.took)
		}
	}
	if o.streamed > refusalsExpire {
		r.refusalPause = 0
	}
	if refused := refusalIn(o.err); refused != nil {
		// If the same stream data is rejected repeatedly, only a full resync can get past it.
		r.full = refused.stream && r.refusalPause > 0
		r.refusalPause = min(max(2*r.refusalPause, refusalFirst), refusalMost)
		return r.refusalPause
	}
	r.full = r.full && errors.Is(o.err, ErrAskAgain)
	if o.took > r.most { // the connection had worked for a while
		r.lostPause = 0
	}
	r.lostPause = min(max(2*r.lostPause, r.least), r.most)
	return r.lostPause
}
