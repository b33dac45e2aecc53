package backend

import (
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/backend/dense"
	"holdfast/backend/internal/clients/waitlist"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/repl/replycache"
	"holdfast/backend/internal/store"
	"holdfast/backend/netio"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// blocking tracks blocked clients and the keys that they wait for. The engine lock guards it.
type blocking struct {
	waitlist.Table[dbKey, *session]
	paused bool // a slow script is paused, and no client may be served in the middle of it

	*engine.State
	timedOut func(*session, *waiter) // replies to a client whose timeout has expired
}

// waiter describes what a blocked client waits for. For a wait on keys it holds the request to retry when
// one of them changes.
type waiter struct {
	h       *handler
	args    [][]byte
	keys    []dbKey                         // keys that the client waits for; empty if it waits for something else
	queued  *waitlist.Wait[dbKey, *session] // its places in the queues of those keys; nil if there are none
	db      int
	timer   *netio.Timer
	spent   int64      // time in ns for which the request has run so far
	keyType store.Type // data type that the request needs; keys of other types do not unblock it
	// onNoKey means that the client is also unblocked when a key that it waits for is deleted (see
	// commands.Wait).
	onNoKey bool
	// onTimeout makes the reply for when the timeout expires, or CLIENT UNBLOCK ends the wait; nil if neither
	// can happen.
	onTimeout func() []byte
}

// block parks a session whose command must wait for keys. Its reply is sent later.
func (b *blocking) block(s *session, h *handler, args [][]byte, wait *commands.Wait) {
	onTime := wait.OnTime
	w := &waiter{h: h, args: copyWords(args), db: s.db, onTimeout: func() []byte { return appendNull(nil, s.proto, onTime) },
		keyType: blockingType(h.cmd), onNoKey: wait.OrGone}
	for _, key := range wait.Keys {
		w.keys = append(w.keys, dbKey{s.db, string(key)})
	}
	s.waiting = w
	s.batch.replies--
	w.queued = b.Add(s, w.keys, w.onNoKey)
	w.countMemory(s, 1)
	if wait.Until > 0 {
		w.timer = s.conn.Loop().After(s.holdup.remaining(untilMilli(wait.Until, b.DataNow)), func() { b.timedOut(s, w) })
	}
}

// countMemory adjusts the client's memory use for the request and its keys. sign is 1 to add them and -1 to remove them.
func (w *waiter) countMemory(s *session, sign int64) {
	s.bufferedBytes.Add(sign * int64(copiedSize(w.args)))
	for _, k := range w.keys {
		s.countName(len(k.key), sign)
	}
}

// blockingType returns the type of the keys that a blocking command waits for.
func blockingType(c *command.Command) store.Type {
	switch {
	case c.Cats&command.CatStream != 0:
		return store.Stream
	case c.Cats&command.CatSortedSet != 0:
		return store.ZSet
	}
	return store.List
}

// waitFor blocks a session and runs the work function in a goroutine to compute the reply. work can
// call over() to check whether the client has stopped waiting. The caller holds the engine lock; work
// runs without it.
func (b *blocking) waitFor(s *session, onTimeout func() []byte, work func(over func() bool) []byte) {
	s.batch.replies--
	b.parkFor(s, onTimeout, work)
}

// parkFor blocks a session while a goroutine runs the work function to compute its reply. Unlike
// waitFor, it does not subtract the delayed reply from s.batch.replies.
func (b *blocking) parkFor(s *session, onTimeout func() []byte, work func(over func() bool) []byte) {
	w := &waiter{onTimeout: onTimeout}
	s.waiting = w
	b.Tasks.Go(func() {
		reply := work(func() bool {
			b.Mu.Lock()
			defer b.Mu.Unlock()
			return s.waiting != w
		})
		b.Mu.Lock()
		defer b.Mu.Unlock()
		if s.waiting == w {
			s.unblock()
			s.reply(reply, 0)
			s.conn.Loop().Post(s.resume)
		}
	})
}

// untilMilli returns the time from now to a later moment, both in Unix milliseconds. It returns at most a
// century, because a time.Duration cannot hold every value and nobody waits that long.
func untilMilli(at, now int64) time.Duration {
	const century = 100 * 365 * 24 * time.Hour
	return time.Duration(min(max(at-now, 0), century.Milliseconds())) * time.Millisecond
}

// endWait replies to a blocked client whose timeout has expired. It runs on the client's event loop.
func (n *Node) endWait(s *session, w *waiter) {
	n.Mu.LockDuringScript()
	defer n.Mu.Unlock()
	if s.waiting != w {
		return
	}
	gate := w.offsetShown(n)
	if w.h != nil {
		gate = s.gateOf(&batch{waitsFor: gate, needsReadIndex: s.strongReads, needsReadTime: s.freshReads})
	}
	w.countEnd(s, false)
	s.unblock()
	s.reply(w.onTimeout(), gate)
	s.conn.Loop().Post(s.resume)
	n.Publish()
}

// countEnd updates the command statistics for a wait that timed out or was interrupted.
func (w *waiter) countEnd(s *session, failed bool) {
	if failed {
		s.node.countError(unblockedText)
	}
	if w.h == nil { // the wait is not for keys; such a command was added to the statistics when it began to wait
		return
	}
	s.node.timing.countCall(s, w.h, w.args, w.spent)
	if failed {
		w.h.failed++
	}
}

const unblockedText = "UNBLOCKED client unblocked via CLIENT UNBLOCK"

func appendNull(b []byte, proto int, kind commands.Null) []byte {
	if kind == commands.NullArray {
		return resp.AppendNullArray(b, proto)
	}
	return resp.AppendNull(b, proto)
}

// unblock ends a blocked session's wait and removes it from the wait queues of its keys. The caller
// holds the engine lock.
func (s *session) unblock() {
	w := s.waiting
	if w == nil {
		return
	}
	s.waiting = nil
	if w.queued != nil {
		s.node.blocking.Remove(w.queued)
		w.countMemory(s, -1)
	}
	if w.timer != nil {
		if s.conn.Loop() == s.node.current.loop {
			w.timer.Stop()
		} else {
			s.conn.Loop().Post(func() { w.timer.Stop() })
		}
	}
}

// keyChanged records that the clients which wait for a key must be served again.
func (b *blocking) keyChanged(db int, key []byte) {
	if keys, _ := b.Keys(); keys > 0 {
		b.Changed(dbKey{db, dense.View(key)})
	}
}

// databaseChanged is like keyChanged for every key of a flushed or swapped database. A negative db means
// all databases.
func (b *blocking) databaseChanged(db int) {
	b.ChangedWhere(func(k dbKey) bool { return k.db == db || db < 0 })
}

// isDue reports whether there are clients to serve now.
func (b *blocking) isDue() bool { return b.HasReady() && !b.paused }

// serveReady runs the requests of clients whose keys have changed, in the order in which they began
// to wait. That may change further keys, whose clients then follow.
func (n *Node) serveReady() {
	if !n.blocking.isDue() {
		return
	}
	if !n.Mu.Yielded() {
		n.tick() // the keys may have expired while the command that changed them ran
	}
	n.blocking.Serve(n.alive, n.retryBlocked)
}

// retryBlocked runs a blocked client's request again if key k, which has changed, concerns it and the client may still
// run it. It reports whether the request has run.
func (n *Node) retryBlocked(s *session, k dbKey) (ran bool) {
	if w := s.waiting; !w.onNoKey && !n.canServe(k, w.keyType) {
		return false
	}
	n.links.sessions.denyJob(s)
	if s.closing || n.rejectForbidden(s) {
		return false
	}
	n.serveBlocked(s)
	return true
}

// rejectForbidden unblocks a client with a NOPERM error if the ACL no longer permits its blocked
// command, and reports whether it did.
func (n *Node) rejectForbidden(s *session) bool {
	w := s.waiting
	d := s.user.Check(w.h.cmd, w.args)
	if d.OK() {
		return false
	}
	text := noPerm(s, w.h, d)
	w.h.rejected++
	n.countError(text)
	n.denials.addRequest(s, w.h.cmd, w.args, d, acl.TopLevel)
	s.unblock()
	s.reply(resp.AppendError(nil, text), 0)
	s.conn.Loop().Post(s.resume)
	return true
}

// serveBlocked runs a blocked client's request. If the request no longer blocks, the client is unblocked
// and gets the reply.
func (n *Node) serveBlocked(s *session) {
	w, x, began := s.waiting, &n.ctx.woken, n.timing.clock
	n.current.woken = s
	x.Out, x.Proto = x.Out[:0], s.proto
	n.Unit.Begin()
	x.Begin(w.args)
	x.Store, x.DBNum, x.DB, x.User = n.Store, w.db, n.Store.DB(w.db), s.user
	w.h.data(x)
	if s.tracking != nil {
		n.tracker.remember(s, w.h.cmd, w.args)
	}
	served := x.Waiting().Keys == nil
	n.propagate(x) // replicate changes even if the client stays blocked, because XREADGROUP may have created a consumer
	if served && s.linkID != "" {
		n.Unit.Sign(replycache.Request{Link: s.linkID, Seq: s.request, Reply: x.Out}, s.keeper, false)
	}
	end := n.Unit.End()
	n.current.woken = nil
	w.spent += n.timing.elapsed(began)
	if served {
		if len(x.Out) > 0 && x.Out[0] == '-' {
			n.countFailed(w.h, x.Out, true)
		}
		n.timing.countCall(s, w.h, w.args, w.spent)
		if end > 0 {
			s.lastWrite = end
		}
		s.unblock()
		gate := max(end, n.gate.offsetShown(w.db, w.h, w.args))
		if s.strongReads {
			gate = max(gate, n.gate.readIndex())
		}
		s.reply(x.Out, gate)
		x.LetGo()
		s.conn.Loop().Post(s.resume)
	}
	s.send(n.current.afterWoken, end, 0)
	n.current.afterWoken = dense.Reuse(n.current.afterWoken)
}

// canServe reports whether a key has the type that a client waits for. It does not delete an
// expired key; the next command does.
func (n *Node) canServe(k dbKey, kind store.Type) bool {
	n.Store.SetExpiry(store.ExpiryHide)
	defer n.refreshFlags()
	return n.Store.DB(k.db).Holds([]byte(k.key), kind)
}

// unblockAll ends the wait of every blocked client that can be interrupted, when the node's role
// changes. Clients receive text as an error. A proxy is told that the command was not executed, so
// that it can send the command to another node.
func (t *clientTable) unblockAll(text string) {
	for s := range t.all.Values {
		if s.waiting == nil || s.waiting.onTimeout == nil {
			continue
		}
		s.waiting.countEnd(s, true)
		s.unblock()
		if s.native {
			s.refusedWith = readOnlyText
			s.send(protocol.AppendRefused(nil, s.refusedWith), 0, 1)
		} else {
			s.reply(resp.AppendError(nil, text), 0)
		}
		s.conn.Loop().Post(s.resume)
	}
}

// refuseBlockedWriters ends the waits of BLPOP and its like in a group that has stopped taking writes. They would
// otherwise consume what arrives from the new primary.
func (t *clientTable) refuseBlockedWriters() {
	if t.IsPrimary() {
		return
	}
	for s := range t.all.Values {
		if w := s.waiting; w != nil && len(w.keys) > 0 && w.h.cmd.Has(command.Write) {
			w.countEnd(s, true)
			s.unblock()
			s.reply(resp.AppendError(nil, notPrimaryText), 0)
			s.conn.Loop().Post(s.resume)
		}
	}
}
