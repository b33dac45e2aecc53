package backend

import (
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/internal/clients/rename"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/commands/commanddocs"
	"holdfast/backend/internal/group/features"
	"holdfast/backend/internal/latency"
)

// maxCommands is the size of the handler table. command.Count is not a constant, so New checks at run
// time that all commands fit.
const maxCommands = 512

// commandTable finds the handlers of commands.
type commandTable struct {
	handlers [maxCommands]handler                 // by command ID
	byKind   [len(commandKinds)]latency.Histogram // call durations by kind of command, for /metrics
	renames  rename.Table
}

// handler holds a command's implementation and statistics. The implementation is in the data field if
// the command only accesses the keyspace, and in the session field if it needs the client or the node.
type handler struct {
	cmd     *command.Command
	data    commands.Handler
	session func(s *session, x *commands.Ctx)
	scripts bool // the command may run a script
	shows   scope
	newer   func(args [][]byte) bool // see features.NewerForm

	fast     bool // the command has Redis's "fast" flag; used by the latency monitor
	unlogged bool // the slow log leaves the command out
	observes bool // the command only monitors (such as INFO), so it does not keep the node from counting as idle
	mayCheck bool // see protocol.MayCheck

	calls    int64
	rejected int64         // calls that were refused
	failed   int64         // calls that have returned an error
	nanos    int64         // total duration of all calls, in nanoseconds
	times    latency.Times // distribution of the call durations
	ofKind   *latency.Histogram
}

// row maps a command name to its handler.
type row struct {
	name string
	run  func(s *session, x *commands.Ctx)
}

// register fills the table of handlers. It panics if a row names an unknown command.
func (t *commandTable) register() {
	for _, c := range command.All {
		for _, c := range append([]*command.Command{c}, c.Subs...) {
			t.handlers[c.ID].setFacts(c)
			t.handlers[c.ID].newer = features.NewerForm(c)
			t.handlers[c.ID].ofKind = &t.byKind[kindOf(c)]
		}
	}
	find := func(name string) *handler {
		c := command.Named(name)
		if c == nil {
			panic("command missing from the command table: " + name)
		}
		return &t.handlers[c.ID]
	}
	for _, r := range commands.Rows() {
		find(r.Name).data = r.Run
	}
	for _, rows := range [][]row{connectionRows, clientRows, trackingRows, slowlogRows, latencyRows, absentRows, transactionRows, pubsubRows, serverRows, configRows, aclRows,
		commandRows, migrateRows, flushRows, replicationRows, failoverRows, nativeRows, scriptRows, debugRows, memoryRows, helpRows, saveRows, aofRows, functionRows} {
		for _, r := range rows {
			find(r.name).session = r.run
		}
	}
	for _, name := range scriptCommands {
		find(name).scripts = true
	}
}

// resolve returns the command that a request names, taking rename-command into account.
func (t *commandTable) resolve(args [][]byte) *command.Command {
	if t.renames != nil {
		return t.renames.Find(args)
	}
	return command.Find(args)
}

// lookup finds the handler of a client's request, nil if there is no such command. It replaces a
// renamed command in args by its real name.
func (t *commandTable) lookup(args [][]byte) *handler {
	if t.renames == nil {
		return t.lookupReal(args)
	}
	h := t.handlerOf(t.resolve(args), args)
	if h != nil {
		rename.RestoreName(h.cmd, args)
	}
	return h
}

// lookupReal returns the handler of a request, or nil. Unlike lookup, it ignores rename-command.
func (t *commandTable) lookupReal(args [][]byte) *handler {
	return t.handlerOf(command.Find(args), args)
}

// lookupReplayed returns the handler of a request from the master or the append-only file, or nil.
func (t *commandTable) lookupReplayed(args [][]byte) *handler {
	if h := t.lookupReal(args); h != nil {
		return h
	}
	if run := commands.ReplayOnly(args); run != nil {
		h := t.handlers[command.Named("xack").ID] // these commands have no rows; XACK has the same key and flags
		h.data, h.times = run, latency.Times{}
		return &h
	}
	return t.lookup(args) // a Redis with renamed commands sends the new names
}

