package script

import (
	"fmt"
	"strings"
	"time"

	"holdfast/backend/internal/script/lua"
	"holdfast/backend/resp"
)

// run is one execution of a script, a function, or the code of a library.
type run struct {
	engine   *Engine
	world    *world
	host     Host
	name     string        // the script's SHA1 or the function's name
	proto    int           // protocol of the replies that the script gets (redis.setresp)
	readOnly bool          // the script must not write
	loads    *library      // the library that is being loaded; register_function adds to it
	limit    time.Duration // time limit for loading a function library; 0 means no limit
	started  time.Time
	over     string    // error reply if the script was terminated; "" otherwise
	broken   bool      // Go code has panicked, so the Lua state must not be used again
	wrote    bool      // the script has run a write command
	leftAt   int       // the interpreter's step countdown (StepsLeft) when the previous Redis command ended
	debug    *Debugger // the debugger that controls the script, or nil
}

// do calls the Lua function main with params, and appends its result or error to out as a RESP reply.
func (r *run) do(main *lua.Function, params []lua.Value, req Request, out []byte) []byte {
	r.engine.status.begin(r, req)
	defer r.engine.status.end()
	value, err := r.protected(main, params)
	if err != nil {
		return resp.AppendError(out, r.errorReply(err))
	}
	w := writer{out: out, proto: req.Proto, script: r.proto, memory: r.engine.Memory}
	if w.value(value, 0); w.over {
		return resp.AppendError(out, errMemory)
	}
	return w.out
}

// protected calls the Lua function main with params and returns its first result. A Go panic does not
// crash the node: it is returned as an error, and marks the Lua state as unusable.
func (r *run) protected(main *lua.Function, params []lua.Value) (value lua.Value, err error) {
	defer func() {
		if p := recover(); p != nil {
			r.broken, err = true, fmt.Errorf("%v", p)
		}
	}()
	l := r.world.Main()
	l.Push(lua.Of(main))
	for _, p := range params {
		l.Push(p)
	}
	n, failed := l.TryWith(len(params), r.raised)
	if failed != nil {
		return value, failed
	}
	if n > 0 {
		value = l.Result(n, 1)
	}
	if r.over == "" {
		r.over = r.engine.status.ending()
	}
	if r.over != "" {
		err = &lua.Error{Value: lua.Str(r.over)}
	}
	return value, err
}

func firstLine(s string) string {
	s, _, _ = strings.Cut(s, "\n")
	return s
}
