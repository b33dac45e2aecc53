package script

import (
	"math"
	"strconv"
	"strings"

	"holdfast/backend/command"
	"holdfast/backend/internal/store/types"

	"holdfast/backend/internal/script/lua"
)

// Errors that redis.call reports without running the command. The texts are from Redis's script.c and
// script_lua.c.
const (
	errNoArgs     = "Please specify at least one argument for this redis lib call"
	errArgType    = "Lua redis lib command arguments must be strings or integers"
	errUnknown    = "Unknown Redis command called from script"
	errArity      = "Wrong number of args calling Redis command from script"
	errNotAllowed = "This Redis command is not allowed from script"
)

// ReadOnlyText is the error of a write command in a read-only script.
const ReadOnlyText = "ERR Write commands are not allowed from read-only scripts."

// openRedis creates the global redis table.
func (w *world) openRedis(e *Engine) {
	t := w.library("redis", map[string]lua.Native{
		"call":          func(l *lua.Thread) int { return w.call(l, true) },
		"pcall":         func(l *lua.Thread) int { return w.call(l, false) },
		"error_reply":   errorReply,
		"status_reply":  statusReply,
		"sha1hex":       sha1hex,
		"log":           w.log,
		"setresp":       w.setResp,
		"set_repl":      w.setRepl,
		"acl_check_cmd": w.aclCheck,
	})
	w.Globals.SetString("server", lua.Of(t)) // Valkey's name for the same table
	if w.kind == Script {
		w.library("redis", map[string]lua.Native{
			"replicate_commands": func(l *lua.Thread) int { l.Push(lua.True); return 1 },
			"breakpoint":         w.breakpoint,
			"debug":              w.debug,
		})
	}
	for name, v := range map[string]int{
		"REPL_NONE": 0, "REPL_AOF": replAOF, "REPL_SLAVE": replReplicas, "REPL_REPLICA": replReplicas,
		"REPL_ALL": replAOF | replReplicas,
	} {
		t.SetString(name, lua.Int(v))
	}
	setConstants(t, e.version)
}

// setConstants sets the constants available both to scripts and while a library loads.
func setConstants(redis *lua.Table, version string) {
	for name, v := range map[string]int{
		"LOG_DEBUG": 0, "LOG_VERBOSE": 1, "LOG_NOTICE": 2, "LOG_WARNING": 3,
		"REDIS_VERSION_NUM": versionNumber(version),
	} {
		redis.SetString(name, lua.Int(v))
	}
	redis.SetString("REDIS_VERSION", lua.Str(version))
}

// Flags of redis.set_repl, which select whether a script's writes go to the AOF and to the replicas.
const (
	replAOF      = 1
	replReplicas = 2
)

// versionNumber encodes a version string as 0x00MMmmpp.
func versionNumber(version string) int {
	n := 0
	for part := range strings.SplitSeq(version, ".") {
		v, err := strconv.Atoi(part)
		if err != nil {
			return 0
		}
		n = n<<8 | v&0xff
	}
	return n
}

// call implements redis.call and redis.pcall. If the command fails, redis.call raises the error, and
// redis.pcall returns it.
func (w *world) call(l *lua.Thread, raises bool) int {
	v, failed := w.run.call(l)
	if failed && raises {
		l.Fail(v)
	}
	l.Push(v)
	return 1
}

// call runs the command with the given arguments. failed is true if v is an error table.
func (r *run) call(l *lua.Thread) (v lua.Value, failed bool) {
	if fail := r.world.arguments(l); fail != "" {
		return r.failed(errorTable("ERR " + fail)), true
	}
	return r.command(l)
}

// command runs the command in r.world.args.
func (r *run) command(l *lua.Thread) (v lua.Value, failed bool) {
	if r.debug.shows() {
		r.debug.sayCommand(r.world.args)
	}
	cmd := r.host.Find(r.world.args)
	if fail := r.refuse(cmd); fail != "" {
		r.host.Refused(cmd, fail)
		return r.failed(commandError(fail)), true
	}
	if cmd.Has(command.Write) && !r.wrote {
		if r.wrote = r.engine.status.mayWrite(); !r.wrote {
			return r.failed(commandError("ERR " + killedText)), true
		}
	}
	reply := r.host.Call(r.world.args, r.proto, r.isAtOnce())
	r.endIfKilled(l) // a script of slow commands can take minutes to reach the next watch
	r.leftAt = r.world.StepsLeft()
	l.Take(len(reply))
	p := parser{in: reply}
	v = p.value()
	if r.debug.shows() {
		r.debug.sayReply(reply)
	}
	return v, len(reply) > 0 && reply[0] == '-'
}

// isAtOnce reports whether the script has done almost no work since its previous Redis command. Work
// is measured in interpreter steps, and handling large values also costs steps. The threshold is the
// cost of one redis.call plus a few jumps.
func (r *run) isAtOnce() bool {
	const few = lua.NativeSteps + 4
	steps := r.leftAt - r.world.StepsLeft()
	return steps >= 0 && steps <= few
}

// failed shows err, the reason why a Redis command was rejected, to the debugging client if that
// client is single-stepping. It returns err unchanged.
func (r *run) failed(err lua.Value) lua.Value {
	if r.debug.shows() {
		text, _ := field(err.AsTable(), "err")
		r.debug.sayRefusal(text)
	}
	return err
}

