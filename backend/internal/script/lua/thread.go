package lua

import "fmt"

// World is one Lua interpreter. It holds the state that its threads (the main thread and the
// coroutines) share: the globals and the hooks of the host, the Go program that embeds it. Only one
// goroutine may use a World at a time.
type World struct {
	Globals *Table
	strings *Table // metatable of all strings, nil without one
	main    *Thread

	// Steps is the number of interpreter steps between two calls of the Watch hook. Watch may end the script by raising
	// an error; pcall cannot catch an *Error with Final set.
	Steps int
	Watch func(*Thread)
	left  int // steps left until the Watch hook is called; set before a script runs

	// Take is called periodically with the bytes that a script has allocated, and before a large
	// allocation. It may end the script by raising an error. Freed memory is not tracked.
	Take  func(l *Thread, bytes int)
	taken int // bytes that the script has allocated since the Take hook was last called

	// Line is the debugger hook that is called at each new source line. It may be nil.
	Line func(l *Thread, line int)
}

// Thread is a thread of execution: the main thread or a coroutine.
type Thread struct {
	world  *World
	stack  []Value
	frames []frame
	top    int // end of the last variable-length list of arguments or results
	open   []*upvalue
	env    *Table // table of globals that newly loaded functions get

	status  status
	nesting int     // depth of nested calls between Go and Lua
	ground  int     // value that the field "nesting" must have for the thread to yield, since it cannot yield across a call from Go
	yielded int     // number of yielded values on top of the stack
	handler Handler // error handler of the current protected call
}

type status uint8

const (
	ready     status = iota // not started, or finished
	suspended               // the thread has yielded
	running
	normal // the thread has resumed another coroutine and waits for it
	dead
)

// frame is the activation record of one function call.
type frame struct {
	f        *Function
	at       int // stack index of f; the results are stored from this index on
	base     int // stack index of the first register
	end      int // stack index just after the last register
	pc       int // next instruction; saved before any operation that may fail or read it
	wants    int // number of expected results; anyNumber: all
	tail     int // number of earlier calls whose frame this call has taken over through tail calls
	boundary bool
}

// Function is a closure of Lua code, or a Go function.
type Function struct {
	proto    *Prototype // nil for a Go function
	upvalues []*upvalue
	env      *Table

	name string
	call Native
}

// Native is a Go function. Its arguments are Arg(1) to Arg(NArgs()); it pushes its results and returns
// their number.
type Native func(l *Thread) int

// NewNative wraps a Go function as a Lua function. name is used for debugging.
func NewNative(name string, call Native) *Function { return &Function{name: name, call: call} }

// upvalue is a local variable captured by closures. While the variable is in scope, the upvalue is
// open and v points to its stack slot. Afterward the value moves to the field own, and v points there.
type upvalue struct {
	v     *Value
	own   Value
	index int // slot in its thread's stack
}

const (
	firstStack = 64
	spare      = 20 // stack slots that a Go function may use without growing the stack
	maxStack   = 1 << 20
	maxFrames  = 16384
)

// NewWorld returns an interpreter with empty globals and no libraries loaded.
func NewWorld() *World {
	w := &World{Globals: NewTable(0, 64), Steps: 1 << 16}
	w.main = w.newThread()
	w.main.status = running
	return w
}

// Begin resets the step and memory counters for a new script.
func (w *World) Begin() { w.left, w.taken = w.Steps, 0 }

// NativeSteps is the cost of calling a Go function, in steps, the unit in which a script's work is
// counted (see World.Steps).
const NativeSteps = 4

// StepsLeft returns how many steps remain until the Watch hook is called. By comparing two results, the caller can
// measure the work done in between.
func (w *World) StepsLeft() int { return w.left }

// Main returns the main thread, on which the embedding Go program runs scripts.
func (w *World) Main() *Thread { return w.main }

