package engine

import (
	"bytes"

	"holdfast/backend/command"
	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/route"
)

// In a cluster, MULTI and WATCH follow these rules:
//
//  1. The first key, watched keys included, fixes the slot. A command for another slot is refused.
//  2. Without WATCH, the block from MULTI to EXEC is routed like one request. A redirect aborts all of it,
//     so it can be sent again.
//  3. After WATCH, the block can run only on the connection that watches. If that node refuses it, EXEC
//     answers nil, and the application repeats the transaction as it does after any conflict.
//  4. A node does not notice when a watched key is created on another shard. So the block names every
//     watched key, if need be in an EXISTS, and is refused unless the node still serves them all.

// slotPin is the part of a transaction's state that only a cluster needs.
type slotPin struct {
	slot         int
	watched      keySet
	watchedBytes int  // total size of the keys in watched
	pinned       bool // slot is set
	asking       bool // the WATCH has followed an ASK to the shard that imports the slot
	unguarded    bool // the user may not run EXISTS, or too many keys are watched to keep them
	renewed      bool // renewWatch has run
	hasMessages  bool // PUBLISH or SPUBLISH is queued
	publishes    bool // PUBLISH is queued, or a script that may run it
}

// maxWatchedBytes limits the size of the watched keys that the proxy keeps for one client.
const maxWatchedBytes = 64 << 10

// accepts reports whether a result of slotOf fits the transaction.
func (p *slotPin) accepts(slot int) bool {
	return slot == noSlot || slot != crossSlot && (!p.pinned || slot == p.slot)
}

// slotOrNone returns the transaction's slot, or noSlot.
func (p *slotPin) slotOrNone() int {
	if !p.pinned {
		return noSlot
	}
	return p.slot
}

func (p *slotPin) addWatched(keys [][]byte) {
	if p.watched == nil {
		p.watched = keySet{}
	}
	for _, key := range keys {
		switch _, has := p.watched[string(key)]; {
		case has:
		case p.watchedBytes+len(key) > maxWatchedBytes:
			p.unguarded = true
		default:
			p.watched[string(key)] = struct{}{}
			p.watchedBytes += len(key)
		}
	}
}

var errCrossSlotTransaction = appendError("CROSSSLOT Keys in request don't hash to the same slot: give all keys of a transaction, " +
	"including the watched ones, the same hash tag, as in {user1}:a and {user1}:b")

// admit returns the error for a command that cannot join the transaction, or nil.
func (t *transaction) admit(cmd *command.Command, args [][]byte) []byte {
	if cmd == nil {
		return nil
	}
	if refusal := cluster.RefusalInMulti(cmd, args); refusal != "" {
		return appendError(refusal)
	}
	switch slot := slotOf(cmd, args); {
	case route.ClassOf(cmd) == route.Subscribe: // the proxy executes it after EXEC
	case cmd == selectCommand && string(args[1]) != itoa(t.client.queues.key.DB):
		return appendError(cluster.NotInMulti(cmd))
	case !t.pin.accepts(slot):
		return errCrossSlotTransaction
	case slot != noSlot:
		t.pin.slot, t.pin.pinned = slot, true
	}
	t.pin.hasMessages = t.pin.hasMessages || route.SendsMessage(cmd)
	v := t.client.loop.cluster
	t.pin.publishes = t.pin.publishes || v.order.publishers.include(v, cmd, args)
	return nil
}

// objectsToSlot reports whether a node has refused to queue a command only because of where its keys are.
// A node checks that after the permissions, so the command has passed its dry run.
func objectsToSlot(reply []byte) bool {
	_, redirected := cluster.ParseRedirect(reply)
	return redirected || bytes.HasPrefix(reply, []byte("-CROSSSLOT "))
}

// pool returns the node queues for the shard that would run the transaction.
func (t *transaction) pool() *queuePool {
	switch c, v := t.client, t.client.loop.cluster; {
	case v == nil:
		return c.pinnedPool()
	case t.pin.pinned:
		return c.queues.to(v.ownerOrAny(t.pin.slot))
	default:
		return c.queues.to(v.reachableShard())
	}
}

// execInCluster sends the transaction. It returns false if the request has to wait.
func (t *transaction) execInCluster() bool {
	switch r := t.client.router; {
	case t.watching():
		return t.execWatched()
	case (!t.pin.pinned || t.pin.publishes || t.pin.hasMessages) && !r.barrier(): // a message must not overtake an earlier request
		return false
	case t.pin.pinned && !r.admits(t.pin.slot):
		return false
	}
	t.send(nil)
	return true
}

// rewrite returns the reply as x.onReply leaves it.
func (x *extra) rewrite(reply []byte) []byte {
	if x.onReply != nil {
		if other, replace := x.onReply(reply); replace {
			return other
		}
	}
	return reply
}
