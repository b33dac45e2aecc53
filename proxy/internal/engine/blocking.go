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
func withRemainingTimeout(e *entry, frame []byte, now uint64) []byte {
	var r resp.Requests
	args, n, err := r.Next(frame)
	head := frame[:0]
	if e.extra.replies > 1 && n < len(frame) { // skip the mark that the proxy sends ahead of a client's WAIT (see replicaWait)
		head = frame[:n]
		args, _, err = r.Next(frame[n:])
	}
	if len(args) == 0 || err != nil || e.cmd == nil {
		return frame
	}
	i, total, unit := timeoutOf(e.cmd.Name, args)
	if _, whole := integer(args[i]); !(total > 0 && total < maxTimeout) || unit == 1 && !whole { // no timeout, or one that the node rejects
		return frame
	}
	left := max(1, int64(total)-int64(now-e.extra.issuedAt))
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
func hasTimedOut(e *entry, args [][]byte, now uint64) bool {
	_, total, _ := timeoutOf(e.cmd.Name, args)
	return total > 0 && total <= float64(now-e.extra.issuedAt)+1
}

// timeoutOf returns the index of a blocking request's timeout, and its value and unit in milliseconds. All are 0 if the
// argument is missing or no number.
func timeoutOf(name string, args [][]byte) (index int, total, unit float64) {
	index, unit = timeoutPlaces[name].index, timeoutPlaces[name].unit
	if name == "xread" || name == "xreadgroup" {
		index, _ = streamOptions(args)
		unit = 1
	} else if index < 0 {
		index += len(args)
	}
	if index > 0 && index < len(args) {
		if n, err := strconv.ParseFloat(string(args[index]), 64); err == nil {
			return index, n * unit, unit
		}
	}
	return 0, 0, 0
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
