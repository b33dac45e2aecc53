package engine

import (
	"bytes"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/link"
)

// The proxy buffers a transaction until EXEC, but Redis rejects a forbidden command as soon as it is
// queued. To match Redis, the proxy also sends each queued command to the master on a shared "dry-run"
// connection. That connection is inside a MULTI that has already failed, so the master validates the
// commands but never executes them. The proxy does this for users with ACL restrictions, and for all
// users while the master is busy or out of memory.

// openDryRun adds the handshake steps that send MULTI and then an invalid command. On this connection,
// the node then validates all further commands but can never execute them.
func (h *handshake) openDryRun() {
	h.add(func(_ *queueConn, v resp.Value) string { return errorText(v) }, "MULTI")
	h.add(func(*queueConn, resp.Value) string { return "" }, "GET") // the missing argument aborts the transaction
}

// doubtFor is how long, after an OOM error or a configuration change, the proxy has the master
// validate every command that a client queues after MULTI.
const doubtFor = 5 * time.Second

// mayRejectCommands reports whether the master may reject commands because of its own state, such as a busy
// script or a lack of memory. Commands queued after MULTI are then validated by the master.
func (sh *shard) mayRejectCommands() bool {
	eng := sh.loop.engine
	doubted := eng.doubted.Load()
	return sh.busyMaster() != nil || doubted != 0 && eng.clock.since(doubted) < doubtFor
}

// doubtMaster records that the master may now reject commands, for example after an OOM error. For the
// duration doubtFor, commands queued after MULTI are then validated by the master.
func (eng *Engine) doubtMaster() { eng.doubted.Store(eng.clock.now()) }

func isOutOfMemory(frame []byte) bool { return bytes.HasPrefix(frame, []byte("-OOM ")) }

// maxDryRunBytes is how many bytes of commands the proxy sends on a dry-run connection (one that only
// validates commands, inside a failed MULTI) before it reconnects. Reconnecting frees the commands
// that the node has buffered.
const maxDryRunBytes = 1 << 20

// checkQueueing asks the master whether it would accept a request inside MULTI, using the dry-run
// connection, on which nothing is executed. The callback answer receives the master's reply, or nil on
// failure, and returns the reply for the client.
func (c *client) checkQueueing(cmd *command.Command, frame []byte, answer func(frame []byte) []byte) bool {
	nq := c.tx.pool().dryRunQueue()
	if c.pendingOutside(nq) {
		return false
	}
	if ok, expired := c.fitsHold(nq); expired {
		return c.reply(answer(nq.unavailableReply()))
	} else if !ok {
		return false
	}
	if nq.dryRunBytes += len(frame); nq.dryRunBytes > maxDryRunBytes && nq.fifo.len() == 0 {
		nq.disconnect(link.Dropped, "the dry-run connection reached its size limit")
		nq.dryRunBytes = len(frame)
	}
	x := &extra{
		showsNoData:  true,
		prerequisite: cmd == multiCommand,
		onFail:       func() { answer(nil) },
		onReply:      func(frame []byte) ([]byte, bool) { return answer(frame), true },
	}
	c.enqueue(nq, entry{client: c, cmd: cmd, repliesLeft: 1, kind: kindRead, extra: x, noReply: c.muted()}, frame)
	return true
}

// beginCheckedMulti begins a transaction if the master lets the session's user do so.
func (c *client) beginCheckedMulti() bool {
	answered := false
	tried := c.checkQueueing(multiCommand, multiRequest, func(frame []byte) []byte {
		answered = true
		c.proceed()
		if !refusesNestedMulti(frame) && !isOutOfMemory(frame) { // a full Redis says OOM to anything within MULTI that the user may run
			c.leaving = c.leaving || frame != nil && !refusesUser(frame) // see prerequisite.go
			return frame
		}
		c.tx.inMulti, c.tx.checkedByMaster = true, true
		return ok
	})
	if tried && !answered {
		c.suspend()
	}
	return tried
}

// refusesNestedMulti reports whether a reply is the error of Redis or Valkey for MULTI inside MULTI.
func refusesNestedMulti(reply []byte) bool {
	return bytes.HasPrefix(reply, []byte("-ERR MULTI calls can not be nested")) ||
		bytes.HasSuffix(reply, []byte(" not allowed inside a transaction\r\n"))
}

var (
	multiCommand = command.Lookup([]byte("multi"))
	multiRequest = resp.AppendCommand(nil, "MULTI")

	emptyTransaction = resp.AppendCommand(resp.AppendCommand(nil, "multi"), "exec")
)
