package script

import (
	"math"
	"time"

	"holdfast/backend/internal/script/lua"
)

const errNoGlobal = "Script attempted to access nonexistent global variable '%s'"

// world is a Lua state with Redis's Lua libraries, used either for EVAL scripts or for functions. All
// its tables are read-only, so a script leaves no state behind.
type world struct {
	*lua.World
	kind Kind
	run  *run // the script execution in progress, or nil
	json jsonConfig
	null lua.Value // cjson.null

	// These fields are used only in the Lua state that runs Redis functions (FCALL), not for EVAL.
	// openLibrary sets them.
	real, loading *lua.Table // the normal globals, and the restricted ones used while a library loads
	behind        *lua.Table // metatable of the Lua globals; its __index field selects the visible set of globals, w.real or w.loading

	// keys and argv are the KEYS and ARGV tables of EVAL scripts. They are emptied after each script
	// and reused.
	keys, argv *lua.Table

	// Reused buffers:
	args     [][]byte // arguments of redis.call
	ends     []int    // end offset of each argument in the buffer w.bytes
	bytes    []byte
	jsonText []byte // output of cjson.encode
}

func newWorld(e *Engine, kind Kind) *world {
	w := &world{World: lua.NewWorld(), kind: kind}
	w.Steps, w.Watch, w.Take = watchSteps, w.watch, w.take
	w.OpenBase()
	w.OpenTable()
	w.OpenString()
	w.OpenCoroutine()
	w.OpenMath(e.random.next, func(seed int) { e.random = newRandom(uint32(seed)) })
	w.Globals.Register(map[string]lua.Native{"pcall": pcall, "collectgarbage": collectGarbage, "gcinfo": func(l *lua.Thread) int { l.Push(heapKB()); return 1 }})
	w.openRedis(e)
	w.openBit()
	w.openOS()
	w.openJSON()
	w.openMsgpack()
	w.openStruct()
	missing := lua.NewTable(0, 1)
	missing.Register(map[string]lua.Native{"__index": noGlobal})
	w.Globals.SetMetatable(missing)
	if kind == Function {
		w.openLibrary(e, missing)
	}
	protect(w.Globals, map[*lua.Table]bool{})
	protect(w.real, map[*lua.Table]bool{})
	protect(w.Main().Metatable(lua.Str("")), map[*lua.Table]bool{})
	if kind == Script { // scripts may modify KEYS and ARGV
		w.keys, w.argv = new(lua.Table), new(lua.Table)
		w.Globals.SetString("KEYS", lua.Of(w.keys))
		w.Globals.SetString("ARGV", lua.Of(w.argv))
	}
	return w
}

func noGlobal(l *lua.Thread) int {
	name, _ := l.Arg(2).ToText()
	l.Errorf(errNoGlobal, name)
	return 0
}

// protect makes a table read-only, and all tables that can be reached from it.
func protect(t *lua.Table, done map[*lua.Table]bool) {
	if t == nil || done[t] {
		return
	}
	done[t], t.ReadOnly = true, true
	protect(t.Metatable(), done)
	for _, v := range t.All() {
		protect(v.AsTable(), done)
	}
}

// library adds functions to the global Lua table with the given name, such as "redis" or "bit". It
// creates the table if necessary, and returns it.
func (w *world) library(name string, functions map[string]lua.Native) *lua.Table {
	t := w.Globals.GetString(name).AsTable()
	if t == nil {
		t = lua.NewTable(0, len(functions))
		w.Globals.SetString(name, lua.Of(t))
	}
	t.Register(functions)
	return t
}

// enter prepares the Lua state for script execution r.
func (w *world) enter(r *run) {
	w.run, w.json, r.started = r, defaultJSON, time.Now()
	w.Begin()
	if r.debug != nil {
		r.debug.run, w.Line = r, r.debug.reached
	}
}

// leave resets the Lua state after a script has run, and drops oversized buffers.
func (w *world) leave() {
	w.run, w.Line = nil, nil
	w.Main().Reset()
	if w.kind == Script {
		w.keys.SetList(nil)
		w.argv.SetList(nil)
	}
	if cap(w.bytes)+cap(w.jsonText) > mostKept {
		w.args, w.bytes, w.jsonText = nil, nil, nil
	}
}

// mostKept is the maximum total size, in bytes, of the buffers kept for the next script.
const mostKept = 64 << 10

// Field names of status and error tables, created once because they are used so often.
var (
	okField  = lua.Name("ok")
	errField = lua.Name("err")
)

// words fills a table with arguments of a request.
func words(t *lua.Table, all [][]byte) *lua.Table {
	var room [8]lua.Value
	list := room[:0]
	for _, text := range all {
		list = append(list, lua.Str(string(text)))
	}
	t.SetList(list)
	return t
}

func errorTable(text string) lua.Value { return single(errField, lua.Str(text)) }

// commandError returns the error table for a failed command. As in Redis, the table has a field that
// marks the error as already counted in the statistics. Scripts see that field when they serialize the
// table.
func commandError(text string) lua.Value {
	v := errorTable(text)
	v.AsTable().SetString("ignore_error_stats_update", lua.True)
	return v
}

func single(name, v lua.Value) lua.Value {
	t := lua.NewTable(0, 1)
	t.Set(name, v)
	return lua.Of(t)
}

// random is the generator of math.random. It is drand48, so a seed gives the same numbers as in
// Redis on every machine (rand.c).
type random struct{ x uint64 }

const firstSeed = 0x1234ABCD

func newRandom(seed uint32) random { return random{uint64(seed)<<16 | 0x330E} }

// next returns a number in [0, 1), made of 31 random bits.
func (r *random) next() float64 {
	r.x = (r.x*0x5DEECE66D + 0xB) & (1<<48 - 1)
	return float64(uint32(r.x>>17)%math.MaxInt32) / math.MaxInt32
}
