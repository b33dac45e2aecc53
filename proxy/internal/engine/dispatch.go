package engine

import (
	"slices"

	"holdfast/backend/command"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/route"
	"holdfast/proxy/internal/usage"
)

// commandSpec holds what the request path needs to know about a command, so that one look-up suffices.
type commandSpec struct {
	cmd      *command.Command // nil for an unknown command
	class    route.Class
	scope    freshness.Scope
	screened bool // the command needs the special-case checks in client.screen before it is routed
	observed bool // the proxy inspects its reply or its script; see Engine.noticeFor and nodeQueue.prepareScripts
	late     bool // FLUSHALL or MIGRATE: the node may send the reply without the replication position of the write
	slow     bool // a read whose duration can grow with the data (slowreads.go)

	isNewerRead func(args [][]byte) bool // nil for most commands; see route.NewerReadTest
}

var (
	specs       = buildSpecs() // by command ID
	unknownSpec = commandSpec{class: route.Write}
)

func buildSpecs() []commandSpec {
	all := make([]commandSpec, command.Count)
	for _, parent := range command.All {
		for _, c := range append([]*command.Command{parent}, parent.Subs...) {
			k := route.ClassOf(c)
			all[c.ID] = commandSpec{
				cmd: c, class: k, scope: freshness.ScopeOf(c), isNewerRead: route.NewerReadTest(c),
				screened: k == route.Block || groupAnswers[c.ID] != nil || c == aclLoadCommand || killsScript(c) || route.SendsMessage(c),
				observed: k == route.Users || slices.Contains(observedCommands, c) || scriptUseOf(c) != noScripts,
				late:     c.Full == "flushall" || c.Full == "migrate", slow: mayBeSlow(c),
			}
		}
	}
	return all
}

// specOf returns the commandSpec for cmd. A nil cmd stands for an unknown command.
func specOf(cmd *command.Command) *commandSpec {
	if cmd == nil {
		return &unknownSpec
	}
	spec := &specs[cmd.ID]
	if spec.cmd != cmd { // a learned command has the ID of the built-in one that it is routed like
		learned := *spec
		learned.cmd = cmd
		return &learned
	}
	return spec
}

// dispatch routes one request: it chooses the shard, then the target, such as the master, a replica or
// the proxy itself. It returns false if the request has to wait, in which case the request stays in
// the input and is dispatched again later.
func (c *client) dispatch(args [][]byte, frame []byte) bool {
	eng := c.loop.engine
	if c.transfer.delayed || c.awaitsAnswer || c.completion != nil || c.pending >= eng.cfg.ClientMaxPipeline || c.current.isBlocked() {
		return false
	}
	cmd := command.Lookup(args[0])
	if c.pending >= route.MinShare && exceedsShare(c, route.Request{Command: cmd, Args: len(args), Size: len(frame)}) {
		return false
	}
	if cmd == nil {
		if resp.IsHTTP(args[0]) {
			dropClient(c, "closing client that sent an HTTP request to the Redis port")
			return true
		}
		if is(args[0], "holdfast.config") || is(args[0], timingsCommand) {
			return gatherAs("CONFIG", c, args, mergeInForce)
		}
		var pass, done bool
		if cmd, pass, done = c.loop.learner.describe(c, args); !pass {
			return done
		}
		if cmd == nil && usage.IsCommand(args[0]) {
			return gatherAs("SLOWLOG", c, args, mergeUsage) // which also shows the keys of other clients
		}
	} else if cmd.Subs != nil {
		if cmd = cmd.Resolve(args); cmd == configSetCommand {
			if refusal := eng.settings.Refusal(args[2:]); refusal != "" {
				if in, known := c.access.mayEnter(false); !in {
					return known && demandLogin(c)
				}
				return refuse(c, cmd, appendError(refusal))
			}
		}
	}
	if pause := &eng.masterOnly.groupPause; pause.holdsAll(eng.clock) {
		if !pause.admits(cmd, args, c) {
			return false
		}
	} else if pause := &eng.masterOnly.writePause; pause.affects(&c.session) && !pause.admits(cmd, args, c) {
		return false
	}
	c.lastCommand = cmd
	if cmd != nil && route.ClassOf(cmd) == route.Block {
		c.stopwatch.screen(c, cmd, args)
	}
	if c.router != nil {
		return c.router.dispatch(cmd, args, frame)
	}
	if c.rehearsal != nil {
		return c.rehearse(cmd, args, frame)
	}
	return c.dispatchTo(c.loop.shards[0], cmd, args, frame)
}

