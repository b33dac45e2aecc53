package multi

// Watch is the state of a client's WATCH. A node watches keys per connection, so the WATCH ends with that connection,
// unless a Guard continues it.
type Watch uint8

const (
	Off     Watch = iota
	Pending       // the first WATCH is unanswered. It may still fail, and is resent if the connection is lost.
	On            // the node watches the keys, or the next master will be asked to
	Lost          // it no longer does, so EXEC must return null
)

// Send records a WATCH request, and reports whether it is the first. Its reply must then be passed to Answer.
func (w *Watch) Send() (first bool) {
	if first = *w == Off; first {
		*w = Pending
	}
	return first
}

// Answer records whether the node has accepted the first WATCH.
func (w *Watch) Answer(accepted bool) {
	if *w = Off; accepted {
		*w = On
	}
}

// Lose records that the connection has ended.
func (w *Watch) Lose() {
	if *w == On {
		*w = Lost
	}
}

// End records UNWATCH, EXEC or DISCARD.
func (w *Watch) End() { *w = Off }
