package script

import (
	"time"

	"holdfast/backend/command"
	"holdfast/backend/internal/store/types"
	"holdfast/backend/resp"
)

// Host is the interface through which a running script accesses the node. All methods are called on the
// goroutine that called Eval.
type Host interface {
	// Find returns the command of a request, or nil if there is none.
	Find(args [][]byte) *command.Command
	// Refuses returns an error text if the script may not run command c now, and otherwise "". It
	// checks ACL permissions and the node's role, disk and memory. The Engine has already checked the
	// number of arguments and that scripts may use the command. If readOnly is true, a command that
	// read-only scripts may not use is refused with ReadOnlyText.
	Refuses(c *command.Command, args [][]byte, readOnly bool) string
	// Refused tells the node that the script's call of command c was rejected with the given error
	// text, either by Refuses or because the call was invalid. c is nil for an unknown command.
	Refused(c *command.Command, text string)
	// Call runs one Redis command for the script, atomically with the script's other commands.
	// Host.Refuses must have accepted the command. Call returns the whole reply in RESP version proto
	// (2 or 3); the reply is valid until the next call. atOnce is true if the script has done almost
	// no work since its previous command. The host can then use that command's end time as this
	// command's start time.
	Call(args [][]byte, proto int, atOnce bool) []byte
	// Allowed reports whether the caller's user may run the command.
	Allowed(args [][]byte) bool
	// SetRepl sets whether the following effects of the script go to the AOF and to the replicas.
	SetRepl(aof, replicas bool)
	// Log writes a message from redis.log to the node's log, at Redis's level 0 (debug) to 3
	// (warning).
	Log(level int, text string)
	// Interrupt is called every few milliseconds during a long script, with the script's running time
	// so far. Once that time exceeds busy-reply-threshold, the Host uses the call to answer other
	// clients.
	Interrupt(ran time.Duration)
}

// Request is one EVAL, EVALSHA, EVAL_RO, EVALSHA_RO, FCALL or FCALL_RO.
type Request struct {
	Args       [][]byte // the whole request: name, script, SHA1 or function, numkeys, keys, arguments
	BySHA      bool
	ReadOnly   bool      // the command is one of the _RO commands
	FromMaster bool      // the request comes from the master, so the script must not be killed
	Proto      int       // protocol of the caller, 2 or 3
	Debug      *Debugger // the debugger that controls the script, or nil
}

// Engine runs scripts and functions. It holds the script cache, the function libraries, one Lua state
// for scripts and another for functions. The caller must hold the node's engine lock for all methods
// except Kill, Wrote and Running.
type Engine struct {
	cache   cache
	scripts *world // Lua state for scripts; nil until a script runs
	library *world // state for functions; nil until a library is loaded
	libs    libraries
	version string
	random  random
	status  status

	// Evicted counts the scripts that were dropped from the full cache. The node may reset it.
	Evicted int64
	// AllowAll lets scripts call commands that are normally forbidden to them. Tests of the conversion
	// between RESP and Lua values set it with DEBUG SET-DISABLE-DENY-SCRIPTS.
	AllowAll bool
	// Learned, if not nil, is called with the text of a script that the node should replicate: when
	// the script enters the cache, when SCRIPT LOAD exempts it from eviction, and periodically while
	// it is in use. The argument "stays" is true if the script is exempt from eviction.
	Learned func(text string, stays bool)
	// Memory approves or denies the large allocations of scripts. It must be set before the first
	// script runs.
	Memory Memory
}

// New returns an engine. version is the value of redis.REDIS_VERSION, for example "7.2.4".
func New(version string) *Engine {
	e := &Engine{version: version, random: newRandom(firstSeed)}
	e.cache.engine = e
	e.cache.init()
	return e
}

// Errors that EVAL and EVALSHA return before the script runs. The texts are from Redis's eval.c.
const (
	errNoScript    = "NOSCRIPT No matching script. Please use EVAL."
	errNotInt      = "ERR value is not an integer or out of range"
	errManyKeys    = "ERR Number of keys can't be greater than number of args"
	errNegKeys     = "ERR Number of keys can't be negative"
	errWriteInRO   = "ERR Can not execute a script with write flag using *_ro command."
	firstKey       = 3 // index of the first key among the arguments
	fewestEvalArgs = 3
	shaLength      = 40 // length of a SHA1 in hexadecimal
)

// Eval runs a script and appends its reply to out.
func (e *Engine) Eval(h Host, req Request, out []byte) []byte {
	if req.Debug == nil {
		return e.eval(h, req, out)
	}
	req.Debug.begin(req.Args[1])
	reply := e.eval(h, req, nil)
	req.Debug.finish()
	return append(out, reply...)
}

func (e *Engine) eval(h Host, req Request, out []byte) []byte {
	if req.BySHA && len(req.Args[1]) != shaLength {
		return resp.AppendError(out, errNoScript)
	}
	keys, argv, fail := splitKeys(req.Args)
	if fail != "" {
		return resp.AppendError(out, fail)
	}
	s, fail := e.find(req)
	if fail != "" {
		return resp.AppendError(out, fail)
	}
	if req.ReadOnly && s.flags.MayWrite() && !s.flags.Compat {
		return resp.AppendError(out, errWriteInRO)
	}
	if e.scripts == nil {
		e.scripts = newWorld(e, Script)
	}
	w := e.scripts
	r := run{engine: e, world: w, host: h, name: s.sha, proto: 2, readOnly: req.ReadOnly || !s.flags.MayWrite(),
		debug: req.Debug}
	w.enter(&r)
	words(w.keys, keys)
	words(w.argv, argv)
	out = r.do(w.Main().Load(s.proto), nil, req, out)
	w.leave()
	if r.broken {
		e.scripts = nil
	}
	return out
}

// find returns the script of a request, compiling it if necessary.
func (e *Engine) find(req Request) (*compiled, string) {
	if req.BySHA {
		if s := e.cache.get(req.Args[1]); s != nil {
			return s, ""
		}
		return nil, errNoScript
	}
	return e.cache.evaluated(req.Args[1])
}

func splitKeys(args [][]byte) (keys, argv [][]byte, fail string) {
	if len(args) < fewestEvalArgs {
		return nil, nil, errNotInt
	}
	n, ok := types.ParseInt(args[2])
	rest := args[firstKey:]
	switch {
	case !ok:
		return nil, nil, errNotInt
	case n > int64(len(rest)):
		return nil, nil, errManyKeys
	case n < 0:
		return nil, nil, errNegKeys
	}
	return rest[:n], rest[n:], ""
}

// Flags returns the flags that a request's script declares. The node checks them before it runs the
// script. ok is false if there is no such script, or if it does not compile.
func (e *Engine) Flags(req Request) (f Flags, ok bool) {
	if len(req.Args) < fewestEvalArgs {
		return f, false
	}
	if s := e.cache.peek(req); s != nil {
		return s.flags, true
	}
	if req.BySHA {
		return f, false
	}
	f, _, fail := parseShebang(req.Args[1])
	return f, fail == ""
}
