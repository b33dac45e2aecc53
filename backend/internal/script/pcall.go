package script

import "holdfast/backend/internal/script/lua"

// pcall replaces Lua's pcall, as in Redis. If the called function raises a table whose "err" field is
// a string or a number, pcall returns false and that field. For any other table it returns false, the
// table and its "err" field.
func pcall(l *lua.Thread) int {
	n := l.NArgs()
	l.Push(lua.True)
	for i := range n {
		l.Push(l.Arg(i + 1))
	}
	if n == 0 { // without arguments, Redis's pcall tries to call the value true; fail in the same way
		l.Push(lua.True)
		n = 1
	}
	results, err := l.Try(n - 1)
	switch {
	case err == nil:
		return results + 1
	case err.Final:
		panic(err)
	}
	l.Pop()
	l.Push(lua.False)
	if err.Value.AsTable() == nil {
		l.Push(err.Value)
		return 2
	}
	text := l.Index(err.Value, lua.Str("err"))
	if k := text.Kind(); k == lua.StringKind || k == lua.Number {
		l.Push(text)
		return 2
	}
	l.Push(err.Value)
	l.Push(text) // the table's "err" field, whatever its type
	return 3
}
