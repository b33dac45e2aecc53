package script

import (
	"strings"

	"holdfast/backend/internal/script/lua"
)

const errLoadTime = "FUNCTION LOAD timeout"

// openLibrary prepares the globals for function libraries. Their environment is an empty table that
// forwards lookups through __index: normally to the real globals, but while a library loads, to
// restricted globals with only a minimal redis table. The parameter missing is the metatable that
// raises an error for undefined names.
func (w *world) openLibrary(e *Engine, missing *lua.Table) {
	redis := lua.NewTable(0, 8)
	redis.Register(map[string]lua.Native{"register_function": w.register, "log": w.log})
	setConstants(redis, e.version)
	redis.SetMetatable(missing)
	w.loading = lua.NewTable(0, 1)
	w.loading.SetString("redis", lua.Of(redis))
	w.loading.SetMetatable(lua.NewTable(0, 1))
	w.loading.Metatable().Register(map[string]lua.Native{"__index": w.serverWhileLoading})
	protect(w.loading, map[*lua.Table]bool{})

	w.real, w.behind = w.Globals, lua.NewTable(0, 1)
	w.behind.SetString("__index", lua.Of(w.real))
	w.Globals = lua.NewTable(0, 0)
	w.Globals.SetMetatable(w.behind)
	w.real.SetString("_G", lua.Of(w.Globals))
	w.Main().Reset()
}

// load runs the code of a library.
func (w *world) load(r *run, proto *lua.Prototype) error {
	w.behind.SetString("__index", lua.Of(w.loading))
	w.enter(r)
	_, err := r.protected(w.Main().Load(proto), nil)
	w.leave()
	w.behind.SetString("__index", lua.Of(w.real))
	return err
}

// register implements redis.register_function.
func (w *world) register(l *lua.Thread) int {
	lib := w.run.loads
	if lib == nil {
		return raise(l, "redis.register_function can only be called on FUNCTION LOAD command")
	}
	f, fail := described(l)
	switch {
	case fail != "":
	case !validName(f.name):
		fail = errName
	case lib.has(f.name):
		fail = "Function already exists in the library"
	}
	if fail != "" {
		return raise(l, fail)
	}
	lib.functions = append(lib.functions, f)
	return 0
}

func (lib *library) has(name string) bool {
	for _, f := range lib.functions {
		if f.name == name {
			return true
		}
	}
	return false
}

// described parses the arguments of redis.register_function: either a name and a callback, or one
// table of named arguments.
func described(l *lua.Thread) (f *function, fail string) {
	switch l.NArgs() {
	case 1:
		t := l.Arg(1).AsTable()
		if t == nil {
			return nil, "calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments)."
		}
		return named(t)
	case 2:
		name, ok := l.Arg(1).ToText()
		if !ok {
			return nil, "first argument to redis.register_function must be a string"
		}
		body := l.Arg(2).AsFunction()
		if body == nil {
			return nil, "second argument to redis.register_function must be a function"
		}
		return &function{name: name, body: body}, ""
	}
	return nil, "wrong number of arguments to redis.register_function"
}

// named parses the table form of redis.register_function's arguments. It returns the function, and an
// error text that is empty on success.
func named(t *lua.Table) (*function, string) {
	f, fail, hasName := new(function), "", false
	for key, v, _ := t.Next(lua.Value{}); !key.IsNil() && fail == ""; key, v, _ = t.Next(key) {
		option, ok := key.ToText()
		if !ok {
			return nil, "named argument key given to redis.register_function is not a string"
		}
		text, isText := v.ToText()
		switch strings.ToLower(option) {
		case "function_name":
			if f.name, hasName = text, isText; !isText {
				fail = "function_name argument given to redis.register_function must be a string"
			}
		case "description":
			if f.description = &text; !isText {
				fail = "description argument given to redis.register_function must be a string"
			}
		case "callback":
			if f.body = v.AsFunction(); f.body == nil {
				fail = "callback argument given to redis.register_function must be a function"
			}
		case "flags":
			list := v.AsTable()
			if list == nil {
				fail = "flags argument to redis.register_function must be a table representing function flags"
			} else if !f.flags.list(list) {
				fail = "unknown flag given"
			}
		default:
			fail = "unknown argument given to redis.register_function"
		}
	}
	switch {
	case fail != "":
	case !hasName:
		fail = "redis.register_function must get a function name argument"
	case f.body == nil:
		fail = "redis.register_function must get a callback argument"
	}
	return f, fail
}

// list sets the flags that a table names. It returns false if a name is unknown.
func (f *Flags) list(names *lua.Table) bool {
	for i := 1; ; i++ {
		v := names.GetInt(i)
		if v.IsNil() {
			return true
		}
		name, ok := v.AsString()
		if !ok || !f.set(strings.ToLower(name)) {
			return false
		}
	}
}

// Names returns the names of the flags that are set, in Redis's order.
func (f Flags) Names() []string {
	var names []string
	for _, flag := range []struct {
		set  bool
		name string
	}{
		{f.NoWrites, "no-writes"}, {f.AllowOOM, "allow-oom"}, {f.AllowStale, "allow-stale"},
		{f.NoCluster, "no-cluster"}, {f.AllowCrossed, "allow-cross-slot-keys"},
	} {
		if flag.set {
			names = append(names, flag.name)
		}
	}
	return names
}
