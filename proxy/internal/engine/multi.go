package engine

import (
	"bytes"
	"cmp"
	"slices"

	"holdfast/backend/command"
	"holdfast/backend/netio/bufpool"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/link"
	"holdfast/proxy/internal/multi"
	"holdfast/proxy/internal/route"
)

// transaction is a session's MULTI and WATCH state. The proxy buffers the commands and sends them to the
// master as one block at EXEC, so no transaction is ever left open on a shared connection. Only WATCH
// needs a dedicated connection, because the node tracks watched keys per connection.
type transaction struct {
	client *client

	commands   int        // number of commands queued since MULTI
	bytes      int        // total bytes of the commands queued since MULTI
	frames     []byte     // the RESP-encoded commands to send to the master at EXEC
	frameCount int        // number of requests in frames
	parts      []execPart // commands that the proxy must execute or observe at EXEC
	replay     []byte     // the transaction's requests as received, to rebuild it after a reload; nil if the field "frames" is enough for that
	pin        slotPin    // used only in a cluster

	keys              freshness.Bucket // hash bucket of the keys that the commands read or write; AnyKey if they span several buckets
	watchedKeys       int32            // number of keys given to WATCH, including repeated ones, for CLIENT LIST
	inMulti           bool
	checkedByMaster   bool // the master validates each command as it is queued after MULTI, before EXEC (dryrun.go)
	aborted           bool // a command was rejected, so EXEC will fail
	writes            bool // true if a command queued since MULTI may modify data
	publishes, stores bool // a queued command is PUBLISH or SPUBLISH; one is a write that a replica refuses
	onlyWaits         bool // the queued commands are reads, WAIT and WAITAOF
	administers       bool // a queued command changes users or settings
	changesConnection bool // true if a command queued since MULTI changes connection state
	hasPrerequisite   bool // a command since MULTI decides what the requests after EXEC mean (prerequisite.go)
	hasOwnError       bool // one has got an error that Redis would not have given
	watched           multi.Watch
	guard             *multi.Guard // nil without WATCH, and outside a group
}

// watching reports whether the client has run WATCH.
func (t *transaction) watching() bool { return t.watched != multi.Off }

// block encodes the whole transaction (MULTI, the queued commands and EXEC) into buffer, overwriting
// its contents, and returns the result.
func (t *transaction) block(buffer []byte) []byte {
	const begin, end = "*1\r\n$5\r\nmulti\r\n", "*1\r\n$4\r\nexec\r\n" // lower case, so that MONITOR shows what most clients send
	buffer = bufpool.Grow(buffer[:0], len(begin)+len(t.frames)+len(end))
	return append(append(append(buffer, begin...), t.frames...), end...)
}

// abort records that a command of the transaction was refused.
func (t *transaction) abort() {
	if t.inMulti {
		t.aborted = true
	}
}

// reject sends an error reply for a command that the proxy refuses to execute. As in Redis, an open
// transaction then fails at EXEC. If the rejected command is EXEC itself, the transaction is
// discarded.
func (t *transaction) reject(cmd *command.Command, reply []byte) bool {
	c := t.client
	if cmd != execCommand {
		t.abort()
		return c.reply(reply)
	}
	t.end()
	if reason, ok := bytes.CutPrefix(reply, []byte("-ERR ")); ok {
		reply = append([]byte(multi.AbortedBecause), reason...)
	}
	return c.reply(reply)
}

// onTransaction adapts a method of transaction to the signature used in the handlers table.
func onTransaction(run func(*transaction, [][]byte) bool) func(*client, [][]byte) bool {
	return func(c *client, args [][]byte) bool { return run(&c.tx, args) }
}

func (t *transaction) begin([][]byte) bool {
	c := t.client
	if t.inMulti {
		return c.reply(appendError("ERR MULTI calls can not be nested"))
	}
	if free, known := c.access.mayDoEverything(false); !known {
		return false
	} else if set := c.queues; !free || set.rights.askedAt == 0 && set.key.cred.Ordinary().UserName() != "default" { // only the default user is presumed to have the right
		return c.beginCheckedMulti()
	}
	t.inMulti = true
	return c.reply(ok)
}