// dispatchTo chooses the target of a request within a shard. It returns false if the request has to wait.
func (c *client) dispatchTo(sh *shard, cmd *command.Command, args [][]byte, frame []byte) bool {
	eng, spec, pool := c.loop.engine, specOf(cmd), c.queues.to(sh)
	k := spec.class
	if spec.screened || !c.access.authenticated || c.shared != nil {
		if k = route.ClassOfRequest(cmd, args); cmd == infoCommand && !c.tx.inMulti && asksForConditions(args) {
			k = route.Session
		}
		if pass, done := c.screen(pool, cmd, k, args, frame); !pass {
			return done
		}
	}
	state := route.State{InMulti: c.tx.inMulti, HasDedicated: c.dedicated != nil, Policy: eng.policy}
	if c.current != nil {
		state.PendingAt = c.current.target()
	} else if sh.needsMaster() {
		state.Policy = route.MasterOnly
	}
	switch route.Choose(k, state) {
	case route.ToMaster:
		return c.send(pool.master, spec, k, pool.shard.fresh.KeysOf(spec.scope, c.queues.key.DB, cmd, args), frame)
	case route.ToReplica:
		return c.read(pool, spec, args, frame)
	case route.ToDedicated:
		return c.sendDedicated(pool, cmd, k, args, frame)
	case route.ToProxy:
		return c.serve(cmd, args)
	case route.ToTransaction:
		return c.tx.queue(cmd, args, frame)
	case route.Unsupported:
		return c.reply(notThroughProxy(cmd))
	}
	return false
}

// screen handles the uncommon cases that precede routing: unauthenticated clients, subscribers,
// commands about all nodes (such as INFO), and XREAD from $. It returns pass == true if routing should
// continue. Otherwise, done reports whether the request has been handled (true) or has to wait
// (false).
func (c *client) screen(pool *queuePool, cmd *command.Command, k route.Class, args [][]byte, frame []byte) (pass, done bool) {
	local := k == route.Session || k == route.SessionControl
	if c.killsDirectly(pool.shard, cmd, args) {
		return false, c.sendKill(pool.shard, cmd, args)
	}
	if pass, done := screenLogin(c, cmd, args, local); !pass {
		return false, done
	}
	switch {
	case local:
	case c.shared != nil && k != route.Subscribe && c.onlySubscriber():
		return false, !c.current.changesSubscriptions() && c.reply(onlySubscribersCommands(args))
	case c.tx.inMulti:
	case pool.shard.aggregates(cmd) && cmd.ArityOK(len(args)):
		return false, c.askGroup(pool, cmd, args, frame)
	case cmd == aclLoadCommand && pool.shard.isGroup() && pool.shard.topology != nil && len(pool.shard.topology.Replicas) > 0:
		return false, loadACL(c, pool, args, frame)
	case k == route.Block: // a demoted master would let XREAD block, and so keep the refused write from being resent
		return lookUpStreams(c, pool, cmd, args) && !(cmd == xreadCommand && c.current.mayRefuseWriteOf(c)), false
	case route.SendsMessage(cmd) && c.current.mayRefuseWriteOf(c):
		return false, c.sendGuarded(pool, cmd, args, len(frame))
	}
	return true, false
}

