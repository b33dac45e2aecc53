package backend

import (
	"bytes"
	"strings"
	"time"

	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/repl/replycache"
	"holdfast/backend/internal/role"
	"holdfast/backend/resp"
)

// exec validates and executes a request. Every client request passes through it. A check that fails appends
// its own error reply.
func (n *Node) exec(s *session, x *commands.Ctx, args [][]byte) {
	h := n.commands.lookup(args)
	s.last = h // recorded as the client's last command even if it is refused or queued by MULTI
	switch {
	case s.refusedWith != "":
		refuse(x, s.refusedWith)
	case h == nil && !s.native && resp.IsHTTP(args[0]): // a proxy of an earlier release forwards such a request on a connection that clients share
		s.closing = true
	case h == nil:
		n.fail(s, x, n.commands.unknownCommand(args))
	case !h.cmd.ArityOK(len(args)):
		h.rejected++
		n.fail(s, x, wrongArity(h.cmd))
	case n.fastPath && s.plain():
		n.call(s, x, h, args)
	case !n.admit(s, x, h, args):
		h.rejected++
	case s.multi != nil && !endsQueue(h.cmd):
		if !s.multi.aborted { // an aborted transaction never runs, so its commands need not be stored
			before := s.multi.bytes
			s.multi.queue(h, n.scripts.facts(h, args), args)
			s.bufferedBytes.Add(int64(s.multi.bytes - before))
		}
		x.Simple("QUEUED")
	case (s.reach.epoch != 0 || s.linkExpired) && n.Role.Kind == role.Replica:
		callFresh(s, x, h, args)
	case n.expiry.grace.covers(h.cmd):
		s.callHidingExpired(x, h, args)
	default:
		n.call(s, x, h, args)
	}
}

// plain reports whether the session is authenticated, has no ACL restrictions, and is neither inside
// MULTI nor subscribed.
func (s *session) plain() bool {
	return s.authed && s.user.Unrestricted() && s.multi == nil && s.subs == nil
}

// fail replies with an error for a command that was not executed. Inside MULTI, it makes the later EXEC
// fail. A rejected EXEC discards the transaction.
func (n *Node) fail(s *session, x *commands.Ctx, text string) {
	n.refusals.count(text)
	if s.last != nil && s.last.cmd.Name == "exec" {
		s.endMulti()
		s.unwatch()
		text = execAbort + strings.TrimPrefix(text, "ERR ")
	}
	if s.multi != nil {
		s.multi.aborted = true
	}
	n.countError(text)
	x.Err(text)
}

// errorKinds bounds how many error codes are counted, since scripts can invent any.
const errorKinds = 128

// countError counts an error reply under its code.
func (n *Node) countError(text string) {
	code, _, _ := strings.Cut(text, " ")
	if _, known := n.errors[code]; known || len(n.errors) < errorKinds {
		n.errors[code]++
	}
	if strings.HasPrefix(strings.TrimPrefix(text, execAbort), "OOM ") {
		n.memory.NoteRefusal(time.Now())
	}
	n.Counters.Errors++
}

// call runs a command. All of the command's changes are replicated as one unit, which replicas apply
// atomically. For EXEC and scripts, the unit includes the changes of every command that they run.
func (n *Node) call(s *session, x *commands.Ctx, h *handler, args [][]byte) {
	if !h.observes {
		n.rest.disturb()
	}
	if h.scripts && runsScript(s, h.cmd) {
		n.scripts.run(s, x, h, args)
		return
	}
	n.callInUnit(s, x, h, args)
}

func (n *Node) callInUnit(s *session, x *commands.Ctx, h *handler, args [][]byte) {
	s.last = h
	n.Unit.Begin()
	began, before := n.timing.clock, len(x.Out)
	link, seq := s.linkID, s.request // saved now, because the proxy's connection may end while a slow script runs
	if s.noTouch && h.cmd.Name != "touch" {
		n.Store.SetTouch(false)
		n.run(s, x, h, args)
		n.Store.SetTouch(true)
	} else {
		n.run(s, x, h, args)
	}
	n.timing.turns.Commands += n.timing.clock - began
	if link != "" && !n.Unit.Empty() && x.Waiting().Keys == nil { // a blocked XREADGROUP may have created its consumer, but has no reply yet and can be sent again
		if x.Splices.Bytes() > 0 {
			x.Inline(before) // copy large values into x.Out, because the reply cache needs the whole reply
		}
		reply := x.Out[before:]
		if len(reply) == 0 && h.cmd.ID == flushAllID { // its reply follows when the snapshot is saved
			reply = okReply
		}
		n.Unit.Sign(replycache.Request{Link: link, Seq: seq, Reply: reply}, s.keeper, h.data != nil)
	}
	if end := n.Unit.End(); end > 0 {
		s.batch.waitsFor, s.lastWrite = max(s.batch.waitsFor, end), end
	} else if s.waiting == nil {
		if n.Unit.Keys.Pending(s.batch.waitsFor) {
			s.waitForShown(h, args)
		}
		s.noteCommand(h, args)
	}
}