// queue buffers a command that the client sent after MULTI, to be executed at EXEC.
func (t *transaction) queue(cmd *command.Command, args [][]byte, frame []byte) bool {
	c := t.client
	refusal := t.whyNotQueued(cmd, args, len(frame), int(c.loop.engine.settings.Current().ClientQueryBufferMax))
	if refusal == nil && c.router != nil {
		if t.awaitsProbe(cmd, args) {
			return false
		}
		refusal = t.admit(cmd, args)
	}
	checked := t.checkedByMaster || t.pool().shard.mayRejectCommands()
	if checked {
		tried := c.checkQueueing(cmd, frame, func(frame []byte) []byte {
			if c.router != nil && objectsToSlot(frame) {
				frame = queuedReply
			}
			if frame == nil || isOwnError(frame) {
				t.noteOwnError()
			}
			if frame == nil || frame[0] == '-' {
				t.abort()
			} else if refusal != nil {
				return refusal
			}
			return frame
		})
		if !tried {
			return false
		}
	}
	if refusal != nil {
		if t.notePrerequisite(cmd, args); cmd == nil || cmd.ArityOK(len(args)) && !cmd.Has(command.NoMulti) {
			t.noteOwnError()
		}
		t.abort()
		return checked || c.reply(refusal)
	}
	k, before := route.ClassOfRequest(cmd, args), len(t.frames)
	t.add(cmd, k, args, frame)
	t.keepForReplay(before, frame)
	if k := c.pinnedPool().keysOf(cmd, args); t.keys == freshness.NoKeys && k != freshness.SeveralKeys {
		t.keys = k
	} else if k != freshness.NoKeys && k != t.keys {
		t.keys = freshness.AnyKey
	}
	isWait := cmd != nil && unconfirmedReplies[cmd.ID] != nil
	t.onlyWaits = (t.onlyWaits || !t.writes) && (isWait || k.Repeatable())
	t.writes = t.writes || !k.Repeatable()
	t.administers = t.administers || route.ConcernsSettings(cmd) && !k.Repeatable()
	t.publishes, t.stores = t.publishes || route.SendsMessage(cmd), t.stores || cmd != nil && cmd.Has(command.Write)
	return checked || c.reply(queuedReply)
}

// whyNotQueued returns the error for a command that cannot be part of a transaction; nil if it
// can.
func (t *transaction) whyNotQueued(cmd *command.Command, args [][]byte, size, limit int) []byte {
	switch {
	case cmd != nil && !cmd.ArityOK(len(args)):
		return wrongArity(cmd)
	case cmd != nil && cmd.Has(command.NoMulti):
		return appendError("ERR Command not allowed inside a transaction")
	case cmd != nil && route.ClassOf(cmd) == route.Sync:
		return notThroughProxy(cmd)
	case cmd != nil && cmd.Full == "client|tracking" && slices.ContainsFunc(args, func(a []byte) bool { return is(a, "redirect") }):
		return appendError("ERR CLIENT TRACKING with REDIRECT is not possible inside a transaction through a proxy")
	case t.bytes+size > limit:
		return appendError("ERR the transaction is larger than client-query-buffer-limit")
	}
	return nil
}

func (t *transaction) exec([][]byte) bool {
	c := t.client
	switch {
	case !t.inMulti:
		return c.reply(appendError("ERR EXEC without MULTI"))
	case c.current != nil && c.current.dryRun: // wait: the master is still validating the commands sent after MULTI and may reject one
		return false
	case t.aborted:
		return t.execAborted()
	case t.watched == multi.Lost:
		t.end()
		return c.reply(resp.AppendNullArray(nil, c.proto()))
	case t.commands == 0 && !t.watching():
		t.end()
		return c.reply([]byte("*0\r\n"))
	case c.router != nil:
		return t.execInCluster()
	case t.publishes && !t.stores && c.current.mayRefuseWriteOf(c):
		return false
	}
	if t.changesConnection {
		if c.pendingOutside(c.dedicated) {
			return false
		} else if !c.claim() { // the refusal has ended the transaction
			return true
		}
		c.dedicated.takesMessages()
	}
	nq := cmp.Or(c.dedicated, c.pinnedPool().master)
	if c.pendingOutside(nq) {
		return false
	}
	if ok, expired := c.fitsHold(nq); expired {
		return c.replyUnavailable(nq)
	} else if !ok {
		return false
	}
	t.send(nq)
	return true
}

