package engine

import (
	"bytes"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/netio/bufpool"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/multi"
	"holdfast/proxy/internal/route"
)

// A node must redirect a request whose keys it no longer has, or a write is lost. Some servers skip that
// check, and a server's name does not tell which: it is a setting in Valkey. So the proxy rewrites these
// requests for every server:
//
//  1. Valkey 9.1 does not check the slot of MSETEX. The proxy runs it in a transaction behind an EXISTS of
//     its keys, the slot guard. The node redirects that, which aborts the transaction. A restricted user may
//     lack the permissions for this, and gets no guard at a master that has shown that it checks. Elsewhere
//     an empty transaction goes first, because a node that denies MULTI would execute the request unguarded.
//  2. Valkey does not look for migrated keys in a transaction that has any command with the flag pubsub. It
//     also runs such a transaction while the cluster is down and, if it only reads, on a replica. So no such
//     command is sent in a transaction with keys. PUBLISH and SPUBLISH become scripts, which keeps them
//     atomic with the writes. The proxy executes the others after EXEC, and also these two if the user
//     cannot run scripts.

var (
	msetexCommand = command.Named("msetex")
	existsCommand = command.Named("exists")
)

func init() { handleInCluster(forwardGuarded, msetexCommand.Full) }

// awaitsProbe reports whether a request has to wait until a node has shown which rewrite it needs.
func (t *transaction) awaitsProbe(cmd *command.Command, args [][]byte) bool {
	c, set, eng := t.client, t.client.queues, t.client.loop.engine
	switch {
	case c.access.queryUnanswered:
		return false
	case route.SendsMessage(cmd) && !set.scripting.isFresh(eng) && !t.pool().master.isDown():
		if changes := eng.userChanges.Load(); c.pending == 0 {
			c.ask(t.pool().dryRunQueue(), true, func(reply []byte) {
				if reply != nil {
					set.scripting = probedRight{refusesUser(reply) || bytes.HasPrefix(reply, []byte("-ERR ")), max(1, eng.clock.now()), changes}
				}
			}, "EVAL", relayScript, "0")
		}
		return true
	case cmd == msetexCommand && !set.rights.all && slotOf(cmd, args) >= 0:
		return t.probeMsetex(t.masterOf(slotOf(cmd, args)), string(args[2]))
	}
	return false
}

// probeMsetex sends nq's master an invalid MSETEX for two slots, unless its reply is known. A server that checks the
// slots objects to them first. probeMsetex reports whether the client has to wait.
func (t *transaction) probeMsetex(nq *nodeQueue, key string) bool {
	c := t.client
	if nq.isDown() || nq.ready() && nq.conn.msetexProbed {
		return false
	}
	if c.pending == 0 {
		otherKey := strings.Replace(key, "{", "{0", 1) + "0" // similar, so that the user's key patterns are likely to allow it
		c.ask(nq, false, func(reply []byte) {
			if reply == nil || c.current != nq || !nq.ready() { // another master may have answered
				c.access.queryUnanswered = true
				return
			}
			lacksIt := bytes.HasPrefix(reply, []byte("-ERR unknown command ")) // a guard would only hide this error
			nq.conn.msetexProbed, nq.conn.checksMsetex = true, lacksIt || bytes.HasPrefix(reply, []byte("-CROSSSLOT "))
		}, "MSETEX", "2", key, "", otherKey, "", "?")
	}
	return true
}

// masterOf returns the client's shared node queue for the owner of a slot.
func (t *transaction) masterOf(slot int) *nodeQueue {
	return t.client.queues.to(t.client.loop.cluster.ownerOrAny(slot)).master
}

// slotGuardFor returns the EXISTS that has to precede a request in its transaction, or nil if it needs none.
func (t *transaction) slotGuardFor(cmd *command.Command, args [][]byte) []byte {
	if cmd != msetexCommand || t.client.router == nil || slotOf(cmd, args) < 0 {
		return nil
	}
	if nq := t.masterOf(slotOf(cmd, args)); !nq.set.rights.all && nq.ready() && nq.conn.checksMsetex {
		return nil
	}
	var keys [][]byte
	cmd.Keys(args, func(i int, _ command.KeyFlags) { keys = append(keys, args[i]) })
	return existsRequest(keys)
}