func (w *World) newThread() *Thread {
	return &Thread{world: w, env: w.Globals, stack: make([]Value, firstStack), frames: make([]frame, 1, 8)}
}

// Load makes a function of a compiled script.
func (l *Thread) Load(p *Prototype) *Function { return &Function{proto: p, env: l.env} }

// askEvery is how many bytes a script may allocate between two calls of the World.Take hook, which can
// enforce a memory limit.
const askEvery = 1 << 20

// Approximate sizes of values in bytes.
const (
	valueSize  = 24
	nodeSize   = 2*valueSize + 8
	tableSize  = 96
	threadSize = firstStack*valueSize + 1000
)

// take counts memory that is about to be allocated toward the running script. l is nil when the
// embedding Go program allocates for itself, which has no limit.
func (l *Thread) take(bytes int) {
	if l == nil {
		return
	}
	if w := l.world; w.taken+bytes < askEvery {
		w.taken += bytes
	} else {
		l.ask(bytes)
	}
}

// ask reports the given bytes, plus the allocations not reported yet, to the World.Take hook. It also
// adds to the script's step count, since filling memory takes time.
func (l *Thread) ask(bytes int) {
	w := l.world
	bytes += w.taken
	w.taken = 0
	if w.Take != nil {
		w.Take(l, bytes)
	}
	l.Spend(bytes / bytesPerStep)
}

// Take counts memory toward the running script. Go code calls it when it allocates on the script's
// behalf.
func (l *Thread) Take(bytes int) { l.take(bytes) }

// bytesPerStep is roughly the number of bytes that can be read or written in the time of one interpreter step.
const bytesPerStep = 1 << 10

// Spend counts work done in a Go function as the given number of interpreter steps, and calls the
// Watch hook if it is due.
func (l *Thread) Spend(steps int) {
	if l.world.left -= steps; l.world.left <= 0 {
		l.world.watch(l)
	}
}

// PushText pushes s and counts its memory toward the running script. It returns 1, the number of
// values pushed.
func (l *Thread) PushText(s string) int {
	l.take(len(s) + valueSize)
	l.Push(Str(s))
	return 1
}

func (l *Thread) frame() *frame { return &l.frames[len(l.frames)-1] }

// grow ensures that the stack has at least end slots.
func (l *Thread) grow(end int) {
	if end > len(l.stack) {
		l.enlarge(end)
	}
}

// enlarge reallocates the stack with at least "end" slots, and updates the pointers through which
// closures refer to variables on the stack.
func (l *Thread) enlarge(end int) {
	if end > maxStack {
		l.fail("stack overflow")
	}
	size := max(2*len(l.stack), end)
	l.take(2 * size * valueSize) // doubled to account for l.frames, which grows along with the stack
	stack := make([]Value, size)
	copy(stack, l.stack)
	l.stack = stack
	for _, u := range l.open {
		u.v = &stack[u.index]
	}
}

// find returns the upvalue through which closures share the local variable at l.stack[index], creating
// the upvalue if necessary.
func (l *Thread) find(index int) *upvalue {
	at := len(l.open)
	for at > 0 && l.open[at-1].index >= index {
		if at--; l.open[at].index == index {
			return l.open[at]
		}
	}
	u := &upvalue{v: &l.stack[index], index: index}
	l.open = append(l.open, nil)
	copy(l.open[at+1:], l.open[at:])
	l.open[at] = u
	return u
}

// closeUpvalues closes the upvalues that point into l.stack[from:]: each gets its own copy of the
// variable, so that the stack slots can be reused.
func (l *Thread) closeUpvalues(from int) {
	for n := len(l.open); n > 0 && l.open[n-1].index >= from; n-- {
		u := l.open[n-1]
		u.own = *u.v
		u.v = &u.own
		l.open[n-1] = nil
		l.open = l.open[:n-1]
	}
}

// The following methods let a Go function that is called from Lua read its arguments and push its
// results.

// NArgs is how many arguments the running function has.
func (l *Thread) NArgs() int { f := l.frame(); return f.end - f.base }