// send queues the block from MULTI to EXEC in nq, and ends the transaction. In a cluster nq may be nil: the block is
// then routed like one request.
func (t *transaction) send(nq *nodeQueue) {
	c := t.client
	muted, read, replies := c.muted(), !t.writes && !t.watching(), int32(t.frameCount)+2
	if t.pin.hasMessages {
		t.hideMessages()
	}
	var onReply func(reply []byte) []byte
	if len(t.parts) > 0 || t.pin.publishes {
		onReply = t.awaitExec(muted)
	}
	if t.pin.publishes {
		onReply = c.loop.cluster.order.hold(c, t.pin.slotOrNone(), muted, onReply)
	}
	block := t.block(c.loop.scratch)
	if nq == nil {
		q := routedRequest{cmd: execCommand, frame: block, slot: t.pin.slot, replies: replies, keys: t.keys, read: read, muted: muted, onReply: onReply}
		if !t.pin.pinned {
			q.shard = c.loop.cluster.reachableShard()
		}
		c.router.send(q)
	} else {
		x := &extra{lastOnly: true, replies: replies, prerequisite: t.hasPrerequisite || t.changesConnection}
		x.exec = multi.Exec{
			Watched: t.watching(), Guard: t.guard, Reconfigures: t.changesConnection,
			Publishes: t.publishes, Stores: t.stores, Administers: t.administers, OnlyWaits: t.onlyWaits,
		}
		e := entry{client: c, cmd: execCommand, repliesLeft: replies, kind: kindWrite, keys: t.keys, extra: x, noReply: muted}
		if read {
			e.kind = kindRead
		} else if t.watching() {
			x.reply = resp.AppendNullArray(nil, c.proto())
		}
		if c.router != nil {
			onReply = t.conflictIfRedirected(x.reply, onReply)
		}
		x.rewriteWith(onReply)
		if t.pin.asking {
			nq.prepareScripts(execCommand, block) // nothing may come between ASKING and MULTI
			nq.pushOwn(askingRequest, 1, nil, nil)
		}
		c.loop.stats.countRequest(nq, route.Write)
		c.reads.lastWrite = c.loop.engine.clock.coarse()
		c.enqueue(nq, e, block)
	}
	if c.conn.Unsent() == len(ok)+t.commands*len(queuedReply) { // the client has sent it all at once, and waits for EXEC
		c.conn.Postpone()
	}
	c.loop.scratch = emptied(block)
	bufpool.Put(t.frames)
	changed := t.changesConnection
	*t = transaction{client: c}
	if !changed { // otherwise execAnswered releases the connection
		c.giveBackDedicated()
	}
}

// rewriteWith passes the reply to x's request through onReply, which may be nil. If the request is abandoned,
// onReply gets an error.
func (x *extra) rewriteWith(onReply func(reply []byte) []byte) {
	if onReply != nil {
		x.onReply = func(reply []byte) ([]byte, bool) { return onReply(reply), true }
		x.onFail = func() { onReply(errAborted) }
	}
}

// end discards the queued commands and the watched keys.
func (t *transaction) end() {
	t.endWatch()
	*t = transaction{client: t.client}
}

// execAborted answers EXEC for a transaction in which a command was rejected. If the master is busy or
// a client runs MONITOR, the proxy sends the master an empty MULTI/EXEC, so that the client sees the
// BUSY error and monitors see the attempt.
func (t *transaction) execAborted() bool {
	c := t.client
	nq, asks := c.pinnedPool().master, c.pinnedPool().shard.busyMaster() != nil || c.pinnedPool().shard.needsMaster()
	if asks && c.pendingOutside(nq) {
		return false
	}
	t.end()
	if !asks {
		return c.reply(errAborted)
	}
	x := &extra{replies: 2, lastOnly: true, aborted: true, onReply: func(frame []byte) ([]byte, bool) {
		return errAborted, frame[0] != '-' || isOwnError(frame)
	}}
	c.enqueue(nq, entry{client: c, cmd: multiCommand, repliesLeft: 2, kind: kindRead, extra: x, noReply: c.muted()}, emptyTransaction)
	return true
}

