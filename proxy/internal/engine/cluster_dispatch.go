package engine

import (
	"slices"
	"strconv"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/cluster"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/route"
)

// clusterHandler serves a command that needs more in a cluster than to be forwarded by slot. It returns
// false, without any effect, if the request has to wait.
type clusterHandler func(c *client, cmd *command.Command, args [][]byte, frame []byte) bool

// clusterHandlers holds the handlers by command ID.
var clusterHandlers = make([]clusterHandler, command.Count)

// handleInCluster registers the handler for the commands with the given full names. It gets only
// requests that have a valid number of arguments, come from a client that may send them, and are not
// being queued after MULTI.
func handleInCluster(handle clusterHandler, names ...string) {
	for _, name := range names {
		id := command.Named(name).ID
		if clusterHandlers[id] != nil {
			panic("two cluster handlers for " + name)
		}
		clusterHandlers[id] = handle
	}
}

// dispatch routes one request in a cluster. It returns false if the request has to wait.
func (r *router) dispatch(cmd *command.Command, args [][]byte, frame []byte) bool {
	if r.exclusive && r.ring.len() > 0 || r.redirects.any() {
		return false
	}
	r.exclusive = false
	t := r.client.queues.key.tracker
	if t != nil && (!t.queue.release() || !t.followSession()) || !r.serve(cmd, args, frame) {
		return false
	}
	if t != nil {
		t.noteServed(cmd)
	}
	r.overdue = max(r.overdue-len(frame), 0)
	if r.ring.len() > 0 {
		r.client.overflowSince = 0
	}
	return true
}

// serve passes a request to its handler, or forwards it.
func (r *router) serve(cmd *command.Command, args [][]byte, frame []byte) bool {
	c, spec := r.client, specOf(cmd)
	k := spec.class
	if cmd == infoCommand && !c.tx.inMulti && asksForConditions(args) {
		return r.direct(c.loop.anyShard(), cmd, args, frame)
	}
	local := k == route.Session || k == route.SessionControl
	if !c.access.authenticated && !nodesCheckLogin(c, cmd, args) {
		if pass, done := screenLogin(c, cmd, args, local); !pass {
			return done
		}
	}
	switch {
	case c.current.changesSubscriptions() && k != route.Subscribe:
		return false
	case cmd == nil, !cmd.ArityOK(len(args)), c.tx.inMulti && k != route.SessionControl, c.onlySubscriber() && k != route.Subscribe:
		return r.direct(c.loop.anyShard(), cmd, args, frame)
	case clusterHandlers[cmd.ID] != nil:
		return clusterHandlers[cmd.ID](c, cmd, args, frame)
	}
	return r.forward(cmd, args, frame)
}

// forward sends a request to the shard that owns its keys. It returns false if the request has to wait.
func (r *router) forward(cmd *command.Command, args [][]byte, frame []byte) bool {
	if cmd.Has(command.MovableKeys) {
		args, frame = blankInvalidKeyCount(cmd, args, frame)
	}
	c, spec, slot := r.client, specOf(cmd), slotOf(cmd, args)
	k := spec.class
	if k == route.Block {
		k = route.ClassOfRequest(cmd, args)
	}
	switch {
	case slot == crossSlot:
		return c.reply(crossSlotReply(cmd))
	case slot == noSlot && len(cmd.Tips) > 0 && cluster.HasPlan(cmd): // a learned command has no handler
		return fanOut(c, cmd, args, frame)
	case slot == noSlot:
		return r.direct(r.keylessShard(), cmd, args, frame)
	case k == route.Block:
		return blockInCluster(c, slot, cmd, args, frame)
	case k != route.Write && k != route.Read && k != route.Scan && k != route.MasterRead:
		return r.direct(r.view.owner(slot), cmd, args, frame)
	case !r.admits(slot):
		return false
	}
	q := routedRequest{cmd: cmd, frame: frame, slot: slot, read: k != route.Write}
	nq, noReplica := r.queueFor(&q, k, args)
	if noReplica != nil {
		return c.loop.waitingReads.add(noReplica, c)
	}
	if k == route.Scan {
		q.onReply = tagCursorOfSlot(r, slot, args)
	}
	q.muted = c.muted()
	r.sendThrough(nq, &q, k)
	return true
}

