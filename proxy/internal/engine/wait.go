package engine

import (
	"bytes"
	"math"
	"slices"
	"sync/atomic"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/route"
)

func init() {
	handleInCluster(func(c *client, cmd *command.Command, args [][]byte, _ []byte) bool { return c.wait.serve(cmd, args) }, "wait", "waitaof")
}

// replicaWait serves a client's WAIT and WAITAOF. The request stays in the client's input, and each time it
// is dispatched, it goes to one more shard. The rules:
//
//  1. It asks the shards that the client has written to, and answers the least of their counts.
//  2. It answers 0 if the term of one of them has changed since the write, until the client writes again.
//  3. It answers 0 if one of them is in a failover, which may promote a replica that was not counted.
//  4. It runs on dedicated connections, so that other clients do not wait. Redis waits only for the writes
//     of the same connection, so a waitMark goes first.
//
// A group of Holdfast sentinels needs none of this. There, WAIT is an ordinary blocking command.
type replicaWait struct {
	client *client
	writes writeLog
	round  *waitRound // the request in progress; usually nil
	waited uint64     // how long the next request has waited in the previous process, in ms
}

// waitRound is one WAIT or WAITAOF on its way through the shards.
type waitRound struct {
	client    *client
	began     uint64     // on the proxy's clock
	shards    []*shard   // those that have not answered yet
	least     []int64    // the least counts so far: one for WAIT, two for WAITAOF
	failure   []byte     // the error for the client; nil if there is none
	asOwnUser bool       // the proxy's user sends the requests, because the client's may not send the mark
	switched  bool       // a master has refused the user that was tried first
	search    markSearch // for the next shard

	unblocked atomic.Bool // CLIENT UNBLOCK, from any event loop, has ended one of the round's requests
}

// unconfirmedReplies holds the replies that confirm nothing, by command ID. It is nil for other commands.
var unconfirmedReplies = byID(map[string][]byte{"wait": []byte(":0\r\n"), "waitaof": []byte("*2\r\n:0\r\n:0\r\n")})

// handles reports whether cmd is a WAIT or WAITAOF that has to go through serve or guard. Writes from before
// Holdfast sentinels took over the shard are reported once.
func (r *replicaWait) handles(sh *shard, cmd *command.Command) bool {
	if cmd == nil || unconfirmedReplies[cmd.ID] == nil {
		return false
	}
	if sh.term == 0 && r.writes.settled {
		r.writes.clear()
	}
	return r.round != nil || sh.term != 0 || !sh.masterIsNative() || r.writes.lost || len(r.writes.terms) > 0
}

// serve begins or continues the request. It returns false until the client has its reply.
func (r *replicaWait) serve(cmd *command.Command, args [][]byte) bool {
	c := r.client
	if c.pending > 0 {
		return false
	}
	if c.halfClosed {
		c.closeWhenAnswered()
		return true
	}
	written, lost := r.writes.shards(c.loop)
	if r.round == nil {
		if refusal, known := c.access.mayWait(cmd); !known || refusal != nil {
			return known && c.reply(refusal)
		}
		r.round = &waitRound{
			client: c, began: c.loop.engine.clock.now() - r.waited, shards: written,
			least: slices.Repeat([]int64{math.MaxInt64}, len(args)-2), asOwnUser: !c.queues.rights.all,
			search: newMarkSearch(c.loop),
		}
		if len(written) == 0 {
			r.round.shards = []*shard{c.queues.anyMaster().shard}
		}
	}
	w := r.round
	if !lost && w.failure == nil && len(w.shards) > 0 && w.askNext(cmd, args) {
		return false
	}
	if lost = lost || w.failure == nil && anyInFailover(written); lost {
		clear(w.least)
		w.failure = nil
	}
	r.round, r.waited, r.writes.settled = nil, 0, lost || w.failure == nil && w.confirms(args)
	if c.dedicated != nil {
		c.dedicated.endCaching(cmd)
	}
	return c.reply(w.reply())
}

func anyInFailover(shards []*shard) bool {
	return slices.ContainsFunc(shards, func(sh *shard) bool { return !sh.serves })
}

// guard returns the hook that applies rules 2 and 3 to cmd in a transaction, where it does not block. It
// returns nil if cmd needs none. No mark can help there, since no replica would have acknowledged it yet. So
// a plain master's count holds only if all writes were made on the connection of EXEC, which is the latest.
func (r *replicaWait) guard(cmd *command.Command) func([]byte) ([]byte, bool) {
	if !r.handles(r.client.loop.anyShard(), cmd) {
		return nil
	}
	return func(reply []byte) ([]byte, bool) {
		written, lost := r.writes.shards(r.client.loop)
		lost = reply[0] != '-' && (lost || anyInFailover(written))
		r.writes.settled = r.writes.settled || lost
		uncovered := reply[0] != '-' && r.writes.scattered && r.client.loop.anyShard().hasPlainMaster()
		return unconfirmedReplies[cmd.ID], lost || uncovered
	}
}

// cancel drops the request that is pending at a shard, so that the client's request is dispatched again.
func (r *replicaWait) cancel() {
	if c := r.client; r.round != nil && c.pending > 0 && c.current.dedicated {
		c.current.discard()
		c.countAnswered(1)
	}
}

// endLostWaits ends the pending requests whose answer will be 0 anyway.
func (l *loop) endLostWaits() {
	for pool := range l.pools {
		for _, nq := range slices.Clone(pool.dedicated) {
			if c := nq.owner; c != nil && c.wait.round != nil && c.moving == staying {
				if _, lost := c.wait.writes.shards(l); lost {
					c.wait.cancel()
				}
			}
		}
	}
}

