package lua

import (
	"bytes"
	"strings"
)

// maxString is the maximum size in bytes of a string.rep result.
const maxString = 512 << 20

// OpenString adds the string library, and makes its functions the methods of strings.
func (w *World) OpenString() {
	t := NewTable(0, 24)
	t.Register(map[string]Native{
		"byte": stringByte, "char": stringChar, "dump": stringDump, "format": stringFormat, "rep": stringRep, "sub": stringSub,
		"len":     func(l *Thread) int { return l.returns(Int(len(l.CheckString(1)))) },
		"lower":   func(l *Thread) int { return mapBytes(l, 'A', 'Z') },
		"upper":   func(l *Thread) int { return mapBytes(l, 'a', 'z') },
		"reverse": stringReverse,
		"find":    func(l *Thread) int { return stringFind(l, true) },
		"match":   func(l *Thread) int { return stringFind(l, false) },
		"gmatch":  stringGmatch, "gfind": stringGmatch, "gsub": stringGsub,
	})
	w.Globals.SetString("string", Of(t))
	w.strings = NewTable(0, 1)
	w.strings.SetString("__index", Of(t))
}

// place resolves an index into a string of n bytes. Negative indexes count from the end.
func place(i, n int) int {
	if i < 0 {
		i += n + 1
	}
	return max(i, 0)
}

func stringSub(l *Thread) int {
	s := l.CheckString(1)
	from := max(place(l.CheckInt(2), len(s)), 1)
	to := min(place(l.OptInt(3, -1), len(s)), len(s))
	if from > to {
		return l.returns(Str(""))
	}
	return l.PushText(s[from-1 : to])
}

func stringByte(l *Thread) int {
	s := l.CheckString(1)
	from := place(l.OptInt(2, 1), len(s))
	to := min(place(l.OptInt(3, from), len(s)), len(s))
	from = max(from, 1)
	if from <= to && !l.HasRoom(to-from+1) {
		l.Errorf("stack overflow (string slice too long)")
	}
	for i := from; i <= to; i++ {
		l.Push(Int(int(s[i-1])))
	}
	return max(to-from+1, 0)
}

func stringChar(l *Thread) int {
	out := make([]byte, l.NArgs())
	for i := range out {
		c := l.CheckShort(i + 1)
		if c != int(byte(c)) {
			l.ArgError(i+1, "invalid value")
		}
		out[i] = byte(c)
	}
	return l.PushText(string(out))
}

// stringDump implements string.dump. It returns a placeholder that cannot be loaded.
func stringDump(l *Thread) int {
	if l.CheckFunction(1).proto == nil {
		l.Errorf("unable to dump given function")
	}
	return l.returns(Str("\x1bLua"))
}

func stringRep(l *Thread) int {
	s, n := l.CheckString(1), max(l.CheckShort(2), 0)
	if float64(len(s))*float64(n) > maxString {
		l.Errorf("resulting string too large")
	}
	l.take(len(s) * n)
	return l.returns(Str(strings.Repeat(s, n)))
}

func stringReverse(l *Thread) int {
	s := l.CheckString(1)
	l.take(len(s))
	out := make([]byte, len(s))
	for i := range len(s) {
		out[len(s)-1-i] = s[i]
	}
	return l.PushText(string(out))
}

// mapBytes implements string.upper and string.lower.
func mapBytes(l *Thread, from, to byte) int {
	s := l.CheckString(1)
	l.take(len(s))
	out := []byte(s)
	for i, c := range out {
		if from <= c && c <= to {
			out[i] = c ^ 0x20
		}
	}
	return l.PushText(string(out))
}

// matching returns a matcher for pattern, and the index in pattern at which matching starts: 1 if it
// begins with the anchor ^, otherwise 0. As in C, the pattern ends at its first NUL byte.
func matching(l *Thread, src, pattern string) (m matcher, p int) {
	pattern, _, _ = strings.Cut(pattern, "\x00")
	m = matcher{l: l, src: src, pat: pattern}
	if strings.HasPrefix(pattern, "^") {
		return m, 1
	}
	return m, 0
}

// faults converts a patternFault panic to a Lua error. It must be deferred.
func faults(l *Thread) {
	switch p := recover().(type) {
	case nil:
	case patternFault:
		l.Errorf("%s", string(p))
	default:
		panic(p)
	}
}

