package script

import (
	"time"

	"holdfast/backend/internal/script/lua"
)

// openOS adds the library os, whose only function is clock. Scripts subtract two of its results to time
// themselves. It returns elapsed seconds rather than the CPU time of the process, which would include the
// node's other threads.
func (w *world) openOS() {
	opened := time.Now()
	w.library("os", map[string]lua.Native{"clock": func(l *lua.Thread) int {
		l.Push(lua.Num(time.Since(opened).Seconds()))
		return 1
	}})
}