// screenLogin stops the request of a client that has to log in first. local is true for a command that
// the proxy answers itself. The results are those of client.screen.
func screenLogin(c *client, cmd *command.Command, args [][]byte, local bool) (pass, done bool) {
	if !c.access.authenticated {
		if waits, handled := c.queues.awaitsFence(c); waits {
			return false, handled
		}
	}
	if !c.access.authenticated && !(cmd != nil && cmd.Has(command.NoAuth)) {
		if cmd != nil && !cmd.ArityOK(len(args)) {
			return false, c.tx.reject(cmd, wrongArity(cmd))
		}
		if in, known := c.access.mayEnter(local); !in {
			return false, known && demandLogin(c)
		}
	}
	return true, false
}

// read queues a read that a replica may serve. If the client already has reads pending on a replica,
// the new read goes to the same replica. If that replica cannot serve it, read returns false, and the
// request waits for the pending replies.
func (c *client) read(pool *queuePool, spec *commandSpec, args [][]byte, frame []byte) bool {
	if pool.rounds != nil {
		if pass, done := pool.rounds.screen(c, spec, frame); !pass {
			return done
		}
	}
	fresh, db := pool.shard.fresh, c.queues.key.DB
	keys := fresh.KeysOf(spec.scope, db, spec.cmd, args)
	needs := freshness.Requirement{Position: *c.reads.token(pool.shard), HasCursor: spec.class == route.Scan, MayBeSlow: spec.slow}
	needs.IsNewer = spec.isNewerRead != nil && spec.isNewerRead(args)
	fresh.Require(&needs, keys, db, spec.cmd, args)
	nq := c.current
	if nq == nil {
		c.reads.replicaChecked = false
		if nq = pool.chooseReader(&c.reads, &needs); spec.slow && nq == pool.master {
			nq = pool.slowReader(&c.reads, &needs, spec.cmd, args)
		}
		if nq == nil {
			if spec.slow && pool.shard.awaitsLongRead(spec.cmd, args) {
				c.reads.waitingSince = 0
			}
			return c.loop.waitingReads.add(pool, c)
		}
	} else {
		if !c.reads.replicaChecked {
			c.reads.replicaChecked = nq.takesReads(c.loop.engine.policy == route.ReplicaOnly) && !pool.shard.needsMaster()
		}
		if !c.reads.replicaChecked || !nq.isFresh(&c.reads, &needs) {
			return false
		}
	}
	if pool.rounds != nil && nq.node != nil && !pool.rounds.admit(c, nq, spec.slow) {
		return false
	}
	return c.send(nq, spec, route.Read, keys, frame)
}

// send queues the client's request for sending to a node through nq, or through the node queue that the client is
// already using. It returns false if the request has to wait.
func (c *client) send(nq *nodeQueue, spec *commandSpec, k route.Class, keys freshness.Bucket, frame []byte) bool {
	if c.current != nil {
		nq = c.current
	}
	ready := nq.ready()
	if !ready {
		if ok, expired := c.fitsHold(nq); !ok {
			return expired && c.replyUnavailable(nq)
		}
	}
	e := entry{client: c, cmd: spec.cmd, repliesLeft: 1, kind: kindWrite, keys: keys, noReply: c.muted()}
	if k.Repeatable() {
		e.kind = kindRead
	} else {
		c.reads.lastWrite = c.loop.engine.clock.coarse()
	}
	if spec.observed {
		nq.prepareScripts(spec.cmd, frame)
		e.extra = c.loop.engine.noticeFor(spec.cmd, k, frame)
	} else if spec.class == route.Scan && nq.shard.term != 0 {
		e.extra = tagCursorOfShard(nq.shard, frame)
	}
	c.loop.stats.countRequest(nq, k)
	// The rest of this function does the work of c.enqueue. Calling c.enqueue would check nq.ready again and copy e
	// twice.
	c.addPending(nq)
	if !ready {
		nq.beginHold(&e, len(frame))
	}
	nq.fifo.push(e, frame)
	nq.settleSoon()
	return true
}
