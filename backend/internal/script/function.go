package script

import (
	"time"

	"holdfast/backend/internal/store/types"
	"holdfast/backend/resp"

	"holdfast/backend/internal/script/lua"
)

// EngineName is the name of the only scripting engine that function libraries may declare.
const EngineName = "LUA"

// loadLimit is how long a library's top-level code may run during FUNCTION LOAD (LOAD_TIMEOUT_MS in
// Redis). The limit is short because that code only has to register functions.
const loadLimit = 500 * time.Millisecond

// Library describes a loaded library.
type Library struct {
	Name, Code string
	Functions  []FunctionInfo
}

// FunctionInfo describes one function of a library.
type FunctionInfo struct {
	Name        string
	Description *string // the description passed to redis.register_function, or nil
	Flags       Flags
}

// Policy says what FUNCTION RESTORE does with existing libraries.
type Policy uint8

// The policies of FUNCTION RESTORE.
const (
	Append  Policy = iota // keep existing libraries; a duplicate name is an error
	Replace               // a restored library replaces one of the same name
	Flush                 // all existing libraries are deleted
)

// LoadLibrary implements FUNCTION LOAD. It returns the name of the library, or an error reply. The code
// of a library from the master has no time limit.
func (e *Engine) LoadLibrary(h Host, code []byte, replace, fromMaster bool) (name, fail string) {
	limit := loadLimit
	if fromMaster {
		limit = 0
	}
	if name, _, fail := header(code); fail == "" && !replace && e.libs.byName.Get(name) != nil {
		return "", "ERR Library '" + name + "' already exists"
	}
	lib, fail := e.buildAllowed(h, code, limit)
	if fail != "" {
		return "", fail
	}
	if fail := e.libs.add(lib, replace); fail != "" {
		return "", "ERR " + fail
	}
	return lib.name, ""
}

// DeleteLibrary implements FUNCTION DELETE. It returns false if there is no such library.
func (e *Engine) DeleteLibrary(name []byte) bool {
	lib := e.libs.byName.Get(string(name))
	if lib != nil {
		e.libs.unlink(lib)
	}
	return lib != nil
}

// FlushFunctions implements FUNCTION FLUSH.
func (e *Engine) FlushFunctions() { e.dropFunctions() }

// Restore loads the function libraries whose source code is in codes, for FUNCTION RESTORE or from a
// snapshot. It returns an error reply, or "" on success. After an error the existing functions are
// unchanged.
func (e *Engine) Restore(h Host, codes [][]byte, policy Policy) (fail string) {
	var fresh libraries
	for _, code := range codes {
		lib, fail := e.buildAllowed(h, code, 0)
		if fail != "" {
			return fail
		}
		if fail := fresh.add(lib, false); fail != "" {
			return "ERR " + fail
		}
	}
	if policy == Flush {
		e.libs = fresh
		return ""
	}
	joined := e.libs.clone()
	for _, lib := range fresh.sorted() {
		old := joined.byName.Get(lib.name)
		if old != nil && policy == Append {
			return "ERR Library " + lib.name + " already exists"
		}
		if old != nil {
			joined.unlink(old)
		}
	}
	for _, lib := range fresh.sorted() {
		if fail := joined.clash(lib); fail != "" {
			return "ERR " + fail
		}
		joined.link(lib)
	}
	e.libs = joined
	return ""
}

// Libraries describes the loaded libraries, sorted by name.
func (e *Engine) Libraries() []Library {
	all := e.libs.sorted()
	out := make([]Library, len(all))
	for i, lib := range all {
		out[i] = Library{Name: lib.name, Code: lib.code}
		for _, f := range lib.functions {
			out[i].Functions = append(out[i].Functions, FunctionInfo{f.name, f.description, f.flags})
		}
	}
	return out
}

// Codes returns the code of all libraries, for a snapshot.
func (e *Engine) Codes() []string {
	var out []string
	for _, lib := range e.libs.sorted() {
		out = append(out, lib.code)
	}
	return out
}

// FunctionFlags returns the flags that a function declares. ok is false if there is no such function.
func (e *Engine) FunctionFlags(name []byte) (f Flags, ok bool) {
	if f := e.libs.function(name); f != nil {
		return f.flags, true
	}
	return f, false
}

// Call implements FCALL or FCALL_RO and appends the reply to out.
func (e *Engine) Call(h Host, req Request, out []byte) []byte {
	f := e.libs.function(req.Args[1])
	if f == nil {
		return resp.AppendError(out, "ERR Function not found")
	}
	if _, ok := types.ParseInt(req.Args[2]); !ok {
		return resp.AppendError(out, "ERR Bad number of keys provided")
	}
	keys, argv, fail := splitKeys(req.Args)
	if fail != "" {
		return resp.AppendError(out, fail)
	}
	if req.ReadOnly && f.flags.MayWrite() {
		return resp.AppendError(out, errWriteInRO)
	}
	w := e.library
	r := run{engine: e, world: w, host: h, name: f.name, proto: 2, readOnly: req.ReadOnly || !f.flags.MayWrite()}
	w.enter(&r)
	out = r.do(f.body, []lua.Value{lua.Of(words(new(lua.Table), keys)), lua.Of(words(new(lua.Table), argv))}, req, out)
	w.leave()
	if r.broken {
		e.rebuild(h)
	}
	return out
}
