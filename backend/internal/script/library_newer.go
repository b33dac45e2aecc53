package script

import (
	"time"

	"holdfast/backend/internal/script/lua"
)

// LibraryGate is implemented by a Host that may replicate libraries to nodes of earlier releases.
type LibraryGate interface {
	// AllowNewerLibrary is called before a library that those releases cannot load is added. The text of
	// its error is the reply.
	AllowNewerLibrary() error
}

// HasNewerLibrary reports whether there is a library that earlier releases cannot load.
func (e *Engine) HasNewerLibrary() bool {
	for lib := range e.libs.byName.Values {
		if lib.newer {
			return true
		}
	}
	return false
}

// buildAllowed is like build, but also asks the host's LibraryGate. fail is a whole error reply.
func (e *Engine) buildAllowed(h Host, code []byte, limit time.Duration) (lib *library, fail string) {
	if lib, fail = e.build(h, code, limit); fail != "" {
		return nil, "ERR " + fail
	}
	if gate, ok := h.(LibraryGate); ok && lib.newer {
		if err := gate.AllowNewerLibrary(); err != nil {
			return nil, err.Error()
		}
	}
	return lib, ""
}

// serverWhileLoading looks up an undefined global while a library loads. It resolves "server", Valkey's
// name for the redis table, and records that the library needs it.
func (w *world) serverWhileLoading(l *lua.Thread) int {
	if name, _ := l.Arg(2).ToText(); name != "server" {
		return noGlobal(l)
	}
	w.run.loads.newer = true
	l.Push(w.loading.GetString("redis"))
	return 1
}
