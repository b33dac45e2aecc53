package lua

import (
	"strconv"
	"strings"
)

// HasRoom reports whether the running library function may push n more values. As in Lua 5.1, its arguments and
// results together are limited.
func (l *Thread) HasRoom(n int) bool {
	const mostValues = 8000
	return n <= mostValues-l.NArgs()
}

// OpenBase adds the base library's global functions.
func (w *World) OpenBase() {
	g := w.Globals
	g.Register(map[string]Native{
		"assert": assert, "error": raise, "pcall": pcall, "xpcall": xpcall, "select": selectArgs, "unpack": unpack,
		"tonumber": toNumber, "tostring": toString, "type": typeOf,
		"next": next, "rawequal": rawEqual, "rawget": rawGet, "rawset": rawSet,
		"getmetatable": getMetatable, "setmetatable": setMetatable, "getfenv": getEnv, "setfenv": setEnv,
		"loadstring": loadString, "load": load, "newproxy": newProxy,
	})
	step := Of(NewNative("next", next))
	g.SetString("pairs", Of(NewNative("pairs", func(l *Thread) int {
		return l.returns(step, Of(l.CheckTable(1)), nilValue)
	})))
	listStep := Of(NewNative("ipairs", func(l *Thread) int {
		i := l.CheckShort(2) + 1
		v := l.CheckTable(1).GetInt(i)
		if v.IsNil() {
			return 0
		}
		return l.returns(Int(i), v)
	}))
	g.SetString("ipairs", Of(NewNative("ipairs", func(l *Thread) int {
		return l.returns(listStep, Of(l.CheckTable(1)), Int(0))
	})))
	g.SetString("_G", Of(g))
	g.SetString("_VERSION", Str("Lua 5.1"))
}

func assert(l *Thread) int {
	if !l.CheckAny(1).Truth() {
		text, _, _ := strings.Cut(l.OptString(2, "assertion failed!"), "\x00") // C strings end at a NUL byte
		l.Errorf("%s", text)
	}
	return l.pushArgs(1)
}

func raise(l *Thread) int {
	level, v := l.optShort(2, 1), l.Arg(1)
	if text, ok := v.ToText(); ok && level > 0 {
		l.take(len(text))
		v = Str(l.Where(level) + text)
	}
	l.Fail(v)
	return 0
}

func pcall(l *Thread) int {
	l.CheckAny(1)
	return l.try(l.pushArgs(1)-1, nil)
}

func xpcall(l *Thread) int {
	l.CheckAny(2)
	handler := l.Arg(2)
	l.Push(l.Arg(1))
	return l.try(0, func(e *Error) Value { return l.handled(handler, e) })
}

// handled passes an error to an xpcall handler and returns the result. Errors in the handler are passed
// to it again, up to the nesting limit.
func (l *Thread) handled(handler Value, e *Error) Value {
	for nesting := l.nesting; nesting < maxDepth && handler.Kind() == FunctionKind; nesting++ {
		l.Push(handler)
		l.Push(e.Value)
		n, again := l.Try(1)
		switch {
		case again == nil && n == 0:
			return nilValue
		case again == nil:
			v := l.stack[l.top-n]
			l.top -= n
			return v
		case again.Final:
			panic(again)
		}
		e = again
	}
	return Str("error in error handling")
}

// try calls the function that was pushed before its n arguments, and catches errors. Like pcall, it
// pushes true and the results, or false and the error, and returns the number of values pushed.
func (l *Thread) try(n int, handler Handler) int {
	at := l.top - n - 1
	results, err := l.TryWith(n, handler)
	if err != nil {
		if err.Final {
			panic(err)
		}
		return l.returns(False, err.Value)
	}
	l.Push(nilValue)
	copy(l.stack[at+1:l.top], l.stack[at:])
	l.stack[at] = True
	return results + 1
}

func selectArgs(l *Thread) int {
	n := l.NArgs()
	if s, is := l.Arg(1).AsString(); is && strings.HasPrefix(s, "#") {
		return l.returns(Int(n - 1))
	}
	i := l.CheckShort(1)
	if i < 0 {
		i += n
	}
	if i < 1 {
		l.ArgError(1, "index out of range")
	}
	return l.pushArgs(i + 1)
}

func unpack(l *Thread) int {
	t := l.CheckTable(1)
	from := l.optShort(2, 1)
	to := l.optShort(3, 0)
	if l.Arg(3).IsNil() {
		to = t.Len()
	}
	if from > to {
		return 0
	}
	n := to - from + 1
	if n <= 0 || !l.HasRoom(n) {
		l.Errorf("too many results to unpack")
	}
	for i := from; i <= to; i++ {
		l.Push(t.GetInt(i))
	}
	return n
}

func typeOf(l *Thread) int { return l.returns(Str(l.CheckAny(1).Kind().String())) }

func toString(l *Thread) int {
	l.Push(l.ToString(l.CheckAny(1)))
	return 1
}

// ToString converts v as Lua's tostring does, using the __tostring metamethod if v has one.
func (l *Thread) ToString(v Value) Value {
	if f := l.Metatable(v).method(eventToString); !f.IsNil() {
		l.Push(f)
		l.Push(v)
		l.Call(1, 1)
		return l.Pop()
	}
	if _, is := v.ref.(*String); is {
		return v
	}
	return Str(v.String())
}

func toNumber(l *Thread) int {
	base := l.optShort(2, 10)
	if base == 10 {
		if n, ok := l.CheckAny(1).ToNumber(); ok {
			return l.returns(Num(n))
		}
		return l.returns(nilValue)
	}
	text := l.CheckString(1)
	if base < 2 || base > 36 {
		l.ArgError(2, "base out of range")
	}
	return l.returns(parseBase(text, base))
}

