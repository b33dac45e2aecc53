package engine

import (
	"bytes"
	"maps"
	"slices"

	"holdfast/backend/resp"
	"holdfast/proxy/internal/multi"
)

// watchInCluster sends WATCH to the shard of its keys, and suspends the client until the reply. It returns
// false if the request has to wait.
func (t *transaction) watchInCluster(args [][]byte) bool {
	c, slot := t.client, slotOf(watchCommand, args)
	switch {
	case c.pending > 0:
		return false
	case !t.pin.accepts(slot):
		t.watched.Lose() // a node may take a second WATCH for another slot, so EXEC must not run without it
		return c.reply(errCrossSlotTransaction)
	case t.watched == multi.Lost:
		return c.reply(ok)
	case c.dedicated == nil:
		var refusal []byte
		if c.dedicated, refusal = c.queues.to(c.loop.cluster.ownerOrAny(slot)).takeDedicated(c); refusal != nil {
			return refuse(c, watchCommand, refusal)
		}
	}
	c.suspend()
	x, exists, mayCheck := new(extra), existsRequest(args[1:]), c.queues.rights.all
	if !mayCheck {
		c.dedicated.pushOwn(exists, 1, func(reply []byte) { mayCheck = reply[0] == ':' || isRedirect(reply) }, nil)
	}
	t.sendWatch(c.dedicated, args, x, func(reply []byte) []byte {
		c.proceed()
		if isRedirect(reply) { // only a second WATCH, which cannot leave the connection of the first
			t.watched.Lose()
			return ok
		}
		if pin := &t.pin; reply[0] != '-' {
			pin.pinned, pin.slot = true, slot
			pin.asking, pin.unguarded = x.detour != nil && x.detour.asking, pin.unguarded || !mayCheck
			pin.addWatched(argumentsOf(exists)[1:])
		}
		return reply
	})
	return true
}

// execWatched sends the transaction on the connection that watches.
func (t *transaction) execWatched() bool {
	c, pin := t.client, &t.pin
	if c.pending > 0 {
		return false
	}
	if pin.unguarded && !pin.asking && !pin.renewed && len(pin.watched) > 0 && c.dedicated.ready() {
		t.renewWatch()
		return false
	}
	keys := keysIn(execCommand, t.frames)
	if !t.watchHolds(keys) {
		t.end()
		return c.reply(resp.AppendNullArray(nil, c.proto()))
	}
	if !pin.unguarded && !keys.includes(pin.watched) {
		t.addSlotGuard(existsRequest(sortedNames(maps.Keys(pin.watched))))
	}
	t.send(c.dedicated)
	return true
}

// conflictIfRedirected returns a callback that replaces a redirect of EXEC with the reply for a conflict, and
// then calls next, which may be nil.
func (t *transaction) conflictIfRedirected(conflict []byte, next func([]byte) []byte) func([]byte) []byte {
	view, slot := t.client.loop.cluster, t.pin.slot
	return func(reply []byte) []byte {
		if isRedirect(reply) {
			view.noteRedirect(slot)
			reply = conflict
		}
		if next == nil {
			return reply
		}
		return next(reply)
	}
}

// renewWatch replaces the EXISTS of rule 4 in cluster_multi.go. It repeats the WATCH just before
// EXEC, which keeps any conflict that the node has seen, and is redirected if a key has left.
func (t *transaction) renewWatch() {
	t.pin.renewed = true
	t.client.ask(t.client.dedicated, false, func(reply []byte) {
		if !bytes.Equal(reply, ok) {
			t.watched.Lose()
		}
	}, slices.AppendSeq([]string{"WATCH"}, maps.Keys(t.pin.watched))...)
}

// watchHolds reports whether a transaction with the given keys may be sent to the node that watches.
func (t *transaction) watchHolds(keys keySet) bool {
	nq, v, pin := t.client.dedicated, t.client.loop.cluster, &t.pin
	switch {
	case !nq.ready():
		return false
	case pin.asking: // ASKING would let the node create a key that still exists at the slot's owner
		return len(keys) > 0 && pin.watched.includes(keys)
	case pin.unguarded:
		return v.owner(pin.slot) == nq.shard && !v.isMoving(pin.slot)
	}
	return true
}

// includes reports whether s has all keys of other.
func (s keySet) includes(other keySet) bool {
	for key := range other {
		if _, has := s[key]; !has {
			return false
		}
	}
	return true
}

func existsRequest(keys [][]byte) []byte {
	return resp.AppendRequest(nil, slices.Concat([][]byte{[]byte("EXISTS")}, keys))
}
