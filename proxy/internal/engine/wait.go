package engine

import (
	"bytes"
	"crypto/rand"
	"math"
	"slices"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/cluster"
)

func init() { handleInCluster(waitInCluster, "wait", "waitaof") }

// writtenShards records which masters have answered a client's writes.
type writtenShards struct {
	terms   []uint32 // by shard index, 1 + shard.term at the oldest write; 0 without a write
	lost    bool     // a write was answered by a master that had already been replaced
	settled bool     // a WAIT has confirmed the writes or reported their loss, so the next write starts afresh
}

// note records a write that the node of uc has answered.
func (w *writtenShards) note(uc *upstreamConn) {
	if w.settled {
		clear(w.terms)
		w.lost, w.settled = false, false
	}
	w.lost = w.lost || uc.node != uc.shard.master
	w.add(uc.shard)
}

func (w *writtenShards) add(sh *shard) {
	for len(w.terms) <= sh.index {
		w.terms = append(w.terms, 0)
	}
	if w.terms[sh.index] == 0 {
		w.terms[sh.index] = sh.term + 1
	}
}

// shards returns the shards that got writes, and whether one of their masters may have lost them.
func (w *writtenShards) shards(l *loop) (written []*shard, lost bool) {
	for i, term := range w.terms {
		if term != 0 {
			written, lost = append(written, l.shards[i]), lost || term != l.shards[i].term+1
		}
	}
	return written, lost || w.lost
}

// clusterWait is a WAIT or WAITAOF in progress in a cluster. The request stays in the client's input, and
// each time it is dispatched, it goes to one more shard. The rules:
//
//  1. It asks the shards that the client has written to, and answers the least of their counts.
//  2. It answers 0 if one of those masters has been replaced or may have restarted since the write.
//  3. It runs on dedicated connections, so that other clients do not wait. Redis waits only for the writes
//     of the same connection, so clusterMark goes first, which is replicated after the client's writes.
type clusterWait struct {
	client    *client
	began     uint32   // on the proxy's clock
	shards    []*shard // those that have not answered yet
	least     []int64  // the least counts so far: one for WAIT, two for WAITAOF
	failure   []byte   // the error for the client; nil if there is none
	asOwnUser bool     // the client's user may not send the mark
	full      bool     // the next shard has refused clusterMark because it is over maxmemory
}

// clusterMark is a request that needs no key and changes nothing, but is replicated: it restores an empty
// list of functions. PUBLISH would not do, because a cluster sends messages over its bus.
var clusterMark = resp.AppendCommand(nil, "FUNCTION", "RESTORE", emptyFunctionDump, "APPEND")

// emptyFunctionDump consists of RDB version 10 and its checksum.
const emptyFunctionDump = "\x0a\x00\x5d\x9b\x5c\x40\x0f\x7f\xa2\xda"

// markScript replaces clusterMark at a master that is over maxmemory. It is the second choice, because it
// causes keyspace events.
const markScript = "#!lua flags=allow-oom\nredis.call('SET', KEYS[1], '') return redis.call('DEL', KEYS[1])"

// mark returns the request that marks the client's writes at the next shard. For markScript, it searches
// for an unused key in a slot that the shard owns and that is not moving.
func (w *clusterWait) mark() []byte {
	if !w.full {
		return clusterMark
	}
	v := w.client.router.view
	for i := range 8 * cluster.Slots {
		tag := itoa(i)
		if slot := cluster.Slot([]byte(tag)); v.owner(slot) == w.shards[0] && !v.isMoving(slot) {
			return resp.AppendCommand(nil, "EVAL", markScript, "1", "__holdfast__:wait:{"+tag+"}"+rand.Text())
		}
	}
	return clusterMark
}

// leastWait is the shortest timeout, in milliseconds, that remains for a shard after others have used up
// the client's. Its replicas need some time to acknowledge clusterMark.
const leastWait = 100

func waitInCluster(c *client, cmd *command.Command, args [][]byte, _ []byte) bool {
	r := c.router
	if c.pending > 0 {
		return false
	}
	if c.halfClosed {
		c.closeWhenAnswered()
		return true
	}
	written, lost := r.written.shards(c.loop)
	if r.wait == nil {
		if len(written) == 0 {
			written = append(written, r.view.reachableShard())
		}
		r.wait = &clusterWait{client: c, began: c.loop.engine.clock.now(), shards: written, least: slices.Repeat([]int64{math.MaxInt64}, len(args)-2)}
	}
	w := r.wait
	switch {
	case lost:
		clear(w.least)
		w.failure = nil
	case w.failure == nil && len(w.shards) > 0 && w.askNext(cmd, args):
		return false
	}
	r.wait, r.written.settled = nil, lost || w.failure == nil && w.confirms(args)
	return c.reply(w.reply())
}