// Arg returns argument i (1-based), or nil if it is absent.
func (l *Thread) Arg(i int) Value {
	if f := l.frame(); i <= f.end-f.base {
		return l.stack[f.base+i-1]
	}
	return nilValue
}

// Push pushes a value onto the stack.
func (l *Thread) Push(v Value) {
	l.grow(l.top + 1)
	l.stack[l.top] = v
	l.top++
}

// Pop removes and returns the top value of the stack.
func (l *Thread) Pop() Value {
	l.top--
	v := l.stack[l.top]
	l.stack[l.top] = nilValue
	return v
}

// Result returns the i-th (1-based) of the last call's n results.
func (l *Thread) Result(n, i int) Value { return l.stack[l.top-n+i-1] }

// Reset releases everything that earlier calls left on the stack. No call may be active.
func (l *Thread) Reset() {
	if len(l.stack) > 4*firstStack {
		l.stack, l.frames = make([]Value, firstStack), make([]frame, 1, 8)
	} else {
		clear(l.stack)
		clear(l.frames[:cap(l.frames)])
		l.frames = l.frames[:1]
	}
	l.open, l.top, l.nesting, l.env = nil, 0, 0, l.world.Globals
}

// Call calls the function that was pushed before its n arguments, and replaces the function and the
// arguments with the requested number of results. Pass All to keep every result. It returns the number
// of results.
func (l *Thread) Call(n, results int) int {
	at := l.top - n - 1
	l.world.step(l)
	l.nesting++
	if l.nesting >= maxDepth {
		if l.nesting == maxDepth {
			l.fail("C stack overflow")
		} else if l.nesting >= maxDepth+maxDepth/8 {
			panic(&Error{Value: Str("error in error handling")})
		}
	}
	if l.begin(at, results) {
		l.frame().boundary = true
		l.run()
	}
	l.nesting--
	if results == anyNumber {
		return l.top - at
	}
	l.top = at + results
	return results
}

// All makes Call return all results.
const All = anyNumber

// Error is an error that a script raised, or ran into.
type Error struct {
	Value  Value
	Final  bool   // if true, pcall cannot catch the error
	Source string // name of the chunk that raised the error, or that called the Go function that raised it
	Line   int    // source line; 0: unknown
}

func (e *Error) Error() string {
	if s, ok := e.Value.ToText(); ok {
		return s
	}
	return fmt.Sprintf("(error object is a %s value)", e.Value.Kind())
}

// Handler transforms an error value before it is caught. A nil Handler leaves it unchanged.
type Handler func(*Error) Value

func (h Handler) handle(e *Error) Value {
	if h == nil || e.Final {
		return e.Value
	}
	return h(e)
}

// Try is like Call with all results, but catches errors. After an error the stack is as it was before
// the function was pushed.
func (l *Thread) Try(n int) (results int, err *Error) { return l.TryWith(n, nil) }

// TryWith calls the function that was pushed before its n arguments and catches errors, like Try. If
// handler is not nil, it transforms the value of a caught error.
func (l *Thread) TryWith(n int, handler Handler) (results int, err *Error) {
	at, frames, nesting, ground, outer := l.top-n-1, len(l.frames), l.nesting, l.ground, l.handler
	l.handler = handler
	defer func() {
		l.handler = outer
		if err = caught(recover()); err == nil {
			return
		}
		l.closeUpvalues(at)
		clear(l.stack[at:min(len(l.stack), max(l.top, at))])
		l.frames, l.nesting, l.ground, l.top, results = l.frames[:frames], nesting, ground, at, 0
		err.Value = handler.handle(err)
	}()
	return l.Call(n, All), nil
}

// caught converts a recovered panic value to a Lua error. It panics again for any other value.
func caught(v any) *Error {
	if v == nil {
		return nil
	}
	if e, is := v.(*Error); is {
		return e
	}
	panic(v)
}
