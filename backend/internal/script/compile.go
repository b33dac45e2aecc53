package script

import (
	"errors"

	"holdfast/backend/internal/script/lua"
)

// Chunk names of scripts and libraries in error messages.
const (
	scriptChunk   = "user_script"
	functionChunk = "user_function"
)

// errNoMemory is Lua's out-of-memory error.
var errNoMemory = errors.New("not enough memory")

// compile compiles the code of a script or a library. name identifies the code in error texts.
func (e *Engine) compile(source []byte, name string) (*lua.Prototype, error) {
	return lua.Compile(string(source), "@"+name, 0, func(bytes int) error {
		if e.Memory == nil || e.Memory(int64(bytes)) {
			return nil
		}
		return errNoMemory
	})
}
