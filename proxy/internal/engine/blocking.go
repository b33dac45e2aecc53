package engine

import (
	"strconv"
	"time"

	"holdfast/backend/resp"
)

// timeoutPlaces gives each blocking command's timeout argument: its index (from the end if negative) and
// its unit in milliseconds.
var timeoutPlaces = map[string]struct {
	index int
	unit  float64
}{
	"blpop": {-1, 1000}, "brpop": {-1, 1000}, "brpoplpush": {-1, 1000}, "blmove": {-1, 1000},
	"blmpop": {1, 1000}, "bzpopmin": {-1, 1000}, "bzpopmax": {-1, 1000}, "bzmpop": {1, 1000},
	"wait": {-1, 1}, "waitaof": {-1, 1},
}

// maxTimeout is about 30 years, in milliseconds. When a blocking command is resent, the time that it
// has already waited is subtracted only from timeouts below this limit.
const maxTimeout = 1e12

// withRemainingTimeout returns a copy of a blocking request whose timeout is reduced by the time already
// spent.
func withRemainingTimeout(e *entry, frame []byte, now uint32) []byte {
	var r resp.Requests
	args, n, err := r.Next(frame)
	head := frame[:0]
	if e.extra.replies > 1 && n < len(frame) { // skip the mark that the proxy sends ahead of a client's WAIT (see replicaWait)
		head = frame[:n]
		args, n, err = r.Next(frame[n:])
	}
	if n == 0 || err != nil || e.cmd == nil {
		return frame
	}
	i, unit := timeoutIndex(e.cmd.Name, args)
	if i <= 0 || i >= len(args) {
		return frame
	}
	total, err := strconv.ParseFloat(string(args[i]), 64)
	_, whole := integer(args[i])
	if err != nil || !(total > 0 && total*unit < maxTimeout) || unit == 1 && !whole { // no timeout, or one that the node rejects
		return frame
	}
	left := max(1, int64(total*unit)-int64(now-e.extra.issuedAt))
	text := strconv.FormatInt(left, 10)
	if unit != 1 {
		text = strconv.FormatFloat(float64(left)/unit, 'f', 3, 64)
	}
	changed := append([][]byte(nil), args...)
	changed[i] = []byte(text)
	e.extra.issuedAt = now
	return resp.AppendRequest(append([]byte(nil), head...), changed)
}

// hasTimedOut reports whether a blocking request has used up its timeout, apart from the millisecond that
// withRemainingTimeout always leaves.
func hasTimedOut(e *entry, args [][]byte, now uint32) bool {
	i, unit := timeoutIndex(e.cmd.Name, args)
	if i <= 0 || i >= len(args) {
		return false
	}
	total, err := strconv.ParseFloat(string(args[i]), 64)
	return err == nil && total > 0 && total*unit <= float64(now-e.extra.issuedAt)+1
}

func timeoutIndex(name string, args [][]byte) (index int, unit float64) {
	if name == "xread" || name == "xreadgroup" {
		index, _ = streamOptions(args)
		return index, 1
	}
	at := timeoutPlaces[name]
	if at.index < 0 {
		at.index += len(args)
	}
	return at.index, at.unit
}

// streamOptions returns the argument indexes of the BLOCK timeout and of the first key of an XREAD or
// XREADGROUP. An index is 0 if the argument is missing. A group, consumer or key with a name such as
// "block" is not mistaken for an option.
func streamOptions(args [][]byte) (timeout, firstKey int) {
	for i := 1; i+1 < len(args); i++ {
		switch {
		case is(args[i], "streams"):
			return timeout, i + 1
		case is(args[i], "block"):
			i++
			timeout = i
		case is(args[i], "group"):
			i += 2
		}
	}
	return timeout, 0
}

// errStreamEndLost is the reply to an XREAD from $ whose connection was lost. Resending the command
// would skip the entries that were added in the meantime.
var errStreamEndLost = appendError("UNBLOCKED force unblock from blocking operation, the connection to the master was lost " +
	"and the proxy does not know the ID that $ stood for: read from an ID, or allow this user XREVRANGE")

// reissue prepares the blocking command e, which was sent on the lost connection qc, to be sent again, and returns the
// request with its remaining timeout. An XREAD from $ could skip entries if it were resent, so reissue turns it into an
// error reply and returns nil.
func (qc *queueConn) reissue(l *loop, e *entry, frame []byte) []byte {
	if len(streamEndsIn(e.cmd, argumentsOf(frame))) > 0 {
		*e = newLocalReply(e, errStreamEndLost)
		return nil
	}
	now := l.engine.clock.now()
	if l.engine.clock.since(qc.openedAt) >= blockedAfter { // time spent blocked on a master does not count toward hold-timeout, the limit on waiting for a master
		e.heldSince = now
	}
	return withRemainingTimeout(e, frame, now)
}

// negligibleHold is how long a blocking command may wait in the proxy before the waiting time is
// subtracted from its timeout argument.
const negligibleHold = 50 * time.Millisecond

// updateHeld rewrites the requests that have waited for a connection, before they are sent. It
// subtracts the waiting time from the timeouts of blocking commands, and rebuilds the queries that
// resolve XREAD's $ to suit the new node.
func (nq *nodeQueue) updateHeld() {
	nq.fifo.rewriteUnsent(func(e *entry, frame []byte) []byte {
		switch eng := nq.loop.engine; {
		case e.lookup() != nil:
			return e.extra.streamEnd.question(nq.conn)
		case e.kind == kindBlocking && eng.clock.since(e.extra.issuedAt) > negligibleHold:
			return withRemainingTimeout(e, frame, eng.clock.now())
		}
		return nil
	})
}