// forwardGuarded is the clusterHandler of MSETEX.
func forwardGuarded(c *client, cmd *command.Command, args [][]byte, frame []byte) bool {
	if c.tx.awaitsProbe(cmd, args) {
		return false
	}
	r, slot, guard := c.router, slotOf(cmd, args), c.tx.slotGuardFor(cmd, args)
	if guard == nil {
		return r.forward(cmd, args, frame)
	}
	mayTransact := c.queues.rights.all || c.queues.transactions.isFresh(c.loop.engine)
	if !r.admits(slot) || !mayTransact && !r.barrier() {
		return false
	}
	tx := transaction{}
	tx.addRequest(execPart{}, guard)
	tx.addRequest(execPart{}, frame)
	block := tx.block(c.loop.scratch)
	q := routedRequest{cmd: execCommand, frame: block, slot: slot, replies: int32(tx.frameCount) + 2, muted: c.muted(), onReply: unguardedReply}
	if !mayTransact {
		q = afterEmptyTransaction(r, q)
	}
	r.send(q)
	c.loop.scratch = emptied(block)
	bufpool.Put(tx.frames)
	return true
}

var errGuardDenied = appendError("NOPERM the proxy has to send MSETEX to this server in a transaction: " +
	"add +multi +exec +exists to the user's ACL rules")

// afterEmptyTransaction returns a request that sends the guarded one if the user may run transactions. The caller
// must have passed r.barrier.
func afterEmptyTransaction(r *router, guarded routedRequest) routedRequest {
	set, eng := r.client.queues, r.view.loop.engine
	changes, probe := eng.userChanges.Load(), guarded
	guarded.frame = bytes.Clone(guarded.frame)
	probe.frame, probe.replies, probe.read = emptyTransaction, 2, true
	probe.onReply = func(reply []byte) []byte {
		switch {
		case refusesUser(reply), bytes.HasPrefix(reply, []byte("-ERR EXEC without MULTI")):
			return errGuardDenied
		case reply[0] == '-':
			return unguardedReply(reply)
		}
		set.transactions = probedRight{askedAt: max(1, eng.clock.now()), userChanges: changes}
		r.send(guarded)
		return nil
	}
	return probe
}

// unguardedReply returns the reply to the guarded request, given the reply to its transaction.
func unguardedReply(reply []byte) []byte {
	if reason, aborted := bytes.CutPrefix(reply, []byte(multi.AbortedBecause)); aborted {
		return append([]byte("-"), reason...)
	}
	if results, ran := bytes.CutPrefix(reply, []byte("*2\r\n")); ran {
		_, reply = cutLine(results)
	}
	return reply
}

// addSlotGuard adds a guard to a client's own transaction. Its reply is left out of the reply to EXEC.
func (t *transaction) addSlotGuard(guard []byte) {
	hide := func([]byte) ([]byte, bool) { return nil, true }
	t.addRequest(execPart{place: t.frameCount, cmd: existsCommand, onReply: hide}, guard)
}

// runsAfterExec reports whether rule 2 leaves a queued command to the proxy. cmd may be nil.
func (t *transaction) runsAfterExec(cmd *command.Command) bool {
	if t.client.router == nil || cmd == nil || !cmd.Has(command.PubSub) {
		return false
	}
	right := t.client.queues.scripting
	return !route.SendsMessage(cmd) || right.denied || right.askedAt == 0 && t.checkedByMaster
}

// relayScript runs the command in its arguments.
const relayScript = "return redis.pcall(unpack(ARGV))"

// hideMessages turns the transaction's PUBLISH and SPUBLISH into scripts, if it has keys. Without keys,
// an SPUBLISH has to stay visible so that the node can redirect it.
func (t *transaction) hideMessages() {
	hidden, hasKeys := bufpool.Get(len(t.frames)), false
	eachRequest(new(resp.Requests), t.frames, func(args [][]byte, request []byte) {
		if cmd := command.Find(args); route.SendsMessage(cmd) {
			hidden = resp.AppendRequest(hidden, append([][]byte{[]byte("EVAL"), []byte(relayScript), []byte("0")}, args...))
		} else {
			hidden = append(hidden, request...)
			hasKeys = hasKeys || cmd == nil || slotOf(cmd, args) != noSlot // a learned command may have keys
		}
	})
	if hasKeys {
		t.frames, hidden = hidden, t.frames
	}
	bufpool.Put(hidden)
}
