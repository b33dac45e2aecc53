package engine

import "time"

// Reconnect backoff.
const (
	firstRetry = 10 * time.Millisecond
	lastRetry  = 250 * time.Millisecond
)

// attempts follows a node queue's attempts to connect. Each attempt and each pause has a ticket, by which its end is
// reported. An outdated ticket is ignored, so nothing has to be cancelled when the master changes.
type attempts struct {
	state        attemptState
	ticket       int
	failures     int    // consecutive failures, for the backoff
	madeRoom     int    // those of them after which idle links were closed (makeRoomAtMaster)
	addr         string // of the last attempt
	queuedAt     uint64 // from when its wait in a dialQueue is not excused yet, on the proxy's clock; 0 unless it waits there
	excusedUntil uint64 // when that wait begins to count in any case
	reason       string // why there is no connection, for error messages; empty before the first failure
}

type attemptState uint8

const (
	mayDial  attemptState = iota
	dialling              // an attempt is in progress, or waits in a dialQueue
	pausing               // the next attempt is not yet due
)

// begin starts an attempt, and returns its ticket.
func (a *attempts) begin(addr string) int {
	a.state, a.addr = dialling, addr
	a.ticket++
	return a.ticket
}

// pause forbids attempts until end is called with the result.
func (a *attempts) pause() int {
	a.state, a.queuedAt = pausing, 0
	a.ticket++
	return a.ticket
}

// end reports whether the ticket is current, and if so ends its attempt or pause.
func (a *attempts) end(ticket int) bool {
	if ticket == a.ticket {
		a.state = mayDial
	}
	return ticket == a.ticket
}

// backoff counts a failure, and returns how long to pause. The pause doubles only at every third failure, because
// requests are held until the next attempt, and nothing announces that a fixed master takes writes again.
func (a *attempts) backoff() time.Duration {
	a.failures++
	return min(firstRetry<<min((a.failures-1)/3, 10), lastRetry)
}

// forget abandons the attempt or pause, so that a new master is tried immediately.
func (a *attempts) forget() {
	a.state, a.failures, a.queuedAt = mayDial, 0, 0
	a.ticket++
}

// noteQueued sets queuedAt.
func (a *attempts) noteQueued(at uint64) { a.queuedAt = at }

// noteDown records why there is no connection.
func (a *attempts) noteDown(why string) { a.reason = why }

// noteOpen records that a connection has completed its handshake.
func (a *attempts) noteOpen() { a.failures, a.madeRoom, a.reason = 0, 0, "" }

// noteRoomMade counts a failure after which idle links are closed.
func (a *attempts) noteRoomMade() { a.madeRoom++ }

// enterQueue records that the attempt begins to wait in a dialQueue.
func (a *attempts) enterQueue(now uint64) {
	a.queuedAt, a.excusedUntil = now, now+uint64(maxExcuse.Milliseconds())
}
