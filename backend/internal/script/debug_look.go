package script

import (
	"holdfast/backend/internal/script/lua"
)

// locals calls visit for each local variable of the Lua function at the given level of the call stack,
// until visit returns false. ok is false if the stack has no such level.
func (a *asked) locals(level int, visit func(name string, v lua.Value) (more bool)) (ok bool) {
	if _, ok := a.lua.CallAt(level); !ok {
		return false
	}
	for i := 0; ; i++ {
		name, v := a.lua.Local(level, i)
		if name == "" || !visit(name, v) {
			return true
		}
	}
}

// print shows the value of the named variable. It searches the local variables of each active call,
// innermost first, and then the globals KEYS and ARGV.
func (a *asked) print(name string) {
	found := false
	look := func(local string, v lua.Value) (more bool) {
		if found = local == name; found {
			a.sayValue(appendValue([]byte("<value> "), v))
		}
		return !found
	}
	for level := 0; a.locals(level, look) && !found; level++ {
	}
	if found {
		return
	}
	if name != "KEYS" && name != "ARGV" {
		a.say("No such variable.")
		return
	}
	a.sayValue(appendValue([]byte("<value> "), a.run.world.Globals.GetString(name)))
}

// printAll shows the local variables of the innermost call.
func (a *asked) printAll() {
	shown := 0
	a.locals(0, func(name string, v lua.Value) bool {
		a.sayValue(appendValue([]byte("<value> "+name+" = "), v))
		shown++
		return true
	})
	if shown == 0 {
		a.say("No local variables in the current context.")
	}
}

// trace shows the call stack of the script.
func (a *asked) trace() {
	for level := 0; ; level++ {
		call, ok := a.lua.CallAt(level)
		if !ok {
			return
		}
		if call.Source != scriptChunk {
			continue
		}
		from, name := "From ", call.Name
		if level == 0 {
			from = "In "
		}
		if name == "" {
			name = "top level"
		}
		a.say(from + name + ":")
		a.sayLine(call.Line)
	}
}

// eval runs Lua code. If the code is an expression, it shows the value.
func (a *asked) eval(code string) {
	const name = "ldb_eval"
	proto, err := a.run.engine.compile([]byte("return "+code), name)
	if err != nil {
		proto, err = a.run.engine.compile([]byte(code), name)
	}
	if err != nil {
		a.say("<error> " + err.Error())
		return
	}
	a.lua.Push(lua.Of(a.lua.Load(proto)))
	n, failed := a.lua.Try(0)
	if failed != nil {
		a.sayValue(append([]byte("<error> "), failed.Value.String()...))
		return
	}
	var v lua.Value
	if n > 0 {
		v = a.lua.Result(n, 1)
	}
	for range n {
		a.lua.Pop()
	}
	a.sayValue(appendValue([]byte("<retval> "), v))
}

// redis implements the debugger's "redis" command: it runs the Redis command in args as if the script
// had called it.
func (a *asked) redis(args []string) {
	r, w := a.run, a.run.world
	w.args = w.args[:0]
	for _, word := range args {
		w.args = append(w.args, []byte(word))
	}
	a.steps = true // turn on step mode, in which the debugger prints each Redis command and its reply
	r.command(a.lua)
	a.steps = false
}
