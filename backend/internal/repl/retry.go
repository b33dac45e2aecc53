package repl

import (
	"errors"
	"time"
)

// ErrAskAgain is wrapped by an error of a Follower that expects the next attempt to succeed. The
// link then connects again without the backoff of a refusal.
var ErrAskAgain = errors.New("asking the master again")

// refusal is an error of this node, not of the connection: it could not use what the master sent. The
// next attempt will probably end the same way, and may cost the master a snapshot.
type refusal struct {
	error
	stream bool // a part of the stream was refused, not a snapshot
}

// refusalIn returns the refusal that err is, or nil.
func refusalIn(err error) (refused *refusal) {
	if errors.As(err, &refused) && !errors.Is(err, ErrAskAgain) {
		return refused
	}
	return nil
}

func (r *refusal) Unwrap() error { return r.error }

// The pause after a refusal doubles from refusalFirst to refusalMost.
const (
	refusalFirst = time.Second
	refusalMost  = 32 * time.Second
	// refusalsExpire is how long a link has to stream before earlier refusals are forgotten. A
	// successful resync is not enough: the master may send the same unknown command again.
	refusalsExpire = time.Minute
)

// outcome describes an attempt to follow the master that has ended.
type outcome struct {
	err      error
	took     time.Duration
	streamed time.Duration // the part of took after the resync
}

// retries decides when and how a link connects again.
type retries struct {
	least, most time.Duration // bounds of lostPause

	lostPause    time.Duration // the last pause after a lost connection
	refusalPause time.Duration // the last pause after a refusal
	full         bool          // the next attempt asks for a full resync
}

// after returns the pause before the next attempt.
func (r *retries) after(o outcome) time.Duration {
	if o.streamed > refusalsExpire {
		r.refusalPause = 0
	}
	if refused := refusalIn(o.err); refused != nil {
		// Only a snapshot leads past a part of the stream that is refused again and again.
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
