package script

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"holdfast/backend/dense"
	"holdfast/backend/resp"

	"holdfast/backend/internal/script/lua"
)

// library holds the functions of one FUNCTION LOAD.
type library struct {
	name, code string
	functions  []*function // in the order of their registration
	bytes      int         // its memory, without the Lua values that its code has created
	newer      bool        // its top-level code reads the global "server", so earlier releases cannot load it
}

// function is a function that FCALL can call.
type function struct {
	name        string
	description *string // the description passed to redis.register_function, or nil
	flags       Flags
	body        *lua.Function
}

// libraries holds all loaded libraries. The names of functions are case-insensitive, those of libraries
// are not (functions.c). The zero value is empty.
type libraries struct {
	byName    dense.Map[string, *library]
	functions dense.Map[string, *function]
	bytes     int // the sum of library.bytes; kept up to date because each check of maxmemory needs it
}

func (s *libraries) function(name []byte) *function {
	return s.functions.Get(strings.ToLower(string(name)))
}

func (s *libraries) link(lib *library) {
	s.byName.Put(lib.name, lib)
	s.bytes += lib.bytes
	for _, f := range lib.functions {
		s.functions.Put(strings.ToLower(f.name), f)
	}
}

func (s *libraries) unlink(lib *library) {
	s.byName.Delete(lib.name)
	s.bytes -= lib.bytes
	for _, f := range lib.functions {
		s.functions.Delete(strings.ToLower(f.name))
	}
}

// clone returns a copy. Changes that may fail midway are made on the copy.
func (s *libraries) clone() libraries {
	return libraries{s.byName.Clone(), s.functions.Clone(), s.bytes}
}

// add adds lib. If replace is true, lib may replace a library of the same name. add returns an error
// text, or "" on success. After an error nothing has changed.
func (s *libraries) add(lib *library, replace bool) string {
	old := s.byName.Get(lib.name)
	if old != nil && !replace {
		return "Library '" + lib.name + "' already exists"
	}
	if old != nil {
		s.unlink(old)
	}
	if fail := s.clash(lib); fail != "" {
		if old != nil {
			s.link(old)
		}
		return fail
	}
	s.link(lib)
	return ""
}

func (s *libraries) clash(lib *library) string {
	for _, f := range lib.functions {
		if s.functions.Get(strings.ToLower(f.name)) != nil {
			return "Function " + f.name + " already exists"
		}
	}
	return ""
}

// sorted returns the libraries, sorted by name.
func (s *libraries) sorted() []*library {
	all := make([]*library, 0, s.byName.Len())
	for _, name := range slices.Sorted(s.byName.Keys) {
		all = append(all, s.byName.Get(name))
	}
	return all
}

// metadata parses the first line of a library, "#!lua name=NAME", like functionExtractLibMetaData in
// Redis's functions.c. fail is an error message without the ERR prefix, or "" on success.
func metadata(code []byte) (engine, name string, length int, fail string) {
	if !bytes.HasPrefix(code, []byte("#!")) {
		return "", "", 0, "Missing library metadata"
	}
	length = bytes.IndexByte(code, '\n')
	if length < 0 {
		return "", "", 0, "Invalid library metadata"
	}
	words, ok := resp.SplitArgs(code[:length])
	if !ok || len(words) == 0 {
		return "", "", 0, "Invalid library metadata"
	}
	named := false
	for _, word := range words[1:] {
		key, value, _ := strings.Cut(string(word), "=")
		switch {
		case len(word) <= len(key) || !strings.EqualFold(key, "name"):
			return "", "", 0, "Invalid metadata value given: " + string(word)
		case named:
			return "", "", 0, "Invalid metadata value, name argument was given multiple times"
		}
		name, named = value, true
	}
	if !named {
		return "", "", 0, "Library name was not given"
	}
	return string(words[0][len("#!"):]), name, length, ""
}

const errName = "Library names can only contain letters, numbers, or underscores(_) and must be at least one character long"

// validName reports whether a library or a function may have that name.
func validName(name string) bool {
	for _, c := range []byte(name) {
		if (c|0x20 < 'a' || c|0x20 > 'z') && (c < '0' || c > '9') && c != '_' {
			return false
		}
	}
	return name != ""
}

// header checks the first line of a library. It returns the library's name and the length of the
// line.
func header(code []byte) (name string, length int, fail string) {
	engine, name, length, fail := metadata(code)
	switch {
	case fail != "":
	case !validName(name):
		fail = errName
	case !strings.EqualFold(engine, EngineName):
		fail = "Engine '" + engine + "' not found"
	}
	return name, length, fail
}

// build runs the code of a library and returns the library with the functions that the code has
// registered. It does not make them available to FCALL. limit is how long the code may run, or 0 for
// no limit. fail is an error message without the ERR prefix, or "" on success.
func (e *Engine) build(h Host, code []byte, limit time.Duration) (lib *library, fail string) {
	name, length, fail := header(code)
	if fail != "" {
		return nil, fail
	}
	proto, err := e.compile(code[length:], functionChunk)
	if err != nil {
		return nil, "Error compiling function: " + err.Error()
	}
	if e.library == nil {
		e.library = newWorld(e, Function)
	}
	lib = &library{name: name, code: string(code), bytes: memoryOf(code, proto)}
	r := run{engine: e, world: e.library, host: h, proto: 2, loads: lib, limit: limit}
	if err := e.library.load(&r, proto); err != nil {
		lib, fail = nil, "Error registering functions: "+r.text(err)
	} else if len(lib.functions) == 0 {
		lib, fail = nil, "No functions registered"
	}
	if r.broken {
		e.rebuild(h)
	}
	return lib, fail
}

// rebuild reloads all libraries into a new Lua state, after Go code has panicked in the old state. The
// libraries' local variables are lost, and a library that fails to load is dropped.
func (e *Engine) rebuild(h Host) {
	old := e.libs.sorted()
	e.dropFunctions()
	for _, lib := range old {
		if again, _ := e.build(h, []byte(lib.code), 0); again != nil {
			e.libs.link(again)
		}
	}
}

func (e *Engine) dropFunctions() {
	e.library = nil
	e.libs = libraries{}
}
