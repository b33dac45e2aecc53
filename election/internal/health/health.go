package health

import (
	"slices"
	"strings"
	"time"
)

// InfoPeriod is how often INFO is read from a healthy node; the role in it may
// be that old (sentinel.c, SENTINEL_INFO_PERIOD).
const InfoPeriod = 10 * time.Second

// ValidReply reports whether the reply to a PING shows a live server. text is the reply's text, error or
// not.
func ValidReply(text string) bool {
	return text == "PONG" || strings.HasPrefix(text, "LOADING") || strings.HasPrefix(text, "MASTERDOWN")
}

// Node is what one sentinel has seen of one node. The zero value has seen nothing; Start begins
// the observation.
type Node struct {
	started            time.Time
	replied            time.Time    // when the node last gave a valid reply
	runID              string       // run ID of the process that sent the last valid reply
	awaitingReplySince time.Time    // when the oldest unanswered request was sent; zero if none is unanswered
	roleSince          time.Time    // when the node began to report its current role
	saysReplica        bool         // the node reports that it is a replica
	masterEpoch        uint64       // the epoch in which the node should be the master; 0 if it should not
	masterSince        time.Time    // when masterEpoch was set
	brokenInARow       int          // how many connections in a row the node closed or refused
	refusedAt          [2]time.Time // times of the last two refused connections
	formerRunID        string       // run ID of the process that replied before runID did
	formerReplied      time.Time    // when that process last gave a valid reply
	exitedRunID        string       // run ID of a process known to have exited

	gaps [3]time.Duration // between the latest valid replies
}

// Start begins observing the node as if it had just answered. A node that never answers is therefore
// considered down after down-after-milliseconds.
func (n *Node) Start(now time.Time) { *n = Node{started: now, replied: now} }

// Asked records that the sentinel has sent the node a PING, or another request whose reply shows that
// the node is alive.
func (n *Node) Asked(now time.Time) {
	if n.awaitingReplySince.IsZero() {
		n.awaitingReplySince = now
	}
}

// Replied records a valid reply of the process runID.
func (n *Node) Replied(runID string, now time.Time) {
	if runID != n.runID {
		n.formerRunID, n.formerReplied = n.runID, n.replied
	}
	n.gaps = [...]time.Duration{n.gaps[1], n.gaps[2], now.Sub(n.replied)}
	n.replied, n.awaitingReplySince, n.runID, n.brokenInARow = now, time.Time{}, runID, 0
}

// HasReplied reports whether the node has replied since Start.
func (n *Node) HasReplied() bool { return n.replied.After(n.started) }

// Loss says how a connection ended.
type Loss int

// The ways to lose a connection.
const (
	Silent  Loss = iota // the connection or the dial timed out
	Broken              // the other end closed or reset it
	Refused             // the dial was refused: the host is up, but the port is closed
)

// Lost records that there is no connection.
func (n *Node) Lost(l Loss, now time.Time) {
	switch l {
	case Silent:
		n.brokenInARow = 0 // a timeout is not a refusal
	case Broken:
		n.brokenInARow = 1
	case Refused:
		n.brokenInARow++
		n.refusedAt = [2]time.Time{n.refusedAt[1], now}
	}
}

// NoteProcessExit records that the process which gave the last valid reply has exited.
func (n *Node) NoteProcessExit() { n.exitedRunID = n.runID }

// ProcessExited reports whether the process that gave the last valid reply is known to have
// exited.
func (n *Node) ProcessExited() bool { return n.exitedRunID != "" && n.exitedRunID == n.runID }

// minRedialGap is the minimum time between two refused connections for them to count as evidence that
// the node's process is gone.
const minRedialGap = 100 * time.Millisecond

// ConnRefused reports whether nothing listens on the node's port any more: a connection was closed or
// refused, and two further attempts, at least minRedialGap apart, were refused too.
func (n *Node) ConnRefused() bool {
	return n.brokenInARow >= 3 && n.refusedAt[1].Sub(n.refusedAt[0]) >= minRedialGap
}

// Role records the role that the node reports.
func (n *Node) Role(replica bool, now time.Time) {
	if n.roleSince.IsZero() || n.saysReplica != replica {
		n.roleSince = now
	}
	n.saysReplica = replica
}

// ExpectMaster records that the node should be the master in the given epoch. Epoch 0 means that it should not be
// master. Roles that the node reported earlier are ignored, because its last INFO reply may predate its promotion.
func (n *Node) ExpectMaster(epoch uint64, now time.Time) {
	if n.masterEpoch != epoch {
		n.masterEpoch, n.masterSince = epoch, now
	}
}

// Shift moves the recorded times forward by the duration for which this sentinel's process was paused,
// so that the pause does not count as silence of the node.
func (n *Node) Shift(by time.Duration) {
	for _, t := range []*time.Time{&n.started, &n.replied, &n.formerReplied, &n.awaitingReplySince, &n.roleSince, &n.masterSince} {
		if !t.IsZero() {
			*t = t.Add(by)
		}
	}
}

// RunID returns the run ID of the node process that replied last, or "" before the first reply.
func (n *Node) RunID() string { return n.runID }

// Silence returns how long the node has given no valid reply.
func (n *Node) Silence(now time.Time) time.Duration { return now.Sub(n.replied) }

// SilenceOf is like Silence, but ignores the replies of a process that has replaced the process runID.
func (n *Node) SilenceOf(runID string, now time.Time) time.Duration {
	if runID != "" && runID == n.formerRunID {
		return now.Sub(n.formerReplied)
	}
	return n.Silence(now)
}

// Unanswered returns how long a request has had no reply, or 0 if none is open.
func (n *Node) Unanswered(now time.Time) time.Duration {
	if n.awaitingReplySince.IsZero() {
		return 0
	}
	return now.Sub(n.awaitingReplySince)
}

// Down reports whether the node is subjectively down: it has been silent for too long, or has
// called itself a replica for too long while it should be the master.
func (n *Node) Down(now time.Time, downAfter time.Duration) bool {
	if n.Silence(now) > downAfter {
		return true
	}
	patience := downAfter + 2*InfoPeriod
	return n.masterEpoch > 0 && n.saysReplica && now.Sub(n.roleSince) > patience && now.Sub(n.masterSince) > patience
}

// Slow reports whether the node's latest replies have each taken over half of downAfter. Any request between two
// PINGs makes such a node seem down, so its promotion would be given up.
func (n *Node) Slow(downAfter time.Duration) bool {
	const least = 50 * time.Millisecond // over twice the shortest interval of PINGs
	return slices.Min(n.gaps[:]) > max(downAfter/2, least)
}

// Verdict is a sentinel's opinion on whether the group's master is down, as reported to the other
// sentinels. It includes the master's run ID, so that it never counts against a later process at the
// same address.
type Verdict struct {
	RunID         string `json:"run_id"`
	Down          bool   `json:"down"`
	ConnRefused   bool   `json:"gone,omitempty"` // the master refuses connections; it counts as down once a replica has also lost its connection to it
	ProcessExited bool   `json:"dead,omitempty"` // a sentinel on the master's machine saw that its process has exited
}

// Judge returns this sentinel's opinion on whether the master process runID is down. If a different
// process answers at the master's address, the master counts as down.
func (n *Node) Judge(runID string, now time.Time, downAfter time.Duration) Verdict {
	gone := n.runID != "" && runID != "" && n.runID != runID
	return Verdict{RunID: runID, Down: gone || n.Down(now, downAfter), ConnRefused: n.ConnRefused(), ProcessExited: n.ProcessExited() && n.exitedRunID == runID}
}
