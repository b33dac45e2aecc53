package script

import (
	"strconv"

	"holdfast/backend/internal/script/lua"
)

// mostHandled limits the nesting of errors raised while handling an error.
const mostHandled = 20

// raised converts a script's error to a table with the source and line where it was raised, as Redis
// does. If the script raised its own table, setting these fields may run metamethods. An error in a
// metamethod replaces the original error.
func (r *run) raised(e *lua.Error) lua.Value {
	l := r.world.Main()
	for range mostHandled {
		v, failed := r.inLua(func() lua.Value {
			t := e.Value
			if t.AsTable() == nil {
				text, _ := l.ToString(t).ToText()
				t = errorTable("ERR " + text)
			}
			if e.Line != 0 {
				l.SetIndex(t, lua.Str("source"), lua.Str(e.Source))
				l.SetIndex(t, lua.Str("line"), lua.Int(e.Line))
			}
			return t
		})
		if failed == nil {
			return v
		}
		e = failed
	}
	return lua.Str("error in error handling")
}

// inLua runs f as a protected Lua call, so that a Lua error is returned instead of raised.
func (r *run) inLua(f func() lua.Value) (lua.Value, *lua.Error) {
	l := r.world.Main()
	l.Push(lua.Of(lua.NewNative("", func(l *lua.Thread) int {
		l.Push(f())
		return 1
	})))
	if _, err := l.Try(0); err != nil {
		return lua.Value{}, err
	}
	return l.Pop(), nil
}

// field returns the named field of error table t as text. ok is false unless the field is a string or
// a number.
func (r *run) field(t lua.Value, name string) (text string, ok bool) {
	v, err := r.inLua(func() lua.Value { return r.world.Main().Index(t, lua.Str(name)) })
	if err != nil {
		return "", false
	}
	return v.ToText()
}

// text returns the error reply for an error, without its source position.
func (r *run) text(err error) string {
	failed, ok := err.(*lua.Error)
	switch {
	case !ok:
		return "ERR Error running script " + r.name + ", " + firstLine(err.Error())
	case r.over != "":
		return r.over
	case failed.Value.AsTable() == nil:
		return "ERR " + asC(failed.Value.String())
	}
	if text, ok := r.field(failed.Value, "err"); ok {
		return asC(text)
	}
	return "ERR script raised a table without an err field"
}

// errorReply returns the reply for a script that ended with an error.
func (r *run) errorReply(err error) string {
	text := r.text(err)
	failed, ok := err.(*lua.Error)
	if !ok {
		return text
	}
	if failed.Value.AsTable() != nil {
		source, known := r.field(failed.Value, "source")
		line, _ := r.field(failed.Value, "line")
		if !known || line == "" {
			return text
		}
		return text + " script: " + r.name + ", on " + source + ":" + line + "."
	}
	if failed.Line == 0 {
		return text
	}
	return text + " script: " + r.name + ", on " + failed.Source + ":" + strconv.Itoa(failed.Line) + "."
}