func stringFind(l *Thread, positions bool) int {
	defer faults(l)
	src, pattern := l.CheckString(1), l.CheckString(2)
	s := min(max(place(l.OptInt(3, 1), len(src))-1, 0), len(src))
	special, _, _ := strings.Cut(pattern, "\x00")
	if positions && (l.Arg(4).Truth() || !strings.ContainsAny(special, "^$*+?.([%-")) {
		l.Spend(len(src) / bytesPerStep)
		at := strings.Index(src[s:], pattern)
		if at < 0 {
			return l.returns(nilValue)
		}
		return l.returns(Int(s+at+1), Int(s+at+len(pattern)))
	}
	m, p := matching(l, src, pattern)
	for ; s <= len(src); s++ {
		if end := m.at(s, p); end >= 0 {
			if !positions {
				return m.push(l, s, end, true)
			}
			l.Push(Int(s + 1))
			l.Push(Int(end))
			return 2 + m.push(l, s, end, false)
		}
		if p == 1 {
			break
		}
	}
	return l.returns(nilValue)
}

// push pushes the captures onto the Lua stack and returns their number. If the pattern has no captures
// and whole is true, it pushes the entire match instead.
func (m *matcher) push(l *Thread, s, end int, whole bool) int {
	if m.level == 0 && whole {
		l.Push(Str(m.src[s:end]))
		return 1
	}
	for i := range m.level {
		l.Push(m.captured(i, s, end))
	}
	return m.level
}

// captured returns capture i. If the pattern has no captures, capture 0 is the whole match.
func (m *matcher) captured(i, s, end int) Value {
	if i >= m.level {
		if i > 0 {
			panic(patternFault("invalid capture index"))
		}
		return Str(m.src[s:end])
	}
	switch c := m.captures[i]; c.size {
	case captureOpen:
		panic(patternFault("unfinished capture"))
	case capturePosition:
		return Int(c.from + 1)
	default:
		return Str(m.src[c.from : c.from+c.size])
	}
}

func stringGmatch(l *Thread) int {
	src, pattern := l.CheckString(1), l.CheckString(2)
	s := 0
	return l.returns(Of(NewNative("gmatch", func(l *Thread) int {
		defer faults(l)
		m, _ := matching(l, src, pattern)
		for ; s <= len(src); s++ {
			if end := m.at(s, 0); end >= 0 {
				from := s
				if s = end; end == from {
					s++ // advance, so that an empty match does not repeat
				}
				return m.push(l, from, end, true)
			}
		}
		return 0
	})))
}

func stringGsub(l *Thread) int {
	defer faults(l)
	src, pattern := l.CheckString(1), l.CheckString(2)
	most := l.optShort(4, len(src)+1)
	switch l.Arg(3).Kind() {
	case Number, StringKind, TableKind, FunctionKind:
	default:
		l.ArgError(3, "string/function/table expected")
	}
	m, p := matching(l, src, pattern)
	var out []byte
	s, n := 0, 0
	for n < most {
		end := m.at(s, p)
		if end >= 0 {
			n++
			out = m.replace(l, out, s, end)
		}
		if end > s {
			s = end
		} else if s < len(src) {
			out = append(l.room(out, 1), src[s])
			s++
		} else {
			break
		}
		if p == 1 {
			break
		}
	}
	l.PushText(string(l.join(out, src[min(s, len(src)):])))
	l.Push(Int(n))
	return 2
}

// replace appends the replacement for a match, as defined by the third argument of gsub.
func (m *matcher) replace(l *Thread, out []byte, s, end int) []byte {
	by := l.Arg(3)
	var v Value
	switch by.Kind() {
	case TableKind:
		v = l.Index(by, m.captured(0, s, end))
	case FunctionKind:
		inner := *m // the callback may run pattern matches too
		l.Push(by)
		l.Call(inner.push(l, s, end, true), 1)
		v = l.Pop()
	default:
		text, _ := by.ToText()
		return m.expand(l, out, text, s, end)
	}
	if text, ok := v.ToText(); ok {
		return l.join(out, text)
	}
	if v.Truth() {
		l.Errorf("invalid replacement value (a %s)", v.Kind())
	}
	return l.join(out, m.src[s:end])
}