// replayedCommand is like lookupReplayed, but returns the command's description.
func (t *commandTable) replayedCommand(args [][]byte) *command.Command {
	if h := t.lookupReplayed(args); h != nil {
		return h.cmd
	}
	return nil
}

func (t *commandTable) handlerOf(c *command.Command, args [][]byte) *handler {
	if c == nil || c.Subs != nil && len(args) > 1 { // an unknown subcommand
		return nil
	}
	h := &t.handlers[c.ID]
	if h.data == nil && h.session == nil {
		return nil
	}
	return h
}

func wrongArity(c *command.Command) string {
	return "ERR wrong number of arguments for '" + c.Full + "' command"
}

func (t *commandTable) unknownCommand(args [][]byte) string {
	if c := t.resolve(args[:1]); c != nil && c.Subs != nil && len(args) > 1 {
		return "ERR unknown subcommand '" + clip(args[1]) + "'. Try " + strings.ToUpper(c.Name) + " HELP."
	} else if c != nil && c.Subs != nil {
		return wrongArity(c)
	}
	var b strings.Builder
	b.WriteString("ERR unknown command '" + clip(args[0]) + "', with args beginning with: ")
	for _, a := range args[1:] {
		if b.Len() > 128 {
			break
		}
		b.WriteString("'" + clip(a) + "' ")
	}
	return b.String()
}

func clip(b []byte) string { return string(b[:min(len(b), 128)]) }

// endsPause reports whether a request ends CLIENT PAUSE and must therefore not be paused itself.
func (t *commandTable) endsPause(args [][]byte) bool {
	c := t.resolve(args)
	return c != nil && (c.Full == "client|unpause" || c.Name == "shutdown")
}

var commandRows = []row{
	{"command", byManual(commanddocs.Manual.All)},
	{"command|count", byManual(commanddocs.Manual.Count)},
	{"command|list", byManual(commanddocs.Manual.List)},
	{"command|info", byManual(commanddocs.Manual.Info)},
	{"command|docs", byManual(commanddocs.Manual.Docs)},
	{"command|getkeys", byManual(func(m commanddocs.Manual, x *commands.Ctx) { m.Keys(x, false) })},
	{"command|getkeysandflags", byManual(func(m commanddocs.Manual, x *commands.Ctx) { m.Keys(x, true) })},
}

// helpRows registers the HELP subcommands of container commands such as CLIENT. DEBUG HELP is
// registered separately, in debugDataCommands.
var helpRows = func() (all []row) {
	for _, container := range commanddocs.Helped() {
		if c := command.Named(container + "|help"); c != nil {
			all = append(all, row{c.Full, onData(commanddocs.Help(container))})
		}
	}
	return all
}()

// byManual adapts a method of the command documentation to a command handler.
func byManual(tell func(commanddocs.Manual, *commands.Ctx)) func(*session, *commands.Ctx) {
	return func(s *session, x *commands.Ctx) { tell(s.node.commands.manual(), x) }
}

func (t *commandTable) manual() commanddocs.Manual {
	return commanddocs.Manual{Runs: t.runs, Find: func(request [][]byte) *command.Command {
		if h := t.lookup(request); h != nil {
			return h.cmd
		}
		return nil
	}}
}

// runs reports whether this node can run a command, or one of its subcommands.
func (t *commandTable) runs(c *command.Command) bool {
	if t.renames.Disables(c) {
		return false
	}
	h := &t.handlers[c.ID]
	if h.data != nil || h.session != nil {
		return true
	}
	for _, sub := range c.Subs {
		if t.runs(sub) {
			return true
		}
	}
	return false
}

// Redis error texts that several commands of this package share.
const (
	errSyntax = "ERR syntax error"
	errNotInt = "ERR value is not an integer or out of range"
)

func errUnknownSub(container, sub string) string {
	return "ERR unknown subcommand or wrong number of arguments for '" + sub + "'. Try " + container + " HELP."
}
