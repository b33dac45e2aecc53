package backend

import (
	"fmt"
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/commands/commanddocs"
	"holdfast/backend/internal/commands/debugcmd"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/store"
	"holdfast/backend/resp"
)

var debugRows = []row{{"debug", debug}}

const debugRefused = "ERR DEBUG command not allowed. If the enable-debug-command option is set to \"local\", you can run it from a local connection, " +
	"otherwise you need to set this option in the configuration file, and then restart the server."

// debugState holds what subcommands of DEBUG have set. The engine lock guards it.
type debugState struct {
	noActiveExpiry bool // SET-ACTIVE-EXPIRE 0: expired keys are deleted only when accessed
	sessions       int  // number of Lua debugger sessions that run on a copy of the data
}

// debugCommand is a DEBUG subcommand. arity counts the arguments after DEBUG; a negative value is a
// minimum.
type debugCommand struct {
	arity int
	run   func(s *session, x *commands.Ctx)
}

var debugCommands = map[string]debugCommand{
	"sleep":                      {2, debugSleep},
	"digest":                     {1, onData(debugcmd.Digest)},
	"digest-value":               {-2, onData(debugcmd.DigestValue)},
	"reload":                     {-1, debugReload},
	"change-repl-id":             {1, debugChangeReplID},
	"set-active-expire":          {2, debugActiveExpire},
	"pause-cron":                 {2, func(s *session, x *commands.Ctx) { s.node.CronPaused = string(x.Args[2]) != "0"; x.OK() }},
	"config-rewrite-force-all":   {1, func(s *session, x *commands.Ctx) { s.node.rewriteFor(x, true) }},
	"segfault":                   {1, func(_ *session, x *commands.Ctx) { _ = unix.Kill(os.Getpid(), unix.SIGSEGV); x.OK() }},
	"jmap":                       {1, debugNothing},
	"loadaof":                    {1, debugLoadLog},
	"aof-flush-sleep":            {2, debugLogSleep},
	"quicklist-packed-threshold": {2, debugNothing},
	"set-disable-deny-scripts":   {2, debugAllowAll},
	"stringmatch-len":            {3, debugMatch},
	"replicate":                  {-2, debugReplicate},
	"replybuffer":                {-2, debugNothing}, // nothing to tune: reply buffers belong to the event loops and have a fixed size
	"log":                        {-2, func(s *session, x *commands.Ctx) { s.node.Log.Warn("DEBUG LOG: " + clip(x.Args[2])); x.OK() }},
	"error":                      {2, func(_ *session, x *commands.Ctx) { x.Err(string(x.Args[2])) }},
	"protocol":                   {2, debugProtocol},
}

// debugDataCommands are the subcommands of DEBUG that look at the data and its encodings.
var debugDataCommands = map[string]debugCommand{
	"object":                       {-2, debugObject},
	"populate":                     {-2, debugPopulate},
	"htstats":                      {-2, onData(debugcmd.HashTables)},
	"htstats-key":                  {-2, onData(debugcmd.HashTableOfKey)},
	"dict-resizing":                {2, debugResizing},
	"listpack":                     {2, debugListpack},
	"structsize":                   {1, onData(debugcmd.StructSize)},
	"replybuffer":                  {3, debugNothing},
	"set-skip-checksum-validation": {2, debugSkipChecksum},
	"help":                         {1, onData(commanddocs.Help("debug"))},
}

func onData(run commands.Handler) func(*session, *commands.Ctx) {
	return func(_ *session, x *commands.Ctx) { run(x) }
}

// debugProtocol implements DEBUG PROTOCOL.
func debugProtocol(s *session, x *commands.Ctx) {
	debugcmd.Protocol(x)
	if x.Proto >= 3 && strings.EqualFold(string(x.Args[2]), "push") {
		s.push(resp.AppendInt(resp.AppendBulkString(resp.AppendPush(nil, 3, 2), "server-cpu-usage"), 42))
	}
}