// expand appends a replacement text, in which %0 is the match and %1 a capture.
func (m *matcher) expand(l *Thread, out []byte, by string, s, end int) []byte {
	for i := 0; i < len(by); i++ {
		if by[i] != '%' {
			out = append(l.room(out, 1), by[i])
			continue
		}
		i++
		switch {
		case i == len(by):
			out = append(out, 0) // a trailing % produces a NUL byte, because C Lua reads the string's terminator here
		case by[i] == '0':
			out = l.join(out, m.src[s:end])
		case isDigit(int(by[i])):
			text, _ := m.captured(int(by[i]-'1'), s, end).ToText()
			out = l.join(out, text)
		default:
			out = append(out, by[i])
		}
	}
	return out
}

// conversion is one parsed string.format specifier, such as %-08.3f.
type conversion struct {
	minus, plus, blank, sharp, zero bool
	width, precision                int // precision is -1 if the specifier has none
}

func stringFormat(l *Thread) int {
	format := l.CheckString(1)
	var out []byte
	for arg := 1; ; {
		plain, rest, found := strings.Cut(format, "%")
		out = l.join(out, plain)
		if !found {
			return l.PushText(string(out))
		}
		if strings.HasPrefix(rest, "%") {
			out, format = append(out, '%'), rest[1:]
			continue
		}
		if arg++; arg > l.NArgs() {
			l.ArgError(arg, "no value")
		}
		c, rest := readConversion(l, rest)
		verb := byte(0)
		if rest != "" {
			verb, rest = rest[0], rest[1:]
		}
		out, format = c.append(l, out, verb, arg), rest
	}
}

func readConversion(l *Thread, s string) (c conversion, rest string) {
	rest = strings.TrimLeft(s, "-+ #0")
	flags := s[:len(s)-len(rest)]
	if len(flags) > 5 {
		l.Errorf("invalid format (repeated flags)")
	}
	has := func(f string) bool { return strings.Contains(flags, f) }
	c = conversion{minus: has("-"), plus: has("+"), blank: has(" "), sharp: has("#"), zero: has("0"), precision: -1}
	c.width, rest = twoDigits(rest)
	if strings.HasPrefix(rest, ".") {
		c.precision, rest = twoDigits(rest[1:])
	}
	if rest != "" && isDigit(int(rest[0])) {
		l.Errorf("invalid format (width or precision too long)")
	}
	return c, rest
}

func twoDigits(s string) (n int, rest string) {
	for range 2 {
		if s == "" || !isDigit(int(s[0])) {
			break
		}
		n, s = 10*n+int(s[0]-'0'), s[1:]
	}
	return n, s
}

func (c conversion) append(l *Thread, out []byte, verb byte, arg int) []byte {
	switch verb {
	case 'c':
		if b := byte(ToInt32(l.CheckNumber(arg))); b != 0 {
			return c.pad(out, "", string([]byte{b}), false)
		}
		return c.padUntilZero(out)
	case 'd', 'i':
		return c.integer(out, l.CheckInt(arg))
	case 'o', 'u', 'x', 'X':
		return c.unsigned(out, ToUint64(l.CheckNumber(arg)), verb)
	case 'e', 'E', 'f', 'g', 'G':
		return c.float(out, l.CheckNumber(arg), verb)
	case 'q':
		s := l.CheckString(arg)
		return appendQuoted(l.room(out, 2*len(s)+2), s)
	case 's':
		s := l.CheckString(arg)
		if c.precision < 0 && len(s) >= 100 {
			return l.join(out, s)
		}
		s, _, _ = strings.Cut(s, "\x00")
		if c.precision >= 0 {
			s = s[:min(len(s), c.precision)]
		}
		return c.pad(out, "", s, false)
	}
	text, _, _ := bytes.Cut([]byte{'%', verb}, []byte{0})
	l.Errorf("invalid option '%s' to 'format'", text)
	return nil
}

// padUntilZero appends the output of %c for a NUL byte. Lua 5.1 treats that output as a C string,
// which ends at the NUL, so only the leading padding is appended.
func (c conversion) padUntilZero(out []byte) []byte {
	if c.minus || c.width < 2 {
		return out
	}
	return append(out, strings.Repeat(" ", c.width-1)...)
}

func appendQuoted(out []byte, s string) []byte {
	out = append(out, '"')
	for i := range len(s) {
		switch c := s[i]; c {
		case '"', '\\', '\n':
			out = append(out, '\\', c)
		case '\r':
			out = append(out, `\r`...)
		case 0:
			out = append(out, `\000`...)
		default:
			out = append(out, c)
		}
	}
	return append(out, '"')
}