// leastWait is the shortest timeout, in milliseconds, that remains for a shard after others have used up
// the client's. Its replicas need some time to acknowledge the mark.
const leastWait = 100

// askNext sends the request to the next shard. If that is not possible, it sets w.failure and returns false.
// The mark and the request are one entry, so that both are sent again after a lost connection.
func (w *waitRound) askNext(cmd *command.Command, args [][]byte) bool {
	c := w.client
	pool := c.queues.to(w.shards[0])
	if w.asOwnUser && !pool.shard.masterIsNative() {
		pool = pool.shard.ownPool()
	}
	var nq *nodeQueue
	if nq, w.failure = pool.takeDedicated(c); nq == nil {
		return false
	}
	var marked []byte
	wanted, _ := integer(args[1])
	timeout, _ := integer(args[2])
	x := &extra{
		issuedAt:    c.loop.engine.clock.now(),
		onFail:      func() { w.failure = nq.unavailableReply() },
		onMarkReply: func(reply []byte) { marked = append(marked[:0], reply...) },
		onReply:     observe(func(reply []byte) { w.take(marked, reply, wanted, timeout) }),
	}
	e, mark := entry{client: c, cmd: cmd, repliesLeft: 1, kind: kindBlocking, extra: x, noReply: true}, w.search.mark.request(w.shards[0])
	if mark != nil {
		e.repliesLeft, x.replies, x.lastOnly = 2, 2, true
	}
	if mark != nil && cmd.Name == "wait" && w.search.mark != byOffsets && !w.search.paused {
		w.watchMark(nq, x)
	}
	c.loop.stats.countRequest(nq, route.MasterRead)
	c.enqueue(nq, e, slices.Concat(mark, w.request(args)))
	return true
}

// watchMark changes to byOffsets if the master holds the mark of the entry with x, which is being queued in nq.
func (w *waitRound) watchMark(nq *nodeQueue, x *extra) {
	nq.loop.io.After(markPatience, func() {
		switch {
		case nq.fifo.len() == 0 || nq.fifo.peek().extra != x || nq.fifo.peek().repliesLeft < 2:
		case !nq.ready():
			w.watchMark(nq, x)
		default:
			w.search.mark, w.search.paused = byOffsets, true
			w.client.wait.cancel()
		}
	})
}

// request returns the client's request with its remaining timeout. It asks for no more replicas than an
// earlier shard has reported, because more could not change the answer. For byOffsets, the request only
// makes the master ask its replicas for their offsets, and lets some time pass.
func (w *waitRound) request(args [][]byte) []byte {
	args = slices.Clone(args)
	for i, least := range w.least {
		if wanted, _ := integer(args[i+1]); least < wanted {
			args[i+1] = []byte(itoa(int(least)))
		}
	}
	timeout, ok := integer(args[len(args)-1])
	if _, valid := integer(args[1]); valid && ok && timeout >= 0 && w.search.mark == byOffsets && !w.shards[0].masterIsNative() {
		return resp.AppendCommand(nil, "WAIT", itoa(math.MaxInt32), offsetsEvery)
	}
	if ok && timeout > leastWait {
		left := timeout - w.client.loop.engine.clock.since(w.began).Milliseconds()
		args[len(args)-1] = []byte(itoa(int(max(left, leastWait))))
	}
	return resp.AppendRequest(nil, args)
}

// take handles a shard's replies to the mark, if one was sent, and to the client's request. wanted and
// timeout are the arguments of a WAIT.
func (w *waitRound) take(marked, reply []byte, wanted, timeout int64) {
	l := w.client.loop
	if refusesUser(reply) && len(marked) > 0 && marked[0] != '-' { // the user may send the mark, but not the request
		marked = reply
	}
	switch {
	case !w.switched && (refusesUser(marked) || refusesUser(reply)):
		w.asOwnUser, w.switched = !w.asOwnUser, true
	case reply[0] == '-' && (len(marked) == 0 || !refusesUser(reply)):
		w.failure = bytes.Clone(reply)
	case bytes.HasPrefix(marked, []byte("-")):
		if w.switched = false; !w.search.next(l, marked, len(w.least) == 1) {
			w.failure = append([]byte("-ERR cannot wait for replicas, because the master refuses the command that marks the client's writes: "), w.search.refusal[1:]...)
		}
	case w.search.mark == byOffsets && len(marked) > 0:
		// The first reply comes before the replicas have been asked, so it does not end the request by timeout.
		timedOut := w.search.offset != 0 && timeout > 0 && l.engine.clock.since(w.began).Milliseconds() >= timeout
		if count := w.search.countReplicas(marked); timedOut || w.unblocked.Load() || count >= min(wanted, w.least[0]) {
			w.finishShard(resp.Value{Int: count})
		}
	default:
		v, _ := resp.Parse(reply)
		w.finishShard(v)
	}
}

// finishShard takes the counts of the next shard.
func (w *waitRound) finishShard(counts resp.Value) {
	for i := range w.least {
		count := counts.Int
		if i < len(counts.Elems) {
			count = counts.Elems[i].Int
		}
		w.least[i] = min(w.least[i], count)
	}
	w.shards, w.search = w.shards[1:], newMarkSearch(w.client.loop)
}

// confirms reports whether the request has asked for a copy of the writes, and has got all that it asked for.
func (w *waitRound) confirms(args [][]byte) (asked bool) {
	for i, least := range w.least {
		wanted, _ := integer(args[i+1])
		if least < wanted {
			return false
		}
		asked = asked || wanted > 0
	}
	return asked
}

func (w *waitRound) reply() (b []byte) {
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