// queueFor returns the node queue for a request of class k, or nil if no shard owns its slot, and sets q.keys. If the
// request has to wait for a replica, it returns the shard's pool as noReplica.
func (r *router) queueFor(q *routedRequest, k route.Class, args [][]byte) (nq *nodeQueue, noReplica *queuePool) {
	eng, master := r.client.loop.engine, r.masterFor(q)
	if eng.policy == route.MasterOnly || master == nil {
		return master, nil
	}
	q.keys = master.pool.keysOf(q.cmd, args)
	if k != route.Read || r.client.tx.watching() || master.set.key.tracker != nil || eng.masterOnly.active(eng) {
		return master, nil
	}
	if nq = r.readerFor(master.pool, q, args); nq == nil {
		return nil, master.pool
	}
	return nq, nil
}

// readerFor returns the node queue for a read that a replica may serve, or nil if the read has to wait for a replica.
// The master serves a moving slot, because a Redis replica knows of no migration and answers nil for a key that has
// left.
func (r *router) readerFor(pool *queuePool, q *routedRequest, args [][]byte) *nodeQueue {
	if !readsOneKey(q.cmd, args) || r.view.isMoving(q.slot) || r.ring.unansweredIn(q.slot) != nil {
		return pool.master
	}
	var needs freshness.Requirement
	pool.shard.fresh.Require(&needs, q.keys, pool.set.key.DB, q.cmd, args)
	return pool.chooseReader(&r.client.reads, &needs)
}

// direct serves a request as if sh were the only shard, so redirects are not followed. A nil sh stands
// for any shard. It returns false if the request has to wait.
func (r *router) direct(sh *shard, cmd *command.Command, args [][]byte, frame []byte) bool {
	c, k := r.client, specOf(cmd).class
	if sh == nil {
		sh = c.loop.anyShard()
	}
	local := k == route.Session || k == route.SessionControl || c.tx.inMulti
	if !local && c.current != nil && c.current != c.dedicated && c.current.shard != sh {
		return false
	}
	return c.dispatchTo(sh, cmd, args, frame)
}

// Results of slotOf that are not slots.
const (
	noSlot    = -1 // the request has no keys
	crossSlot = -2 // the request's keys are in several slots
)

// slotOf returns the slot of a request's keys or shard channels, or noSlot or crossSlot.
func slotOf(cmd *command.Command, args [][]byte) int {
	slot := noSlot
	if cmd == nil || !cmd.ArityOK(len(args)) {
		return slot
	}
	if cmd.First == 1 && cmd.Last == 1 && len(cmd.Specs) == 1 && len(args) > 1 {
		return cluster.Slot(args[1])
	}
	cmd.Keys(args, func(i int, _ command.KeyFlags) {
		if s := cluster.Slot(args[i]); slot == noSlot {
			slot = s
		} else if s != slot {
			slot = crossSlot
		}
	})
	if first := int(cmd.First); slot == noSlot && first > 0 && first < len(args) { // the key specifications do not fit, for example because optional keys are missing
		return cluster.Slot(args[first])
	}
	return slot
}

// blankInvalidKeyCount empties a numkeys argument that is not an integer. A node would route "1.5" as 1, and
// answer with a redirect instead of the error for the argument.
func blankInvalidKeyCount(cmd *command.Command, args [][]byte, frame []byte) ([][]byte, []byte) {
	for i := range cmd.Specs {
		k := &cmd.Specs[i]
		if at := k.Index + k.CountAt; k.Begin == command.AtIndex && k.Find == command.Counted && at < len(args) {
			if n, _ := strconv.Atoi(string(args[at])); strconv.Itoa(n) != string(args[at]) {
				args = slices.Clone(args)
				args[at] = []byte{}
				return args, resp.AppendRequest(nil, args)
			}
		}
	}
	return args, frame
}

// crossSlotReply returns the error for a request whose keys are in several slots. It begins with the
// text of Redis, which clients may match.
func crossSlotReply(cmd *command.Command) []byte {
	text := "CROSSSLOT Keys in request don't hash to the same slot: give all keys of " + upper(cmd.Full) +
		" the same hash tag, as in {user1}:a and {user1}:b"
	if cluster.Splits(cmd) {
		text += cluster.SplitAdvice
	}
	return appendError(text)
}
