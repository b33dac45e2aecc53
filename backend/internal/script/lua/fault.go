package lua

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

var (
	errNilIndex = errors.New("table index is nil")
	errNaNIndex = errors.New("table index is NaN")
)

// Fail raises an error with a value of any kind.
func (l *Thread) Fail(v Value) { panic(l.fault(v)) }

// End ends the script with an error that it cannot catch.
func (l *Thread) End(v Value) {
	e := l.fault(v)
	e.Final = true
	panic(e)
}

func (l *Thread) fault(v Value) *Error {
	e := &Error{Value: v}
	at := len(l.frames) - 1
	if f := l.frames[at].f; f != nil && f.proto == nil {
		at--
	}
	if at > 0 {
		if f := &l.frames[at]; f.f.proto != nil {
			e.Source, e.Line = f.f.proto.chunk, f.line()
		} else {
			e.Source, e.Line = "=[C]", -1
		}
	}
	return e
}

// fail raises a runtime error, prefixed with the current source position.
func (l *Thread) fail(text string) { l.Fail(Str(l.position(len(l.frames)-1) + text)) }

// Errorf raises an error from a Go function, prefixed with the caller's source position.
func (l *Thread) Errorf(format string, args ...any) {
	l.Fail(Str(l.Where(1) + fmt.Sprintf(format, args...)))
}

// Where returns the source position of the function at a stack level, as an error message prefix. Level
// 0 is the running function and 1 its caller. The result is empty if the position is unknown.
func (l *Thread) Where(level int) string {
	at, lost := l.level(level)
	if lost {
		return ""
	}
	return l.position(at)
}

// level finds the frame at a stack level. lost is true if a tail call has replaced that frame.
func (l *Thread) level(level int) (at int, lost bool) {
	for at = len(l.frames) - 1; level > 0 && at > 0; at-- {
		level -= 1 + l.frames[at].tail
	}
	return at, level < 0
}

func (l *Thread) position(at int) string {
	if at <= 0 {
		return ""
	}
	f := &l.frames[at]
	if f.f == nil || f.f.proto == nil {
		return ""
	}
	return f.f.proto.source + ":" + strconv.Itoa(f.line()) + ": "
}

// line returns the current source line of a Lua frame.
func (f *frame) line() int { return int(f.f.proto.lines[max(f.pc-1, 0)]) }

// look calls the debugger's line hook when execution reaches a new line or jumps backward.
func (l *Thread) look(f *frame, pc int) {
	p, before := f.f.proto, f.pc
	if pc == 0 || pc < before || p.lines[pc] != p.lines[before-1] {
		f.pc = pc + 1
		top := l.top
		l.top = max(top, f.end) // keep the debugger's calls from overwriting the registers
		l.world.Line(l, int(p.lines[pc]))
		l.top = top
	}
}

// typeError raises the error for an operation on a value of the wrong type. It includes the variable's
// name if known.
func (l *Thread) typeError(operation string, v Value, register int) {
	if f := l.frame(); register >= 0 && !isConstant(register) && f.f != nil && f.f.proto != nil {
		if kind, name := f.f.proto.nameOf(register, f.pc-1); kind != "" {
			l.fail(fmt.Sprintf("attempt to %s %s '%s' (a %s value)", operation, kind, name, v.Kind()))
		}
	}
	l.fail(fmt.Sprintf("attempt to %s a %s value", operation, v.Kind()))
}

func (l *Thread) orderError(a, b Value) {
	m, n := a.Kind().String(), b.Kind().String()
	if m[2] == n[2] { // like Lua 5.1, compare only the third letter of the type names
		l.fail("attempt to compare two " + m + " values")
	}
	l.fail("attempt to compare " + m + " with " + n)
}

// nameOf returns the kind and source name of the variable that a register holds at instruction pc.
func (p *Prototype) nameOf(register, pc int) (kind, name string) {
	if name := p.localName(register, pc); name != "" {
		return "local", name
	}
	switch i := p.setter(register, pc); i.op() {
	case opGetGlobal:
		return "global", p.constantName(i.bx())
	case opMove:
		if i.b() < i.a() {
			return p.nameOf(i.b(), pc)
		}
	case opGetTable:
		return "field", p.keyName(i.c())
	case opGetUpvalue:
		if i.b() < len(p.upvalues) {
			return "upvalue", p.upvalues[i.b()]
		}
		return "upvalue", "?"
	case opSelf:
		return "method", p.keyName(i.c())
	}
	return "", ""
}

