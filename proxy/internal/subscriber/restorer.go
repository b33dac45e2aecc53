// Package subscriber decides how subscriptions move from one connection to the next, and when subscribers have to be
// closed instead. It does no I/O: the engine reports each event and acts on the answer, in pubsub_restore.go.
//
// A connection that carries subscriptions, MONITOR or CLIENT TRACKING is in one of four states. It makes no difference
// whether one subscriber has the connection or many share it.
//
//	from              to         event
//	Live              Draining   Drain: the master has been replaced, and no request is in flight
//	any               Lost       Lose: the connection has ended. That includes the end of Draining, and a reload
//	                             that has brought the subscriptions without their connection.
//	Lost              Restoring  Restore: a new connection is open, and its master serves
//	Restoring         Live       Restored: the master has answered the last of the restoring requests
//
// The rules:
//
//  1. The proxy reads all messages that a replaced master has sent before it disconnects from that master.
//  2. The next connection restores the subscriptions ahead of all other requests.
//  3. In a Holdfast group, a subscriber gets every message once and in order, or is closed. The master replays the
//     messages after the connection's cursor (bookmark.go).
//  4. Elsewhere, messages may be missing if the connection broke while the master kept serving (an output limit, CLIENT
//     KILL, the network). The subscribers are closed, which is how Redis tells them. They are also closed if the master
//     refused a request and then serves again, for example because its lease had expired.
//  5. They are always closed if the master refuses the login or a subscription.
//
// With subscriber-gaps close, the engine closes them in more cases (pubsub_gaps.go).
package subscriber

import (
	"errors"
	"syscall"

	"holdfast/backend/protocol"
	"holdfast/election/topology"
	"holdfast/proxy/internal/link"
)

// State is the state of a subscriber's connection.
type State uint8

const (
	Live      State = iota // the node has the subscriptions, if there are any
	Draining               // a final PING was sent to the replaced master; its reply marks the end of the messages
	Lost                   // no node has the subscriptions
	Restoring              // the requests that restore them are queued or in flight
)

// Restorer follows the subscriptions of one node queue across its connections. The zero value is Live.
type Restorer struct {
	state    State
	lostAt   Term // the master on which the subscriptions were lost; zero if it is unknown or has restarted
	refusing bool // that master refused a request, so it may be about to be replaced
	cut      bool // that master closed the connection itself, and no dial has failed since
	bookmark bookmark
}

// Term identifies one process during one period as the master.
type Term struct {
	Addr, RunID string
	Epoch       uint64
}

// Master describes the other end of a connection. It is zero if the handshake has not completed.
type Master struct {
	Term     Term
	Native   bool // it is a Holdfast node
	Hello    protocol.HelloReply
	Current  bool // it has not been replaced
	Planned  bool // the latest change of master was a planned switchover
	InGroup  bool // Holdfast sentinels manage it
	Topology *topology.Topology
}

// State returns the current state.
func (r *Restorer) State() State { return r.state }

// Missing reports whether the subscriptions have yet to be restored.
func (r *Restorer) Missing() bool { return r.state == Lost || r.state == Restoring }

// Drain begins to apply rule 1. It reports whether the state has changed, and the PING is therefore due.
func (r *Restorer) Drain() bool {
	if r.state != Live {
		return false
	}
	r.state = Draining
	return true
}

// Lose records that the connection to m has ended.
func (r *Restorer) Lose(m Master, cause link.Cause) {
	if !r.Missing() {
		r.cut = m.Current && (cause == link.Closed || cause == link.TimedOut)
	}
	switch refused := cause == link.NotExecuted; {
	case r.state == Lost, cause == link.Reconfigured:
	case r.state == Restoring && (refused || r.refusing): // the master on which they were first lost still decides
	default:
		r.lostAt, r.refusing = m.Term, refused && m.Native
	}
	r.state = Lost
}

// DialFailed records a failed connection attempt. A plain Redis may have no known run ID, and then a closed port is the
// only sign that it is restarting.
func (r *Restorer) DialFailed(err error) {
	r.cut = false
	if r.lostAt.RunID == "" && errors.Is(err, syscall.ECONNREFUSED) {
		r.ForgetLoss()
	}
}

// ForgetLoss records that the last loss has made no present subscriber miss a message.
func (r *Restorer) ForgetLoss() { r.lostAt, r.refusing, r.cut = Term{}, false, false }

// Opened records that a connection to m has opened, and reports whether rule 4 closes the subscribers.
func (r *Restorer) Opened(m Master) (gap bool) {
	outlived := r.cut && m.Planned // the master was alive when the connection broke, since it has handed over afterwards
	r.cut = false
	switch {
	case !r.Missing():
		r.bookmark = bookmark{group: m.Hello.Group}
	case r.Resumes(m.InGroup):
	case outlived, r.lostAt == m.Term && !r.refusing:
		r.ForgetLoss()
		return true
	}
	return false
}

// Plan tells how subscriptions are restored.
type Plan struct {
	Resume   bool   // have the master replay the messages after the cursor
	Obstacle string // why rule 3 closes the subscribers; usually empty
	Probe    bool   // a master has refused a request, so test first whether this one serves, and report it with Serves
}

// Restore begins to apply rule 2. The state must be Lost.
func (r *Restorer) Restore(m Master, hasSubscribers bool) (p Plan) {
	r.state = Restoring
	if hasSubscribers && r.Resumes(m.InGroup) {
		if m.Term.RunID != "" && m.Term.RunID == r.lostAt.RunID && r.bookmark.cursor.Epoch > m.Topology.Epoch {
			return Plan{Resume: true} // it was chosen again, and refuses the replay until the proxy has learned of that
		}
		if p.Obstacle = r.bookmark.obstacle(m.Topology, m.Hello); p.Obstacle == "" {
			return Plan{Resume: true}
		}
	}
	r.bookmark, p.Probe = bookmark{group: m.Hello.Group}, r.refusing
	return p
}

// Serves records that m has answered the probe, and reports whether rule 4 closes the subscribers.
func (r *Restorer) Serves(m Master) (gap bool) {
	r.refusing = false
	return r.Opened(m)
}

// Restored records that the node has the subscriptions again.
func (r *Restorer) Restored() { r.state = Live }
