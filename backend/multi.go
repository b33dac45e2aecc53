package backend

import (
	"holdfast/backend/command"
	"holdfast/backend/dense"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/maxmemory"
	"holdfast/backend/internal/store"
	"holdfast/backend/netio/bufpool"
)

// transaction holds the requests that MULTI queues.
type transaction struct {
	requests []queued
	bytes    int
	aborted  bool // a request was refused, so EXEC must fail
	scripted bool // at least one request in the transaction runs a script
}

type queued struct {
	h      *handler
	facts  *command.Command // the command's flags, which decide whether it may run
	args   [][]byte
	buffer []byte // backing memory of args
}

// queue adds a request to the transaction. It copies the arguments, because they point into the
// network buffer.
func (t *transaction) queue(h *handler, facts *command.Command, args [][]byte) {
	t.bytes += copiedSize(args)
	t.scripted = t.scripted || h.scripts
	var own requestCopy
	own.set(args)
	t.requests = append(t.requests, queued{h, facts, own.list, own.bytes})
}

// endMulti discards the transaction, if there is one.
func (s *session) endMulti() {
	s.bufferedBytes.Add(-int64(s.queuedBytes()))
	s.multi = nil
}

// wordOverhead is the memory in bytes that each argument of a copied request takes in addition to its
// contents.
const wordOverhead = 24

// copiedSize returns the memory in bytes of a copy of a request.
func copiedSize(args [][]byte) (size int) {
	for _, a := range args {
		size += len(a) + wordOverhead
	}
	return size
}

// copyWords copies a request into one piece of memory.
func copyWords(args [][]byte) [][]byte {
	var own requestCopy
	own.set(args)
	return own.list
}

// endsQueue reports whether a command runs immediately inside MULTI instead of being queued.
func endsQueue(c *command.Command) bool {
	switch c.Name {
	case "exec", "discard", "multi", "watch", "quit", "reset":
		return true
	}
	return false
}

var transactionRows = []row{
	{"multi", multi},
	{"exec", exec},
	{"discard", discard},
	{"watch", watch},
	{"unwatch", func(s *session, x *commands.Ctx) { s.unwatch(); x.OK() }},
}

func multi(s *session, x *commands.Ctx) {
	if s.multi != nil {
		x.Err("ERR MULTI calls can not be nested")
		return
	}
	s.multi = new(transaction)
	x.OK()
}

func discard(s *session, x *commands.Ctx) {
	if s.multi == nil {
		x.Err("ERR DISCARD without MULTI")
		return
	}
	s.endMulti()
	s.unwatch()
	x.OK()
}

// exec implements EXEC. The queued commands are replicated atomically. The transaction ends and all
// keys are unwatched, whether or not the commands run.
func exec(s *session, x *commands.Ctx) {
	t, changed, watched := s.multi, s.watchBroken(), s.watch.keys.Len() > 0
	if t == nil {
		x.Err("ERR EXEC without MULTI")
		return
	}
	s.endMulti()
	s.unwatch()
	n := s.node
	switch {
	case t.aborted:
		x.Err("EXECABORT Transaction discarded because of previous errors.")
		return
	case changed:
		s.waitForAll()
		s.noteRead()
		x.NullArray()
		return
	case s.refusedAtExec(x, t):
		return
	}
	canWait := x.CanWait
	x.CanWait = false
	n.InExec = true
	x.Array(len(t.requests))
	for _, q := range t.requests {
		if text := s.refusesQueued(q); text != "" {
			q.h.rejected++
			n.countError(text)
			x.Err(text)
			continue
		}
		n.run(s, x, q.h, q.args)
		if q.h.hasWritten(x) {
			n.readLimit.NoteWrite()
		}
		if n.Unit.Keys.Pending(s.batch.waitsFor) {
			s.waitForShown(q.h, q.args)
		}
		s.noteCommand(q.h, q.args)
		x.Proto = s.proto
	}
	if watched { // a successful EXEC tells the client that the watched keys are unchanged; like any read, it must wait until replicas have acknowledged earlier writes
		s.waitForAll()
		s.noteRead()
	}
	n.InExec = false
	n.readLimit.Reset()
	n.pause.endExec()
	x.CanWait = canWait
	x.Begin(nil) // clear the last command's changes, which are already queued for replication
	for _, q := range t.requests {
		bufpool.Put(q.buffer)
	}
}

