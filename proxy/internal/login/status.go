// Package login keeps what a node queue has learned about its user at its node: whether the node accepts the login, and
// whether a replica grants the same permissions as the master. It does no I/O. Times are in ms on the proxy's clock,
// and are never 0.
package login

// refusedPause is how long MayTry is false after a refused login, in ms.
const refusedPause = 1000

// Status follows the login of one user across the connections of a node queue.
type Status struct {
	refusedAt uint64    // when the node last rejected the login; 0 if never
	refusal   []byte    // its error reply, if it is the master
	doubted   bool      // a connection was lost, perhaps because its user was deleted
	atCut     Deletions // from the handshake of a connection that the master has closed, until the next one opens
}

// Deletions tells how often a server process has executed the commands that delete users.
type Deletions struct {
	Process string // its run ID; empty if the count is unknown
	Calls   int64
}

// Refuse records that the node has rejected the login.
func (s *Status) Refuse(reply []byte, now uint64) { s.refusal, s.refusedAt = reply, now }

// RefusedAfter returns the error with which the master has rejected the login after then and up to now, or nil.
func (s *Status) RefusedAfter(then, now uint64) []byte {
	if after := s.refusedAt - then; after == 0 || after > now-then {
		return nil
	}
	return s.refusal
}

// RefusedAt returns when the node last rejected the login, or 0 if it never has.
func (s *Status) RefusedAt() uint64 { return s.refusedAt }

// MayTry reports whether the last refusal is old enough for a connection that no request needs.
func (s *Status) MayTry(now uint64) bool { return s.refusedAt == 0 || now-s.refusedAt > refusedPause }

// Lose records that a connection has ended, or could not be opened. loggedIn is true if it was the shared connection to
// the master, and had logged in.
func (s *Status) Lose(loggedIn bool) { s.doubted = loggedIn }

// Doubted reports whether the proxy has to connect again, to learn whether the user still exists.
func (s *Status) Doubted() bool { return s.doubted }

// Cut records that the master has closed a connection whose handshake counted d. The zero count forgets that.
func (s *Status) Cut(d Deletions) { s.atCut = d }

// Open records that a connection has logged in, and reports whether the same process has deleted a user since the
// handshake of the connection that it cut.
func (s *Status) Open(now Deletions) (mayBeDeleted bool) {
	before := s.atCut
	s.doubted, s.atCut = false, Deletions{}
	return before.Process != "" && before.Process == now.Process && now.Calls != 0 && now.Calls != before.Calls // CONFIG RESETSTAT lowers the count
}
