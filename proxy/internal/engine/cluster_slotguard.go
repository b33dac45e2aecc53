package engine

import (
	"bytes"

	"holdfast/backend/command"
	"holdfast/backend/netio/bufpool"
)

// Valkey 9.1 does not check the slot of MSETEX, so a master that has given the slot away would accept the
// write, and it would be lost. The proxy therefore runs MSETEX in a transaction behind an EXISTS of its
// keys, the slot guard. The node redirects that, which aborts the transaction.

var (
	msetexCommand = command.Named("msetex")
	existsCommand = command.Named("exists")
)

func init() { handleInCluster(forwardGuarded, msetexCommand.Full) }

// slotGuardFor returns the EXISTS that has to precede a request in its transaction, or nil if it needs none.
func (t *transaction) slotGuardFor(cmd *command.Command, args [][]byte) []byte {
	if c := t.client; cmd != msetexCommand || c.router == nil || c.loop.server.name == "redis" || slotOf(cmd, args) < 0 {
		return nil
	}
	var keys [][]byte
	cmd.Keys(args, func(i int, _ command.KeyFlags) { keys = append(keys, args[i]) })
	return existsRequest(keys)
}

// forwardGuarded is the clusterHandler of MSETEX.
func forwardGuarded(c *client, cmd *command.Command, args [][]byte, frame []byte) bool {
	r, slot, guard := c.router, slotOf(cmd, args), c.tx.slotGuardFor(cmd, args)
	if guard == nil {
		return r.forward(cmd, args, frame)
	}
	if !r.admits(slot) {
		return false
	}
	tx := transaction{}
	tx.addRequest(execPart{}, guard)
	tx.addRequest(execPart{}, frame)
	block := tx.block(c.loop.scratch)
	r.send(routedRequest{cmd: execCommand, frame: block, slot: slot, replies: int32(tx.frameCount) + 2, muted: c.muted(), onReply: unguardedReply})
	c.loop.scratch = emptied(block)
	bufpool.Put(tx.frames)
	return true
}

// unguardedReply returns the reply to the guarded request, given the reply to its transaction.
func unguardedReply(reply []byte) []byte {
	if reason, aborted := bytes.CutPrefix(reply, []byte(abortedBecause)); aborted {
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
