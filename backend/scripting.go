package backend

import (
	"bytes"
	"strings"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/enginelock"
	"holdfast/backend/internal/group/groupsetup"
	"holdfast/backend/internal/maxmemory"
	"holdfast/backend/internal/script"
)

var scriptRows = []row{
	{"eval", eval(script.Request{})},
	{"eval_ro", eval(script.Request{ReadOnly: true})},
	{"evalsha", eval(script.Request{BySHA: true})},
	{"evalsha_ro", eval(script.Request{BySHA: true, ReadOnly: true})},
	{"script|load", scriptCommand},
	{"script|show", scriptCommand},
	{"script|exists", scriptCommand},
	{"script|flush", scriptFlush},
	{"script|kill", kill(script.Script)},
	{"script|debug", scriptDebug},
	{"script|help", scriptCommand},
}

// eval returns the handler of EVAL or one of its variants. The changes that the script makes are
// replicated as one transaction.
func eval(req script.Request) func(*session, *commands.Ctx) {
	return func(s *session, x *commands.Ctx) {
		req, n := req, s.node
		h := scriptHost{s: s, db: s.db}
		req.Args, req.Proto, req.FromMaster = x.Args, s.proto, h.obeys()
		if f, ok := n.scripts.declaredFlags(req); ok {
			if text := h.declared(f); text != "" {
				x.Err(text)
				return
			}
		}
		if s.debugMode != debugNo {
			s.evalDebugged(x, &h, req)
		} else {
			x.Out = n.scripts.Eval(&h, req, x.Out)
		}
		n.afterScript()
	}
}

// afterScript undoes redis.set_repl and releases the buffers that the script's commands used.
func (n *Node) afterScript() {
	n.muted = false
	n.ctx.script.LetGo()
	if !n.InExec {
		n.readLimit.Reset()
	}
}

// kill implements SCRIPT KILL and FUNCTION KILL.
func kill(k script.Kind) func(*session, *commands.Ctx) {
	return func(s *session, x *commands.Ctx) {
		if problem := s.node.scripts.Kill(k); problem != "" {
			x.Err(problem)
			return
		}
		s.node.clients.endDebugging()
		x.OK()
	}
}

// obeys reports whether the script is replayed from the master or the append-only file. Such a script
// must run regardless of this node's state.
func (h *scriptHost) obeys() bool { return h.s == &h.s.node.origin }

// declared checks the flags that a script declares, such as no-writes, against the node's state. It
// returns an error text if the script cannot run at all, or "". For a script without declared flags,
// each command is checked as it runs instead (Redis: script.c, scriptPrepareForRun).
func (h *scriptHost) declared(f script.Flags) string {
	n := h.s.node
	switch {
	case h.obeys():
		return ""
	case f.Compat && n.stale():
		return staleText
	case f.Compat:
		return ""
	}
	h.free = f.AllowOOM
	facts := declaredFacts(f)
	if text := n.routing(facts); text != "" {
		return text
	}
	return n.unavailable(facts)
}

// scriptHost implements script.Host: it runs a script's commands on the node.
type scriptHost struct {
	s    *session
	db   int  // database that the script uses; a SELECT in the script does not affect the calling client
	free bool // the script declares allow-oom

	found *handler // handler of the command most recently looked up by scriptHost.Find

	wrote bool // the script has written, so maxmemory must not stop it partway

	unwatched time.Duration // the time in commands since the last call of Interrupt
}

// Find returns the command that args names, taking rename-command into account. It replaces a renamed
// command's name in args with the original name.
func (h *scriptHost) Find(args [][]byte) *command.Command {
	if h.found = h.s.node.commands.lookup(args); h.found == nil {
		return nil
	}
	return h.found.cmd
}

// Call runs the command that Find has found.
func (h *scriptHost) Call(args [][]byte, proto int, atOnce bool) []byte {
	n, x := h.s.node, &h.s.node.ctx.script
	x.Out, x.Proto, x.Now, x.Replaying = x.Out[:0], proto, n.DataNow, h.obeys()
	h.wrote = h.wrote || h.found.cmd.Has(command.Write)
	outer := h.s.db
	h.s.db = h.db
	if !atOnce {
		n.timing.clock = n.Uptime() // restart the clock, so that the command's duration excludes time spent in Lua
	}
	h.beginWork()
	began := n.timing.clock
	n.run(h.s, x, h.found, args)
	h.db, h.s.db = h.s.db, outer
	if h.found.hasWritten(x) {
		n.readLimit.NoteWrite()
	}
	if x.WasInterrupted() {
		n.scripts.End(n.readLimit.Refusal())
	} else if h.unwatched += min(time.Duration(n.timing.clock-began), mostPerCommand); h.unwatched > busySlice {
		h.interruptAfterCommands()
	}
	return x.Out
}

// mostPerCommand caps what one command adds to scriptHost.unwatched. As in Redis, a script with only a few slow commands
// then delays other clients, and does not make their requests fail with -BUSY.
const mostPerCommand = busySlice / 4

// interruptAfterCommands calls Interrupt for a script that spends its time in commands. The interpreter counts only
// steps, so such a script would run for minutes before it pauses for -BUSY and SCRIPT KILL.
func (h *scriptHost) interruptAfterCommands() {
	n := h.s.node
	what, _ := n.scripts.Running()
	h.Interrupt(time.Since(what.Started))
	n.timing.clock = n.Uptime() // a pause must not count toward the next command
}

