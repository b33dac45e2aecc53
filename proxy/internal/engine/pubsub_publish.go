package engine

import (
	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/route"
)

// A demoted plain master refuses a write, but executes the PUBLISH that is pipelined behind it. Subscribers
// would then get the message before the proxy has resent the write. So while a plain master has not answered
// a client's write:
//
//  1. The client's PUBLISH or SPUBLISH waits, as does a transaction that publishes without writing.
//  2. In a long pipeline that would cost a round trip for each message. There the command is sent at once,
//     inside a script that a replica refuses (the guard), and is resent with the write.
//  3. Rule 1 still applies if the master or the user cannot run the guard, or if a client would notice it.
//  4. While there is no master, requests are held together, so that their hold-timeouts do not add up. The
//     request then waits in the queue instead, as a barrier: it is sent when all before it are answered. A
//     connection waits for no more than maxBarriers of them after one hold.
//
// A Holdfast node executes nothing after a refusal, and a cluster promises no order between slots.

const (
	// guardHeader declares that a script may write, so that a replica does not start it.
	guardHeader = "#!lua flags=allow-oom\n"
	guardScript = guardHeader + "local r=redis.pcall(unpack(ARGV)) " +
		"return (tonumber(r) or redis.acl_check_cmd(unpack(ARGV))) and r or {err='NOPERM no access to the channel'}"
	// longPipeline is how many times the size of a PUBLISH the client's waiting input must be for rule 2.
	longPipeline = 8
)

var guardProbe = resp.AppendCommand(nil, "EVAL", guardHeader+"return redis.acl_check_cmd and 1", "0")

// mayRefuseWriteOf reports whether the next request of c has to wait by rule 1. nq may be nil.
func (nq *nodeQueue) mayRefuseWriteOf(c *client) bool {
	return nq != nil && !nq.isDown() && nq.hasRefusableWrite(c, c.pending)
}

// needsBarrier reports whether rule 4 applies to e, which is about to be held in nq.
func (nq *nodeQueue) needsBarrier(e *entry) bool {
	overtakes := route.SendsMessage(e.cmd) || e.extra != nil && e.extra.exec.Publishes && !e.extra.exec.Stores || e.cmd == xreadCommand && e.kind == kindBlocking
	return overtakes && e.client != nil && nq.hasRefusableWrite(e.client, e.client.pending-1)
}

// hasRefusableWrite reports whether a plain master may yet refuse one of the requests of c in nq. Their number ends the
// search before the older requests of other clients.
func (nq *nodeQueue) hasRefusableWrite(c *client, requests int) bool {
	mayBePlain := nq.shard.hasPlainMaster() || nq.shard.topology == nil
	if requests <= 0 || nq.loop.cluster != nil || !mayBePlain {
		return false
	}
	if qc := nq.conn; qc != nil && qc.resend.has(c) { // the next master may refuse it too
		return true
	}
	for e := range nq.fifo.newestFirst {
		if e.client != c {
			continue
		}
		if e.mayHaveChanged() {
			return !route.SendsMessage(e.cmd) || e.extra != nil // a message without a guard has waited for such writes, up to maxBarriers
		}
		if requests--; requests == 0 {
			break
		}
	}
	return false
}

// sendGuarded queues a PUBLISH or SPUBLISH of the given size by rule 2. It returns false if the request has to wait.
func (c *client) sendGuarded(pool *queuePool, cmd *command.Command, args [][]byte, size int) bool {
	nq, right := c.current, &pool.set.scripting
	noticed := c.loop.engine.masterOnly.monitors.Load() > 0 || c.loop.engine.masterOnly.groupMonitor.active(c.loop.engine.clock) ||
		nq.hasSubscribers() || nq.changesSubscriptions()
	if noticed || !nq.ready() || c.conn.UnreadBytes() < longPipeline*size || !cmd.ArityOK(len(args)) || !pool.mayRunGuard() {
		return false
	}
	x := &extra{onReply: observe(func(reply []byte) {
		if reply[0] == '-' { // the user may have lost EVAL
			right.askedAt = 0
		}
	})}
	c.loop.stats.countRequest(nq, route.Write)
	e := entry{client: c, cmd: cmd, repliesLeft: 1, kind: kindWrite, keys: pool.keysOf(cmd, args), extra: x, noReply: c.muted()}
	c.enqueue(nq, e, resp.AppendRequest(nil, append([][]byte{[]byte("EVAL"), []byte(guardScript), []byte("0")}, args...)))
	return true
}

// mayRunGuard reports whether the master is known to run the guard for the pool's user. If the answer is
// outdated, it asks again.
func (pool *queuePool) mayRunGuard() bool {
	eng, right := pool.loop.engine, &pool.set.scripting
	if !right.isFresh(eng) {
		*right = eng.denial()
		pool.master.pushOwn(guardProbe, 1, func(reply []byte) { right.denied = reply[0] != ':' }, func() { right.askedAt = 0 })
	}
	return !right.denied
}
