// Package multi holds the state of a transaction that involves a node: its WATCH, and its commands once EXEC has sent
// them. It does no I/O.
package multi

import (
	"bytes"

	"holdfast/backend/resp"
)

// The replies of a transaction.
const (
	Queued         = "+QUEUED\r\n"
	AbortedBecause = "-EXECABORT Transaction discarded because of: " // the error that aborted it follows
	Aborted        = "-EXECABORT Transaction discarded because of previous errors.\r\n"
)

// Exec is a transaction in flight: MULTI, the commands and EXEC, sent as one request. The exported fields do not change.
type Exec struct {
	Watched      bool // it follows a WATCH, so it may run only on a connection that has that WATCH
	Reconfigures bool // it changes connection state, as SELECT does; if it ran on a lost connection, the proxy reconnects to apply that
	Publishes    bool // a command is PUBLISH or SPUBLISH
	Stores       bool // a command is a write that a replica refuses
	Administers  bool // a command changes users or settings
	OnlyWaits    bool // the commands are reads, WAIT and WAITAOF

	Guard *Guard // of its WATCH; may be nil

	progress progress
	reason   []byte // the first error reply to a command, without '-'; nil if none
}

// progress is what the replies have shown so far.
type progress uint8

const (
	queueing     progress = iota // the node queues the commands
	multiRefused                 // it has rejected MULTI
	ranAlone                     // and has then executed a command outside the transaction
)

// Reply is called with each of the node's replies, the number of replies still to come, and their total number. It
// returns the reply to use instead. The proxy has already answered each command with QUEUED, so if the node rejects
// one, the first such error is added to the EXEC reply. If the ACL denied MULTI and the commands ran one by one, the
// EXEC reply says so. If stuck is true, the node still has the transaction or its WATCH, because the ACL denied EXEC or MULTI.
func (x *Exec) Reply(frame []byte, left, total int32) (reply []byte, stuck bool) {
	switch failed := frame[0] == '-'; {
	case left == total-1: // the reply to MULTI, which also begins a resent transaction
		if x.progress, x.reason = queueing, nil; failed {
			x.progress = multiRefused
		}
	case left > 0 && failed && x.reason == nil:
		x.reason = bytes.Clone(frame[1:])
	case left > 0 && !failed && x.progress == multiRefused && string(frame) != Queued:
		x.progress = ranAlone
	case left > 0:
	case x.progress == ranAlone:
		return resp.AppendError(nil, "UNKNOWN outcome of EXEC: the user has lost the right to run MULTI, so the commands after it were executed one by one"), x.Watched
	case x.reason != nil && string(frame) == Aborted:
		return append([]byte(AbortedBecause), x.reason...), false
	case x.progress == multiRefused:
		return frame, x.Watched && bytes.HasPrefix(frame, []byte("-ERR "))
	default:
		return frame, bytes.HasPrefix(frame, []byte("-NOPERM "))
	}
	return frame, false
}