// beginWork records that the script makes progress, so that only one of its commands at a time counts toward
// busy-command-limit.
func (h *scriptHost) beginWork() {
	work := enginelock.Command
	if h.obeys() {
		work = enginelock.Stream
	}
	h.s.node.Mu.Begin(work)
}

// Refuses returns an error text if a script may not run a command, or "". The checks come in Redis's
// order (script.c, scriptCall). Once the script has written, limits such as maxmemory no longer stop
// it, but ACL rules and a lack of memory on the machine still do.
func (h *scriptHost) Refuses(c *command.Command, args [][]byte, readOnly bool) string {
	n := h.s.node
	if !h.obeys() {
		if !c.Has(command.Stale) && n.stale() {
			return "ERR Can not execute the command on a stale replica"
		}
		if d := h.s.user.Check(c, args); !d.OK() {
			n.denials.addRequest(h.s, c, args, d, acl.InScript)
			return "ERR ACL failure in script: " + d.Text(h.s.user, c)
		}
	}
	if readOnly && (c.Has(command.Write) || mayReplicate(c)) {
		return script.ReadOnlyText
	}
	if h.obeys() {
		return ""
	}
	if text := n.routing(c); text != "" {
		return text
	}
	if text := n.refusesPart(c, args); text != "" {
		return text
	}
	text := n.unavailable(c)
	if text == maxmemory.ShortText || text != "" && !h.wrote && !(text == oomText && h.free) {
		return text
	}
	return ""
}

// Refused counts a script's command that was refused.
func (h *scriptHost) Refused(c *command.Command, text string) {
	n := h.s.node
	n.countError(text)
	n.refusals.count(text)
	if c != nil {
		n.commands.handlers[c.ID].rejected++
	}
}

// Allowed reports whether the script's ACL user may run a command. With the wrong number of arguments
// the keys cannot be identified, so only an unrestricted user is allowed.
func (h *scriptHost) Allowed(args [][]byte) bool {
	c := command.Find(args)
	if !c.ArityOK(len(args)) {
		return h.s.user.Unrestricted()
	}
	return h.s.user.Check(c, args).OK()
}

// SetRepl implements redis.set_repl, whose effect lasts until the script ends. Turning replication off
// also keeps the writes out of the append-only file, which gets the same stream as the replicas. A
// node that sentinels manage ignores the call and replicates everything. Otherwise a failover would
// lose acknowledged writes.
func (h *scriptHost) SetRepl(_, replicas bool) {
	n := h.s.node
	n.muted = !replicas && !n.Role.Managed
}

// Log writes a line of a script to the log.
func (h *scriptHost) Log(level int, text string) {
	if level >= 3 {
		h.s.node.Log.Warn(text)
		return
	}
	h.s.node.Log.Info(text)
}

// Interrupt is called regularly while a script runs.
func (h *scriptHost) Interrupt(ran time.Duration) {
	n := h.s.node
	h.unwatched = 0
	n.scripts.onProgress(h.obeys() && n.applying, ran)
	h.beginWork()
}

func scriptCommand(s *session, x *commands.Ctx) { x.Out = s.node.scripts.Command(x.Args, x.Out) }

func scriptFlush(s *session, x *commands.Ctx) {
	n, before := s.node, len(x.Out)
	scriptCommand(s, x)
	if n.setup.Leads() && x.Out[before] != '-' {
		n.setup.Announce(groupsetup.Change{Key: groupsetup.Key{Kind: groupsetup.Flush}})
	}
}

// facts returns the command description whose flags decide whether a request may run. Usually this is
// h.cmd. For a script that declares flags such as no-writes, it is a pseudo-command with the
// equivalent command flags (Redis: script.c, scriptFlagsToCmdFlags).
func (r *scriptRunner) facts(h *handler, args [][]byte) *command.Command {
	if !h.scripts || h.cmd.Name == "exec" || !h.cmd.ArityOK(len(args)) {
		return h.cmd
	}
	var f script.Flags
	var ok bool
	if strings.HasPrefix(h.cmd.Name, "fcall") {
		f, ok = r.FunctionFlags(args[1])
	} else {
		f, ok = r.declaredFlags(script.Request{Args: args, BySHA: strings.HasPrefix(h.cmd.Name, "evalsha")})
	}
	if !ok || f.Compat {
		return h.cmd
	}
	return declaredFacts(f)
}

// declaredFlags returns the flags that a script declares. ok is false if there is no such script.
func (r *scriptRunner) declaredFlags(req script.Request) (f script.Flags, ok bool) {
	if req.BySHA || bytes.HasPrefix(req.Args[1], []byte("#!")) {
		return r.Flags(req)
	}
	return script.Flags{Compat: true}, true
}

// Each of these bits is one property of a script. Combined, they form an index into the table
// scriptFacts.
const (
	factWrites = 1 << iota
	factMemory
	factStale
	allFacts = 1 << iota
)

// scriptFacts holds a pseudo-command for each combination of script flags, so that the checks for
// ordinary commands can also decide whether a script may run.
var scriptFacts = func() (all [allFacts]command.Command) {
	for i := range all {
		c := &all[i]
		c.Name, c.Full = "script", "script"
		for bit, flag := range map[int]command.Flags{factWrites: command.Write, factMemory: command.DenyOOM, factStale: command.Stale} {
			if i&bit != 0 {
				c.Flags |= flag
			}
		}
	}
	return all
}()

func declaredFacts(f script.Flags) *command.Command {
	i := 0
	if !f.NoWrites {
		i |= factWrites
		if !f.AllowOOM {
			i |= factMemory
		}
	}
	if f.AllowStale {
		i |= factStale
	}
	return &scriptFacts[i]
}