// debugObject implements DEBUG OBJECT, also for an expired key.
func debugObject(s *session, x *commands.Ctx) {
	s.node.Store.SetExpiry(store.ExpiryIgnore)
	defer s.node.refreshFlags()
	debugcmd.Object(x, s.node.Config().ListMaxListpackSize)
}

// debugResizing implements DEBUG DICT-RESIZING 0|1. With 0, hash tables grow only when they are full.
func debugResizing(s *session, x *commands.Ctx) {
	s.node.memory.RigidTables = string(x.Args[2]) == "0"
	s.node.memory.LimitTables()
	x.OK()
}

// debugListpack prints the elements of a compact value to the log.
func debugListpack(s *session, x *commands.Ctx) {
	if elements, dump, ok := debugcmd.Listpack(x); ok {
		s.node.Log.Info("DEBUG LISTPACK", "key", clip(x.Args[2]), "elements", elements, "dump", fmt.Sprintf("%q", dump))
	}
}

// isTrusted reports whether an enable-* setting (yes, no or local) permits this client.
func (s *session) isTrusted(setting string) bool {
	return setting == "yes" || setting == "local" && local(s.conn.RemoteAddr())
}

// debug implements DEBUG. It checks that enable-debug-command permits this client, and runs the
// subcommand.
func debug(s *session, x *commands.Ctx) {
	if !s.isTrusted(s.node.Config().EnableDebugCommand) {
		x.Err(debugRefused)
		return
	}
	name := string(x.Args[1])
	c, known := debugCommands[strings.ToLower(name)]
	if !known {
		c, known = debugDataCommands[strings.ToLower(name)]
	}
	words := len(x.Args) - 1
	if !known || words != c.arity && (c.arity > 0 || words < -c.arity) {
		x.Err(errUnknownSub("DEBUG", clip(x.Args[1])))
		return
	}
	c.run(s, x)
}

// debugReplicate sends a command to the replicas without executing it here.
func debugReplicate(s *session, x *commands.Ctx) {
	switch n := s.node; {
	case !n.Unit.Leads:
	case repl.IsControl(x.Args[2]): // replicas do not count it as a request's write
		n.Stream.Add(s.db, x.Args[2:])
	default:
		n.Unit.Add(s.db, x.Args[2:])
	}
	x.OK()
}

func debugNothing(_ *session, x *commands.Ctx) { x.OK() }

func debugSleep(_ *session, x *commands.Ctx) {
	seconds, err := strconv.ParseFloat(string(x.Args[2]), 64)
	if err != nil || seconds < 0 || seconds > math.MaxInt32 {
		x.Err("ERR value is not a valid float")
		return
	}
	time.Sleep(time.Duration(seconds * float64(time.Second)))
	x.OK()
}

// debugPopulate creates keys without replicating them.
func debugPopulate(s *session, x *commands.Ctx) {
	s.node.backup.NoteUnrecorded()
	s.node.watchProof.NoteUnrecorded()
	debugcmd.Populate(x)
}

// debugChangeReplID makes every replica resync in full.
func debugChangeReplID(s *session, x *commands.Ctx) {
	n := s.node
	n.Log.Warn("Changing replication IDs after receiving change-repl-id")
	h := n.Stream.History()
	n.Stream.Reset(repl.NewHistory(repl.NewID(), h.DataEpoch(), n.Stream.Offset()), n.Stream.Offset(), -1)
	n.gate.AnnounceHolders()
	x.OK()
}

func debugActiveExpire(s *session, x *commands.Ctx) {
	s.node.debug.noActiveExpiry = string(x.Args[2]) == "0"
	x.OK()
}

func debugAllowAll(s *session, x *commands.Ctx) {
	s.node.scripts.AllowAll = string(x.Args[2]) == "1"
	x.OK()
}

func debugMatch(_ *session, x *commands.Ctx) {
	x.Flag(x.Matches(x.Args[3], x.Args[2]))
}

// debugSkipChecksum makes RESTORE accept payloads with a wrong checksum.
func debugSkipChecksum(s *session, x *commands.Ctx) {
	s.node.ctx.options.SkipChecksum = string(x.Args[2]) != "0"
	x.OK()
}