// refusesQueued returns an error if a request of the running transaction must not be executed, or "".
// Earlier requests may have changed the user's rights, or used up the memory or the time.
func (s *session) refusesQueued(q queued) string {
	n := s.node
	if text := n.watchdog.Refusal(); text != "" {
		return text
	}
	if text := n.forbidsQueued(s, q); text != "" {
		return text
	}
	if n.memory.Short && q.facts.Has(command.DenyOOM) {
		return maxmemory.ShortText
	}
	return n.refusesPart(q.facts, q.args)
}

const execAbort = "EXECABORT Transaction discarded because of: "

// refusedAtExec refuses the whole transaction if the node can no longer run one of its requests.
func (s *session) refusedAtExec(x *commands.Ctx, t *transaction) bool {
	n := s.node
	if n.fastPath {
		return false
	}
	n.makeRoomFor(s, x)
	for _, q := range t.requests {
		text := s.routing(q.h, q.facts)
		if text != "" && s.native {
			n.refuseRouting(s, x, text)
			return true
		}
		if text == "" {
			text = n.unavailable(q.facts)
		}
		if text != "" {
			x.Err(execAbort + text)
			return true
		}
	}
	return false
}

// watchSet holds the keys that a session watches.
type watchSet struct {
	keys   dense.Map[dbKey, bool] // for each watched key, whether it existed when WATCH was called
	broken bool                   // a watched key was changed
	since  uint64                 // on a link, the least offset of the next mark (rewatch.go)
}

// dbKey identifies a key and its database.
type dbKey struct {
	db  int
	key string
}

func watch(s *session, x *commands.Ctx) {
	if s.multi != nil {
		x.Err("ERR WATCH inside MULTI is not allowed")
		return
	}
	if !s.watch.broken {
		for _, key := range x.Args[1:] {
			s.watchKey(dbKey{s.db, string(key)})
			s.watch.since = max(s.watch.since, s.node.Unit.Keys.Of(s.db, key))
		}
	}
	if s.native && s.node.Role.Managed { // the mark must survive a failover
		s.batch.waitsFor = max(s.batch.waitsFor, s.node.Unit.Keys.Unconfirmed(s.watch.since))
	}
	x.OK()
}

func (s *session) watchKey(k dbKey) {
	if s.watch.keys.Has(k) {
		return
	}
	n := s.node
	s.watch.keys.Put(k, n.alive(k))
	s.countName(len(k.key), 1)
	n.watchers.Add(k, s)
}

func (s *session) unwatch() {
	for k := range s.watch.keys.Keys {
		s.countName(len(k.key), -1)
		s.node.watchers.Remove(k, s)
	}
	s.watch = watchSet{}
}

// watchBroken reports whether a watched key was changed or has expired.
func (s *session) watchBroken() bool {
	if s.watch.broken {
		return true
	}
	for k, was := range s.watch.keys.All {
		if was && !s.node.alive(k) {
			return true
		}
	}
	return false
}

// alive reports whether a key exists. It does not delete an expired key, because it is called in
// the middle of other commands.
func (n *Node) alive(k dbKey) bool {
	n.Store.SetExpiry(store.ExpiryHide)
	defer n.refreshFlags()
	return n.Store.DB(k.db).Has([]byte(k.key))
}

// touched marks the transactions that watch a key as failed. Deleting a key that had already expired at
// WATCH does not count as a change.
func (n *Node) touched(db int, key []byte, wasGone bool) {
	k := dbKey{db, dense.View(key)}
	for s := range n.watchers.Of(k).All {
		if !wasGone || s.watch.keys.Get(k) {
			s.watch.broken = true
		}
	}
}

// touchedAll is called after FLUSHALL, SWAPDB and a full resync. It makes EXEC fail for each client
// that watches a key in db (in any database if db is negative), provided that the key existed at WATCH
// or exists now (Redis: multi.c, touchAllWatchedKeysInDb).
func (n *Node) touchedAll(db int) {
	n.blocking.databaseChanged(db)
	n.touchAllKeys()
	for k, all := range n.watchers.All {
		if db >= 0 && k.db != db {
			continue
		}
		now := n.alive(k)
		for s := range all.All {
			s.watch.broken = s.watch.broken || now || s.watch.keys.Get(k)
		}
	}
}
