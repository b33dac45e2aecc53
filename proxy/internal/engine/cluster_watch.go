package engine

import (
	"bytes"
	"maps"
	"slices"

	"holdfast/backend/resp"
	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/route"
)

// watch sends WATCH on a dedicated connection to the shard of its keys. It returns false if the request
// has to wait.
func (t clusterTransaction) watch(args [][]byte) bool {
	if t.pending > 0 {
		return false
	}
	slot := slotOf(watchCommand, args)
	switch {
	case !t.tx.pin.accepts(slot):
		return t.reply(errCrossSlotTransaction)
	case t.tx.watchLost:
		return t.reply(ok)
	case t.dedicated == nil:
		var refusal []byte
		if t.dedicated, refusal = t.upstreams.to(t.loop.cluster.ownerOrAny(slot)).takeDedicated(t.client); refusal != nil {
			return t.reply(refusal)
		}
	}
	t.awaitsAnswer = true
	request := resp.AppendRequest(nil, args)
	x, mayCheck := &extra{}, t.upstreams.rights.all
	if !mayCheck {
		t.dedicated.push(entry{repliesLeft: 1, kind: kindOwn, extra: &extra{onReply: func(reply []byte) ([]byte, bool) {
			_, redirected := cluster.ParseRedirect(reply)
			mayCheck = reply[0] == ':' || redirected
			return nil, false
		}}}, existsRequest(args[1:]))
	}
	x.onFail = t.resumeAfterWatch
	x.onReply = func(reply []byte) ([]byte, bool) {
		defer t.resumeAfterWatch()
		if _, refused := cluster.ParseRedirect(reply); refused { // only a second WATCH, which cannot leave the connection of the first
			t.tx.loseWatch()
			return ok, true
		}
		if pin := &t.tx.pin; reply[0] != '-' {
			t.tx.watching, pin.pinned, pin.slot = true, true, slot
			pin.asking, pin.unguarded = x.detour != nil && x.detour.asking, pin.unguarded || !mayCheck
			keys := argumentsOf(request)[1:]
			pin.addWatched(keys)
			t.tx.watchedKeys += int32(len(keys))
		}
		return nil, false
	}
	t.enqueue(t.dedicated, entry{client: t.client, cmd: watchCommand, repliesLeft: 1, kind: kindRead, extra: x, noReply: t.muted()}, request)
	return true
}

func (t clusterTransaction) resumeAfterWatch() {
	t.awaitsAnswer = false
	t.giveBackDedicated()
	t.loop.wake(t.client)
}

// execWatched sends the transaction on the connection that watches.
func (t clusterTransaction) execWatched() bool {
	if t.pending > 0 {
		return false
	}
	u, pin, conflict := t.dedicated, t.tx.pin, resp.AppendNullArray(nil, t.proto())
	keys := keysIn(execCommand, t.tx.frames)
	if pin.unguarded && !pin.asking && !pin.renewed && len(pin.watched) > 0 && u.ready() {
		t.renewWatch()
		return false
	}
	if !t.watchHolds(keys) {
		t.endWatch()
		t.tx = transaction{}
		return t.reply(conflict)
	}
	guarded := !pin.unguarded && !keys.includes(pin.watched)
	if guarded {
		t.tx.addRequest(execPart{}, existsRequest(sortedNames(pin.watched)))
	}
	muted, parts := t.muted(), &extra{}
	if len(t.tx.parts) > 0 {
		t.awaitExec(parts, muted)
	}
	x := &extra{lastOnly: true, replies: int32(t.tx.frameCount) + 2, watched: true, reply: conflict, onFail: parts.onFail}
	x.onReply = func(reply []byte) ([]byte, bool) {
		if _, refused := cluster.ParseRedirect(reply); refused {
			t.loop.cluster.noteRedirect(pin.slot)
			reply = conflict
		} else if guarded {
			reply = withoutLastInteger(reply)
		}
		return parts.rewrite(reply), true
	}
	block := t.tx.block(t.loop.scratch)
	if pin.asking {
		u.prepareScripts(execCommand, block) // nothing may come between ASKING and MULTI
		u.push(entry{repliesLeft: 1, kind: kindOwn}, askingRequest)
	}
	t.loop.stats.countRequest(u, route.Write)
	t.reads.lastWrite = t.loop.engine.clock.coarse()
	t.enqueue(u, entry{client: t.client, cmd: execCommand, repliesLeft: x.replies, kind: kindWrite, keys: t.tx.keys, extra: x, noReply: muted}, block)
	t.end(block)
	return true
}

// renewWatch replaces the EXISTS in rule 4 of clusterTransaction. It repeats the WATCH just before
// EXEC, which keeps any conflict that the node has seen, and is redirected if a key has left.
func (t clusterTransaction) renewWatch() {
	t.tx.pin.renewed = true
	t.ask(t.dedicated, false, func(reply []byte) {
		if !bytes.Equal(reply, ok) {
			t.tx.loseWatch()
		}
	}, slices.AppendSeq([]string{"WATCH"}, maps.Keys(t.tx.pin.watched))...)
}

// watchHolds reports whether a transaction with the given keys may be sent to the node that watches.
func (t clusterTransaction) watchHolds(keys keySet) bool {
	v, pin := t.loop.cluster, &t.tx.pin
	switch {
	case !t.dedicated.ready():
		return false
	case pin.asking: // ASKING would let the node create a key that still exists at the slot's owner
		return len(keys) > 0 && pin.watched.includes(keys)
	case pin.unguarded:
		return v.owner(pin.slot) == t.dedicated.shard && !v.isMoving(pin.slot)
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

// argumentsOf parses a request that is known to be valid. The arguments point into it.
func argumentsOf(request []byte) [][]byte {
	var parser resp.Requests
	args, _, _ := parser.Next(request)
	return args
}

// withoutLastInteger removes the last element, which must take one line, from an array. It returns any
// other reply as it is.
func withoutLastInteger(reply []byte) []byte {
	header, elements := cutLine(reply)
	n, _ := integer(header[1:])
	if header[0] != '*' || n <= 0 {
		return reply
	}
	last := bytes.LastIndexByte(elements[:len(elements)-1], '\n') + 1
	return append(resp.AppendArray(nil, int(n)-1), elements[:last]...)
}