// parseBase reads an integer as C's strtoul does: a negative one wraps around, and one that is too large becomes the
// largest.
func parseBase(s string, base int) Value {
	s, _, _ = strings.Cut(s, "\x00")
	s = lowerASCII(strings.Trim(s, spaces))
	negative := strings.HasPrefix(s, "-")
	if negative || strings.HasPrefix(s, "+") {
		s = s[1:]
	}
	if base == 16 {
		s = strings.TrimPrefix(s, "0x")
	}
	const digits = "0123456789abcdefghijklmnopqrstuvwxyz"
	if s == "" || strings.TrimLeft(s, digits[:base]) != "" {
		return nilValue
	}
	n, err := strconv.ParseUint(s, base, 64)
	if negative && err == nil {
		n = -n
	}
	return Num(float64(n))
}

func next(l *Thread) int {
	t := l.CheckTable(1)
	k, v, ok := t.Next(l.Arg(2))
	switch {
	case !ok:
		l.fail("invalid key to 'next'")
	case k.IsNil():
		return l.returns(nilValue)
	}
	return l.returns(k, v)
}

func rawEqual(l *Thread) int { return l.returns(Bool(l.CheckAny(1).Equal(l.CheckAny(2)))) }

func rawGet(l *Thread) int {
	t := l.CheckTable(1)
	return l.returns(t.Get(l.CheckAny(2)))
}

func rawSet(l *Thread) int {
	t := l.CheckTable(1)
	key, v := l.CheckAny(2), l.CheckAny(3)
	if err := l.writable(t).set(l, key, v); err != nil {
		l.fail(err.Error())
	}
	return l.returns(Of(t))
}

func getMetatable(l *Thread) int {
	m := l.Metatable(l.CheckAny(1))
	if m == nil {
		return l.returns(nilValue)
	}
	if shown := m.method(eventMetatable); !shown.IsNil() {
		return l.returns(shown)
	}
	return l.returns(Of(m))
}

func setMetatable(l *Thread) int {
	t, m := l.CheckTable(1), l.Arg(2)
	if l.NArgs() < 2 || m.Kind() != Nil && m.Kind() != TableKind {
		l.ArgError(2, "nil or table expected")
	}
	if !t.meta.method(eventMetatable).IsNil() {
		l.Errorf("cannot change a protected metatable")
	}
	l.writable(t).meta = m.AsTable()
	return l.returns(Of(t))
}

// functionAt returns the function that argument i of getfenv or setfenv refers to. The argument is
// either a function or a call stack level. For level 0, which means the thread itself, the result is
// nil. The second parameter is the default level; if it is negative, the argument is required.
func (l *Thread) functionAt(i, otherwise int) *Function {
	if f := l.Arg(i).AsFunction(); f != nil {
		return f
	}
	level := otherwise
	if otherwise < 0 || !l.Arg(i).IsNil() {
		level = l.CheckShort(i)
	}
	if level < 0 {
		l.ArgError(i, "level must be non-negative")
	}
	if level == 0 {
		return nil
	}
	at, lost := l.level(level)
	switch {
	case lost:
		l.Errorf("no function environment for tail call at level %d", level)
	case at <= 0:
		l.ArgError(i, "invalid level")
	}
	return l.frames[at].f
}

func getEnv(l *Thread) int {
	f := l.functionAt(1, 1)
	if f == nil || f.proto == nil {
		return l.returns(Of(l.env))
	}
	return l.returns(Of(f.env))
}

func setEnv(l *Thread) int {
	t := l.CheckTable(2)
	f := l.functionAt(1, -1)
	switch {
	case f == nil:
		l.env = t
		return 0
	case f.proto == nil:
		l.Errorf("'setfenv' cannot change environment of given object")
	}
	f.env = t
	return l.returns(Of(f))
}

func loadString(l *Thread) int {
	text := l.CheckString(1)
	return l.compile(text, l.OptString(2, text))
}

func load(l *Thread) int {
	read, name := l.CheckFunction(1), l.OptString(2, "=(load)")
	var text strings.Builder
	for {
		l.Push(Of(read))
		n, err := l.TryWith(0, l.handler)
		if err != nil {
			if err.Final {
				panic(err)
			}
			return l.returns(nilValue, err.Value)
		}
		var v Value
		if n > 0 {
			v = l.stack[l.top-n]
		}
		l.top -= n
		piece, ok := v.ToText()
		switch {
		case v.IsNil(), ok && piece == "":
			return l.compile(text.String(), name)
		case !ok:
			failed := l.fault(Str(l.Where(1) + "reader function must return a string"))
			return l.returns(nilValue, l.handler.handle(failed))
		}
		l.take(2 * len(piece)) // account for twice the size, because the buffer doubles when it grows
		text.WriteString(piece)
	}
}

func (l *Thread) compile(text, name string) int {
	l.take(len(text))
	p, err := Compile(text, name, l.nesting, func(bytes int) error { l.take(bytes); return nil })
	if err != nil {
		return l.returns(nilValue, Str(err.Error()))
	}
	return l.returns(Of(l.Load(p)))
}

// newProxy implements newproxy, which creates a userdata. The argument chooses the metatable: none for
// nil or false, a new one for true, and for a userdata the metatable of that userdata.
func newProxy(l *Thread) int {
	l.take(tableSize)
	u := new(Userdata)
	switch v := l.Arg(1); {
	case !v.Truth():
	case v.Kind() == Boolean:
		u.meta = NewTable(0, 0)
	default:
		other := v.AsUserdata()
		if other == nil || other.meta == nil {
			l.ArgError(1, "boolean or proxy expected")
		}
		u.meta = other.meta
	}
	return l.returns(Of(u))
}