// keyName returns the name of the table key in operand rk, for error messages. It returns "?" if the
// key is in a register instead of a constant.
func (p *Prototype) keyName(rk int) string {
	if !isConstant(rk) {
		return "?"
	}
	return p.constantName(rk &^ constantBit)
}

// constantName returns a string constant up to its first NUL byte, as C would print it, or "?" for
// other types.
func (p *Prototype) constantName(at int) string {
	if s, is := p.constants[at].AsString(); is {
		s, _, _ = strings.Cut(s, "\x00")
		return s
	}
	return "?"
}

// setter returns the last instruction in p.code[:before] that writes to register. The analysis is
// static and assumes that forward jumps are taken.
func (p *Prototype) setter(register, before int) instruction {
	last := len(p.code) - 1
	for pc := 0; pc < before; pc++ {
		i := p.code[pc]
		a, op := i.a(), i.op()
		if op.setsA() && a == register {
			last = pc
		}
		switch op {
		case opNil:
			if a <= register && register <= i.b() {
				last = pc
			}
		case opForGeneric:
			if register >= a+2 {
				last = pc
			}
		case opSelf:
			if register == a+1 {
				last = pc
			}
		case opCall, opTailCall:
			if register >= a {
				last = pc
			}
		case opJump, opForLoop, opForPrepare:
			if to := pc + 1 + i.sbx(); pc < to && to <= before {
				pc += i.sbx()
			}
		case opSetList:
			if i.c() == 0 {
				pc++
			}
		case opClosure:
			pc += len(p.functions[i.bx()].upvalues)
		}
	}
	return p.code[last]
}

// Called returns the kind and name by which the running Go function was called, or "" if unknown.
func (l *Thread) Called() (kind, name string) { return l.calledAt(len(l.frames) - 1) }

func (l *Thread) calledAt(at int) (kind, name string) {
	if at < 2 {
		return "", ""
	}
	f, caller := &l.frames[at], &l.frames[at-1]
	if f.f.proto != nil && f.tail > 0 || caller.f == nil || caller.f.proto == nil {
		return "", ""
	}
	switch i := caller.f.proto.code[caller.pc-1]; i.op() {
	case opCall, opTailCall, opForGeneric:
		return caller.f.proto.nameOf(i.a(), caller.pc-1)
	}
	return "", ""
}

// Call describes an active function call.
type Call struct {
	Source string // name of the chunk; empty for a Go function
	Line   int    // current line
	Name   string // the name by which the function was called; "" for the main chunk or if unknown
}

// CallAt describes the call at a stack level. Level 0 is the running function and 1 its caller.
func (l *Thread) CallAt(level int) (c Call, ok bool) {
	at := len(l.frames) - 1 - level
	if at <= 0 {
		return c, false
	}
	_, c.Name = l.calledAt(at)
	if f := &l.frames[at]; f.f.proto != nil {
		c.Source, c.Line = f.f.proto.source, f.line()
	}
	return c, true
}

// Local returns the i-th (0-based) local variable of the call at a stack level. name is "" if there is
// none.
func (l *Thread) Local(level, i int) (name string, v Value) {
	f := &l.frames[len(l.frames)-1-level]
	if f.f.proto == nil {
		return "", nilValue
	}
	if name = f.f.proto.localName(i, f.pc-1); name != "" {
		v = l.stack[f.base+i]
	}
	return name, v
}

// ArgError raises a "bad argument" error for argument i.
func (l *Thread) ArgError(i int, text string) {
	kind, name := l.Called()
	if kind == "method" {
		if i--; i == 0 {
			l.Errorf("calling '%s' on bad self (%s)", name, text)
		}
	}
	if kind == "" {
		name = "?"
	}
	l.Errorf("bad argument #%d to '%s' (%s)", i, name, text)
}

// chunkName returns the name of a chunk (a compiled script) as error messages show it: the text after
// a leading @ or =, or else the first line of the source. The result is shortened to fit room, the
// size of the buffer in Lua's C implementation.
func chunkName(name string, room int) string {
	switch {
	case strings.HasPrefix(name, "="):
		return name[1:min(len(name), room)]
	case strings.HasPrefix(name, "@"):
		most := room - len(" '...' ") - 1
		if name = name[1:]; len(name) > most {
			return "..." + name[len(name)-most:]
		}
		return name
	}
	line := name
	if at := strings.IndexAny(name, "\r\n"); at >= 0 {
		line = name[:at]
	}
	most := room - len(` [string "..."] `) - 1
	if line = line[:min(len(line), most)]; len(line) < len(name) {
		line += "..."
	}
	return `[string "` + line + `"]`
}
