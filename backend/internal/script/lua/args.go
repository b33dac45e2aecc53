package lua

// The argument checks below raise Lua errors on failure.

func (l *Thread) wrongType(i int, want string) {
	got := "no value"
	if i <= l.NArgs() {
		got = l.Arg(i).Kind().String()
	}
	l.ArgError(i, want+" expected, got "+got)
}

// CheckAny returns argument i, which must be present.
func (l *Thread) CheckAny(i int) Value {
	if i > l.NArgs() {
		l.ArgError(i, "value expected")
	}
	return l.Arg(i)
}

// CheckNumber returns argument i, which must be a number or a numeric string.
func (l *Thread) CheckNumber(i int) float64 {
	n, ok := l.Arg(i).ToNumber()
	if !ok {
		l.wrongType(i, "number")
	}
	return n
}

// CheckInt returns argument i, which must be a number, truncated to an integer.
func (l *Thread) CheckInt(i int) int { return int(ToInt64(l.CheckNumber(i))) }

// OptInt is like CheckInt but returns the given default if argument i is nil.
func (l *Thread) OptInt(i, otherwise int) int {
	if l.Arg(i).IsNil() {
		return otherwise
	}
	return l.CheckInt(i)
}

// CheckShort is like CheckInt but keeps only the low 32 bits, for values that Lua keeps in a C int.
func (l *Thread) CheckShort(i int) int { return int(int32(l.CheckInt(i))) }

// optShort is like CheckShort but returns the given default if argument i is nil.
func (l *Thread) optShort(i, otherwise int) int {
	if l.Arg(i).IsNil() {
		return otherwise
	}
	return l.CheckShort(i)
}

// CheckString returns argument i, which must be a string or a number.
func (l *Thread) CheckString(i int) string {
	s, ok := l.Arg(i).ToText()
	if !ok {
		l.wrongType(i, "string")
	}
	return s
}

// OptString is like CheckString but returns the given default if argument i is nil.
func (l *Thread) OptString(i int, otherwise string) string {
	if l.Arg(i).IsNil() {
		return otherwise
	}
	return l.CheckString(i)
}

// CheckTable returns argument i, which must be a table.
func (l *Thread) CheckTable(i int) *Table {
	t := l.Arg(i).AsTable()
	if t == nil {
		l.wrongType(i, "table")
	}
	return t
}

// CheckFunction returns argument i, which must be a function.
func (l *Thread) CheckFunction(i int) *Function {
	f := l.Arg(i).AsFunction()
	if f == nil {
		l.wrongType(i, "function")
	}
	return f
}

// writable raises an error for a table that scripts must not change.
func (l *Thread) writable(t *Table) *Table {
	if t.ReadOnly {
		l.fail("Attempt to modify a readonly table")
	}
	return t
}

// returns pushes values onto the stack as the results of a Go function, and reports how many there
// are.
func (l *Thread) returns(values ...Value) int {
	for _, v := range values {
		l.Push(v)
	}
	return len(values)
}

// pushArgs pushes the current call's arguments, starting at the given index, and returns how many it
// pushed.
func (l *Thread) pushArgs(from int) int {
	n := l.NArgs()
	for i := from; i <= n; i++ {
		l.Push(l.Arg(i))
	}
	return max(n-from+1, 0)
}

// Register adds Go functions to a table.
func (t *Table) Register(functions map[string]Native) {
	for name, f := range functions {
		t.SetString(name, Of(NewNative(name, f)))
	}
}

// join appends text to out and charges the memory to the script.
func (l *Thread) join(out []byte, text string) []byte { return append(l.room(out, len(text)), text...) }

// room grows out to fit the given number of extra bytes and charges the memory to the script.
func (l *Thread) room(out []byte, bytes int) []byte {
	if bytes <= cap(out)-len(out) {
		return out
	}
	size := 2*len(out) + bytes
	l.take(size)
	return append(make([]byte, 0, size), out...)
}