// run executes a command and adds its changes to the replication unit that the caller has begun. EXEC and scripts call
// it for each of their commands.
func (n *Node) run(s *session, x *commands.Ctx, h *handler, args [][]byte) {
	if n.clients.monitors.Len() > 0 {
		if h.cmd.Name == "exec" { // MONITOR shows EXEC after its commands
			defer n.clients.feedMonitors(s, false, h.cmd, args)
		} else {
			n.clients.feedMonitors(s, x == &n.ctx.script, h.cmd, args)
		}
	}
	began := n.timing.clock
	before, counted := len(x.Out), n.Counters.Errors
	x.Begin(args)
	x.Store, x.DBNum, x.DB, x.User = n.Store, s.db, n.Store.DB(s.db), s.user
	if h.session != nil {
		s.runCommand(x, h)
		if x.WasInterrupted() {
			x.RefuseReply(before)
		}
	} else {
		touches := x.Store.Touches()
		h.data(x)
		if n.memory.Wanted > 0 {
			n.memory.Retry(x, h.data, before, x == &n.ctx.client)
		}
		if x.Store.Touches() == touches && x.Dirty() == 0 && h.cmd.Has(command.Write) {
			// A write usually counts its access when it changes the key. As in Redis, a refused one counts too.
			h.cmd.Keys(args, func(i int, _ command.KeyFlags) { x.DB.Access(args[i]) })
		}
		if x.CutShort() {
			x.RefuseReply(before)
		}
		if s.tracking != nil {
			n.tracker.remember(s, h.cmd, args)
		}
		n.propagate(x)
		if w := x.Waiting(); w.Keys != nil {
			n.blocking.block(s, h, args, w)
			s.waiting.spent = n.timing.elapsed(began)
			return
		}
	}
	if s.confirmsNoOp(h, args) {
		s.batch.needsReadIndex = true
	}
	if n.memory.Outgrown() {
		n.memory.Remeasure()
	}
	if len(x.Out) > before && x.Out[before] == '-' {
		n.countFailed(h, x.Out[before:], n.Counters.Errors == counted)
	}
	n.timing.countCall(s, h, args, n.timing.elapsed(began))
}

// hasWritten reports whether the command that has just run in x has changed data, users or settings, or has
// published a message. A script does so only through its commands.
func (h *handler) hasWritten(x *commands.Ctx) bool {
	if h.session == nil {
		return x.Dirty() > 0
	}
	return !h.scripts && (h.cmd.Has(command.Write) || mayReplicate(h.cmd) || storesSetup(h.cmd))
}

// runCommand runs a command that needs the session. Changes of users and settings run although the append-only file
// fails, because the repair may need them, but one whose reply would wait for that file is not acknowledged.
// SCRIPT LOAD is exempt, since reads need it and clients expect NOSCRIPT.
func (s *session) runCommand(x *commands.Ctx, h *handler) {
	aof := &s.node.aof
	if !aof.Bypassed() || !storesSetup(h.cmd) {
		h.session(s, x)
		return
	}
	before, earlier := len(x.Out), s.batch.waitsFor
	s.batch.waitsFor = 0
	if h.session(s, x); s.batch.waitsFor > 0 && aof.Bypassed() {
		x.Truncate(before)
		x.Err(unsyncedText(aof.Err()))
	}
	s.batch.waitsFor = max(s.batch.waitsFor, earlier)
}

// storesSetup reports whether c may change the users or settings that the append-only file keeps.
func storesSetup(c *command.Command) bool {
	switch c.Full {
	case "acl|setuser", "acl|deluser", "acl|load", "config|set", "holdfast|config":
		return true
	}
	return false
}

// countFailed counts a command that returned an error. isNew is false if a script passed on the error
// of one of its commands, in which case the error statistics already include it.
func (n *Node) countFailed(h *handler, reply []byte, isNew bool) {
	h.failed++
	if isNew {
		line, _, _ := bytes.Cut(reply[1:], crlf)
		if n.countError(string(line)); h.cmd.Has(command.Write) { // no command that runs a script has this flag
			n.refusals.count(string(line))
		}
	}
}

var crlf = []byte("\r\n")

// propagate queues a command for replication: the replacement commands that its handler supplied, or else
// the command itself.
func (n *Node) propagate(x *commands.Ctx) {
	e := x.Effects()
	n.saves.AddChanges(int64(x.Dirty()))
	if !n.Unit.Leads && !n.applying && x.Dirty() > 0 { // a client has written to a replica
		n.backup.NoteUnrecorded()
		n.watchProof.NoteUnrecorded()
		n.copy.NoteChange()
	}
	n.accesses.own.EndCommand(x.Dirty(), n.Unit.Leads && !n.muted && !e.IsResult())
	borrow := x == &n.ctx.client && !n.InExec // the arguments need no copy if no other command runs before they are replicated
	switch {
	case n.muted:
	case e.Replace():
		e.Each(func(args [][]byte) { n.Unit.AddEffect(x.DBNum, args, borrow) })
	case x.Dirty() > 0:
		n.Unit.AddRequest(x.DBNum, x.Args, borrow)
		if x == &n.ctx.script {
			n.Unit.NoteReply(x.Out)
		}
	}
}
