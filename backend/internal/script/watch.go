package script

import (
	"math/rand/v2"
	"time"

	"holdfast/backend/internal/script/lua"
)

// watchSteps is the average number of loop iterations and calls that a script executes between two
// checks of its running time. It corresponds to a few milliseconds.
const watchSteps = 1 << 15

const killedText = "Script killed by user with SCRIPT KILL..."

// Memory reports whether the script may allocate the given number of bytes. nil allows everything.
type Memory func(bytes int64) bool

const errMemory = "OOM the script was terminated: it needs more memory than the node has left."

// watch is called periodically while a script runs. It terminates a killed script, or a library that
// takes too long to load, with an error that pcall cannot catch.
func (w *world) watch(l *lua.Thread) {
	r := w.run
	if r == nil {
		return
	}
	w.Steps = watchSteps/2 + rand.IntN(watchSteps) // randomized, so that the check does not always land in the same coroutine
	ran := time.Since(r.started)
	if r.loads == nil {
		r.host.Interrupt(ran)
	} else if r.limit > 0 && ran > r.limit {
		r.finish(l, "ERR "+errLoadTime)
	}
	if r.debug != nil {
		r.debug.watch(l)
	}
	r.endIfKilled(l)
}

// endIfKilled terminates the script if Engine.Kill or Engine.End has been called.
func (r *run) endIfKilled(l *lua.Thread) {
	if text := r.engine.status.ending(); text != "" {
		r.finish(l, text)
	}
}

// take is called before a script makes a large allocation. It terminates the script if the node does
// not have enough memory.
func (w *world) take(l *lua.Thread, bytes int) {
	if r := w.run; r != nil && r.engine.Memory != nil && !r.engine.Memory(int64(bytes)) {
		r.finish(l, errMemory)
	}
}

// finish terminates the script with an error that it cannot catch. text is the error reply.
func (r *run) finish(l *lua.Thread, text string) {
	r.over = text
	l.End(lua.Str(text))
}