var execCommand = command.Lookup([]byte("exec"))

func (t *transaction) discard([][]byte) bool {
	c := t.client
	if !t.inMulti {
		return c.reply(appendError("ERR DISCARD without MULTI"))
	}
	if c.current != nil && c.current.dryRun { // wait: the master is still validating the commands sent after MULTI and may reject one
		return false
	}
	t.end()
	return c.reply(ok)
}

// watch sends WATCH on a dedicated connection, which the session keeps until the transaction is
// over. It returns false if the request has to wait.
func (t *transaction) watch(args [][]byte) bool {
	c := t.client
	if t.checkedByMaster {
		return c.checkQueueing(watchCommand, resp.AppendRequest(nil, args), func(frame []byte) []byte {
			if refusesUser(frame) {
				t.abort()
			} else if objectsToSlot(frame) {
				return errWatchInMulti
			}
			return frame
		})
	}
	switch {
	case t.inMulti:
		return c.reply(errWatchInMulti)
	case c.router != nil:
		return t.watchInCluster(args)
	case c.pendingOutside(c.dedicated):
		return false
	case c.claim():
		t.sendWatch(c.dedicated, args, new(extra), func(reply []byte) []byte { return reply })
	}
	return true
}

// sendWatch queues WATCH with x in nq, the client's dedicated node queue. The client gets what onReply makes of the
// reply.
func (t *transaction) sendWatch(nq *nodeQueue, args [][]byte, x *extra, onReply func(reply []byte) []byte) {
	c, first := t.client, t.watched.Send()
	t.watchedKeys += int32(len(args) - 1)
	if first && nq.shard.isGroup() {
		t.guard = new(multi.Guard)
	}
	guard, request := t.guard, resp.AppendRequest(nil, args)
	if guard != nil {
		guard.Unanswered++
	}
	x.prerequisite = true
	x.rewriteWith(func(reply []byte) []byte {
		if guard != nil {
			if guard.Unanswered--; reply[0] != '-' && nq.conn != nil { // without a connection, dropReadState follows
				guard.Add(multi.WatchRequest{DB: c.queues.key.DB, Frame: request}, nq.conn.watchMark)
			}
		}
		if reply = onReply(reply); first {
			t.watched.Answer(reply[0] != '-')
		}
		if first && !t.watching() {
			t.watchedKeys, t.guard = 0, nil
			c.giveBackDedicated()
		}
		return reply
	})
	c.enqueue(nq, entry{client: c, cmd: watchCommand, repliesLeft: 1, kind: kindRead, extra: x, noReply: c.muted()}, request)
}

var errWatchInMulti = appendError("ERR WATCH inside MULTI is not allowed")

var (
	watchCommand   = command.Named("watch")
	unwatchCommand = command.Named("unwatch")
)

// endsWatch reports whether the request clears a WATCH on the node: it is UNWATCH, or an EXEC after
// WATCH.
func (e *entry) endsWatch() bool {
	return e.cmd == unwatchCommand || e.extra != nil && e.extra.exec.Watched
}

func (t *transaction) unwatch([][]byte) bool {
	t.endWatch()
	return t.client.reply(ok)
}

// unwatch returns the proxy's own UNWATCH for nq. If the user may not run it, the connection is replaced: its watched
// keys would abort the next transaction, even that of another client.
func (nq *nodeQueue) unwatch() (entry, []byte) {
	return ownEntry(1, func(reply []byte) {
		if refusesUser(reply) {
			nq.disconnect(link.Dropped, "the user may not run UNWATCH")
		}
	}, nil).as(unwatchCommand), resp.AppendCommand(nil, "UNWATCH")
}

// endWatch sends UNWATCH if the client is watching keys, and releases the dedicated connection if
// nothing else needs it.
func (t *transaction) endWatch() {
	c := t.client
	if t.watching() && c.dedicated != nil {
		c.dedicated.push(c.dedicated.unwatch())
		c.dedicated.fifo.last().ownExtra().origin = origin{c, c.lastCommand != unwatchCommand}
	}
	t.watched.End()
	t.watchedKeys, t.guard, t.pin = 0, nil, slotPin{}
	c.giveBackDedicated()
}