// askNext sends the request to the next shard. If that is not possible, it sets w.failure and returns false.
func (w *clusterWait) askNext(cmd *command.Command, args [][]byte) bool {
	c := w.client
	pool := c.upstreams.to(w.shards[0])
	if w.asOwnUser {
		pool = pool.shard.ownPool()
	}
	var u *upstream
	if u, w.failure = pool.takeDedicated(c); u == nil {
		return false
	}
	var marked []byte
	u.push(entry{repliesLeft: 1, kind: kindOwn, extra: &extra{onReply: func(reply []byte) ([]byte, bool) {
		marked = bytes.Clone(reply)
		return nil, false
	}}}, w.mark())
	x := &extra{
		issuedAt: c.loop.engine.clock.now(),
		onFail:   func() { w.failure = u.unavailableReply() },
		onReply: func(reply []byte) ([]byte, bool) {
			w.take(marked, reply)
			return nil, false
		},
	}
	c.enqueue(u, entry{client: c, cmd: cmd, repliesLeft: 1, kind: kindBlocking, extra: x, noReply: true}, w.request(args))
	return true
}

// request returns the client's request with its remaining timeout. It asks for no more replicas than an
// earlier shard has reported, because more could not change the answer.
func (w *clusterWait) request(args [][]byte) []byte {
	args = slices.Clone(args)
	for i, least := range w.least {
		if wanted, _ := integer(args[i+1]); least < wanted {
			args[i+1] = []byte(itoa(int(least)))
		}
	}
	if timeout, ok := integer(args[len(args)-1]); ok && timeout > leastWait {
		left := timeout - w.client.loop.engine.clock.since(w.began).Milliseconds()
		args[len(args)-1] = []byte(itoa(int(max(left, leastWait))))
	}
	return resp.AppendRequest(nil, args)
}

// take handles a shard's replies to clusterMark and to the client's request.
func (w *clusterWait) take(marked, reply []byte) {
	switch {
	case reply[0] == '-':
		w.failure = bytes.Clone(reply)
	case marked == nil: // the connection broke before the mark was answered, so the shard is asked again
	case bytes.HasPrefix(marked, []byte("-NOPERM ")) && !w.asOwnUser:
		w.asOwnUser = true
	case bytes.HasPrefix(marked, []byte("-OOM ")) && !w.full:
		w.full = true
	case marked[0] == '-':
		w.failure = append([]byte("-ERR cannot wait for replicas, because the master refuses the FUNCTION RESTORE or EVAL that marks the client's writes: "), marked[1:]...)
	default:
		v, _ := resp.Parse(reply)
		for i := range w.least {
			count := v.Int
			if i < len(v.Elems) {
				count = v.Elems[i].Int
			}
			w.least[i] = min(w.least[i], count)
		}
		w.shards, w.full = w.shards[1:], false
	}
}

// confirms reports whether the request has asked for a copy of the writes, and has got all that it asked for.
func (w *clusterWait) confirms(args [][]byte) (asked bool) {
	for i, least := range w.least {
		wanted, _ := integer(args[i+1])
		if least < wanted {
			return false
		}
		asked = asked || wanted > 0
	}
	return asked
}

func (w *clusterWait) reply() (b []byte) {
	if w.failure != nil {
		return w.failure
	}
	if len(w.least) > 1 {
		b = resp.AppendArray(b, len(w.least))
	}
	for _, n := range w.least {
		b = resp.AppendInt(b, n)
	}
	return b
}

// cancelIfLost ends the pending request if the answer will be 0 anyway. w may be nil.
func (w *clusterWait) cancelIfLost() {
	if w == nil {
		return
	}
	if _, lost := w.client.router.written.shards(w.client.loop); lost {
		w.cancel()
	}
}

// cancel drops the request that is pending at a shard, so that the client's request is dispatched again.
// w may be nil.
func (w *clusterWait) cancel() {
	if w != nil && w.client.pending > 0 && w.client.current.dedicated {
		w.client.current.discard()
		w.client.countAnswered(1)
	}
}