// refuse returns an error text if the script must not run cmd now: the command is invalid, is
// forbidden in scripts, or is rejected by the node. Otherwise it returns "".
func (r *run) refuse(cmd *command.Command) string {
	switch {
	case cmd == nil && len(r.world.args) == 1 && command.Lookup(r.world.args[0]) != nil: // a command such as CONFIG, without its subcommand
		return "ERR " + errArity
	case cmd == nil:
		return "ERR " + errUnknown
	case !cmd.ArityOK(len(r.world.args)):
		return "ERR " + errArity
	case cmd.Has(command.NoScript) && !r.engine.AllowAll:
		return "ERR " + errNotAllowed
	}
	return r.host.Refuses(cmd, r.world.args, r.readOnly)
}

// arguments copies the arguments of redis.call, which must be strings or numbers, into w.args. It
// returns an error text, or "" on success.
func (w *world) arguments(l *lua.Thread) string {
	n := l.NArgs()
	if n == 0 {
		return errNoArgs
	}
	// The arguments are sliced only at the end, because the buffer may move while it grows.
	w.bytes, w.args, w.ends = w.bytes[:0], w.args[:0], w.ends[:0]
	for i := 1; i <= n; i++ {
		v := l.Arg(i)
		if text, is := v.AsString(); is {
			if len(text) > cap(w.bytes)-len(w.bytes) {
				l.Take(len(w.bytes) + len(text))
			}
			w.bytes = append(w.bytes, text...)
		} else if number, is := v.AsNumber(); is {
			w.bytes = appendArgument(w.bytes, number)
		} else {
			return errArgType
		}
		w.ends = append(w.ends, len(w.bytes))
	}
	from := 0
	for _, end := range w.ends {
		w.args = append(w.args, w.bytes[from:end:end])
		from = end
	}
	return ""
}

// appendArgument formats a number for a command. Unlike in a reply, NaN keeps its sign, and zero loses it.
func appendArgument(out []byte, number float64) []byte {
	if math.IsNaN(number) && math.Signbit(number) {
		out = append(out, '-')
	}
	return types.AppendDouble(out, number+0)
}

// errorReply implements redis.error_reply. A message that contains no space is prefixed with the error
// code ERR.
func errorReply(l *lua.Thread) int {
	s, ok := l.Arg(1).AsString()
	if l.NArgs() != 1 || !ok {
		l.Push(errorTable("ERR wrong number or type of arguments"))
		return 1
	}
	text := strings.Trim(strings.TrimPrefix(s, "-"), "\r\n")
	if !strings.Contains(text, " ") {
		text = "ERR " + text
	}
	l.Push(errorTable(text))
	return 1
}

func statusReply(l *lua.Thread) int {
	s, ok := l.Arg(1).AsString()
	if l.NArgs() != 1 || !ok {
		l.Push(errorTable("ERR wrong number or type of arguments"))
		return 1
	}
	l.Push(single(okField, lua.Str(s)))
	return 1
}

func sha1hex(l *lua.Thread) int {
	if l.NArgs() != 1 {
		return raise(l, "wrong number of arguments")
	}
	text, _ := l.Arg(1).ToText()
	digits := shaOf([]byte(text))
	l.Push(lua.Str(string(digits[:])))
	return 1
}

func (w *world) log(l *lua.Thread) int {
	if l.NArgs() < 2 {
		return raise(l, "redis.log() requires two arguments or more.")
	}
	number, ok := l.Arg(1).ToNumber()
	if !ok {
		return raise(l, "First argument must be a number (log level).")
	}
	level := lua.ToInt32(number)
	if level < 0 || level > 3 {
		return raise(l, "Invalid debug level.")
	}
	var texts []string
	for i := 2; i <= l.NArgs(); i++ {
		if text, ok := l.Arg(i).ToText(); ok {
			texts = append(texts, text)
		}
	}
	w.run.host.Log(int(level), strings.Join(texts, " "))
	return 0
}

func (w *world) setResp(l *lua.Thread) int {
	if l.NArgs() != 1 {
		return raise(l, "redis.setresp() requires one argument.")
	}
	number, _ := l.Arg(1).ToNumber()
	proto := int(lua.ToInt32(number))
	if proto != 2 && proto != 3 {
		return raise(l, "RESP version must be 2 or 3.")
	}
	w.run.proto = proto
	return 0
}

func (w *world) setRepl(l *lua.Thread) int {
	if l.NArgs() != 1 {
		return raise(l, "redis.set_repl() requires one argument.")
	}
	number, _ := l.Arg(1).ToNumber()
	flags := lua.ToInt32(number)
	if flags&^(replAOF|replReplicas) != 0 {
		return raise(l, "Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.")
	}
	w.run.host.SetRepl(flags&replAOF != 0, flags&replReplicas != 0)
	return 0
}

func (w *world) aclCheck(l *lua.Thread) int {
	r := w.run
	if fail := w.arguments(l); fail != "" {
		return raise(l, fail)
	}
	if r.host.Find(w.args) == nil {
		return raise(l, "Invalid command passed to redis.acl_check_cmd()")
	}
	l.Push(lua.Bool(r.host.Allowed(w.args)))
	return 1
}

// raise raises an error the way the redis.* functions do: as an error table, without a source position.
func raise(l *lua.Thread, text string) int {
	l.Fail(errorTable("ERR " + text))
	return 0
}
