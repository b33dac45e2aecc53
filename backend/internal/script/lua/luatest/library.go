package luatest

import (
	"fmt"
	"strings"
)

func (w *writer) stringCall(depth int) string {
	s := w.text(depth)
	switch w.r.IntN(16) {
	case 0:
		return fmt.Sprintf("(%s):sub(%s%s)", s, w.number(0), w.pick("", ", "+w.number(0)))
	case 1, 2:
		return fmt.Sprintf("(%s):gsub(%s, %s%s)", s, w.pattern(), w.replacement(depth), w.pick("", "", ", 1", ", 0", ", '2'", ", -1", ", 2^32 + 1"))
	case 3, 4:
		return fmt.Sprintf("(%s):%s(%s%s)", s, w.pick("find", "match"), w.pattern(), w.pick("", "", ", 2", ", -1", ", 10", ", '1'", ", 1, true", ", 2, false"))
	case 5, 6, 7:
		return w.format(depth)
	case 8:
		return fmt.Sprintf("(%s):%s()", s, w.pick("upper", "lower", "len", "reverse"))
	case 9:
		return fmt.Sprintf("(%s):byte(%s)", s, w.pick("", "1, -1", "-1", "2", "0", "'1'", "2, 3", "10", "-2, -1"))
	case 10:
		return fmt.Sprintf("S((%s):rep(%s))", s, w.pick("0", "1", "3", "-1", "'2'", "1.9"))
	case 11:
		return fmt.Sprintf("string.char(%s)", w.pick("", "65", "97, 98", "300", "-1", "'66'", "0", "65.9", "'x'", "nil"))
	case 12, 13:
		return fmt.Sprintf("(function(s, p) local t = {} for a, b in s:gmatch(p) do t[#t+1] = tostring(a) .. tostring(b) end return table.concat(t, '|') end)(%s, %s)", s, w.pattern())
	case 14: // string.rep is left out, because it is slow for large counts
		return fmt.Sprintf("string.%s(%s)", w.pick("sub", "find", "match", "gsub", "byte", "len", "upper", "format", "gmatch", "reverse", "char"), w.values(3, depth))
	}
	return fmt.Sprintf("tostring(%s):len()", w.value(depth))
}

// pattern returns a known edge-case pattern or a random one.
func (w *writer) pattern() string {
	if w.oneIn(2) {
		return w.pick("'%d+'", "'%a'", "'(%a)(%a)'", "'.-'", "'^%s*(.-)%s*$'", "'[^%w]'", "'a*'", "'()b'", "'%b()'", "'%f[%a]%a+'", "'[a-c]+'", "'x?y'", "'%'", "'[a'", "'(a'", "'%1'", "'a)'",
			"'.'", "'o'", "'(%w+) = (%w+)'", "'(.)%1'", "'((a)(b))'", "'()'", "'[]]'", "'[^]]'", "'[%a-z]'", "'[a-]'", "'%f'", "'%b'", "'%b('", "'$'", "'^'", "'a$b'", "'%z'", "'(()'", "g2", "''")
	}
	var p strings.Builder
	p.WriteString(w.pick("", "", "", "^"))
	for range 1 + w.r.IntN(4) {
		p.WriteString(w.pick("a", "b", " ", ".", "%a", "%d", "%s", "%w", "%p", "%l", "%u", "%x", "%c", "%A", "%S", "%.", "[abc]", "[^a]", "[%d ]", "[a-z]", "(", ")", "(.)", "(%a*)", "()", "%1", "%2", "%b  ", "%f[%w]"))
		p.WriteString(w.pick("", "", "", "*", "+", "-", "?"))
	}
	p.WriteString(w.pick("", "", "", "$"))
	return "'" + p.String() + "'"
}

func (w *writer) replacement(depth int) string {
	return w.pick("'<%0>'", "'%1'", "'%2%1'", "'%%'", "'%a'", "'%'", "string.upper", "{a = 1, b = 'x', [' '] = false}", "function(c) return c .. '!' end", "function(...) return select('#', ...) end",
		"function() end", "function() return {} end", "{a = true}", "setmetatable({}, {__index = function(t, k) return k .. k end})", "''", "1", w.value(depth))
}

// format writes string.format with up to three random conversions.
func (w *writer) format(depth int) string {
	var f, args strings.Builder
	for range 1 + w.r.IntN(3) {
		verb := w.pick("d", "i", "o", "u", "x", "X", "c", "e", "E", "f", "g", "G", "q", "s", "s", "d", "g", "%", "y")
		if verb == "%" || w.oneIn(3) {
			f.WriteString("%" + verb)
		} else {
			f.WriteString("%" + w.pick("", "", "-", "+", " ", "#", "0", "-0", "+0", " +") + w.pick("", "", "1", "5", "12") + w.pick("", "", ".", ".0", ".1", ".3", ".10") + verb)
		}
		f.WriteString(w.pick("", "|", " a "))
		switch {
		case verb == "%":
		case w.oneIn(5):
			args.WriteString(", " + w.value(depth))
		case verb == "s" || verb == "q":
			args.WriteString(", " + w.text(0))
		case verb == "c":
			args.WriteString(", " + w.pick("65", "97.5", "'66'", "0", "10", "321"))
		default:
			args.WriteString(", " + w.number(0))
		}
	}
	return fmt.Sprintf("string.format('%s'%s)", f.String(), args.String())
}

func (w *writer) tableCall(depth int) string {
	list := "{" + w.values(4, depth-1) + "}"
	four := func(one func(int) string) string { return one(1) + ", " + one(1) + ", " + one(1) + ", " + one(1) }
	switch w.r.IntN(12) {
	case 0, 1:
		return fmt.Sprintf("table.concat(%s%s)", list, w.pick("", ", ','", ", ''", ", 1", ", ' ', 2", ", ' ', 1, 2", ", '', '2', 3", ", '-', 3, 1", ", ' ', 0", ", nil, 2", ", '', 2^32 + 1"))
	case 2:
		return fmt.Sprintf("(function(t) table.insert(t, (%s)) return #t, t[#t] end)(%s)", w.value(depth), list)
	case 3:
		return fmt.Sprintf("(function(t) table.insert(t, %s, %s) return K(t) end)(%s)", w.pick("1", "2", "'1'", "0", "9", "-1", "1.5", "nil", "2^32 + 2"), w.value(depth), list)
	case 4:
		return fmt.Sprintf("(function(t) return table.remove(t%s), #t, K(t) end)(%s)", w.pick("", ", 1", ", 2", ", 9", ", 0", ", '1'", ", nil", ", 2^32 + 1"), list)
	case 5:
		return fmt.Sprintf("(function(t) table.sort(t%s) return table.concat(t, ' ') end)({%s})", w.order(), four(w.number))
	case 6:
		return fmt.Sprintf("(function(t) table.sort(t%s) return table.concat(t, ' ') end)({%s})", w.order(), four(w.text))
	case 7: // table.insert is left out, because it is slow for large negative positions
		return fmt.Sprintf("table.%s(%s)", w.pick("maxn", "getn", "foreach", "foreachi", "sort", "concat", "remove", "setn"), w.values(3, depth))
	case 8:
		return fmt.Sprintf("table.foreachi(%s, %s)", list, w.pick("print", "L", "function(i, v) if i == 2 then return v end end"))
	case 9:
		return fmt.Sprintf("(function(t) t[%s] = %s t[%s] = nil t[#t + 1] = %s return #t, K(t) end)(%s)", w.pick("1", "2", "5", "#t", "#t + 1", "'x'"), w.value(depth), w.pick("1", "2", "3", "#t", "#t + 1"), w.value(depth), list)
	case 10:
		return fmt.Sprintf("K(%s)", list)
	}
	return fmt.Sprintf("table.maxn(%s)", list)
}

// order returns a comparison argument for table.sort. Some are deliberately invalid.
func (w *writer) order() string {
	return w.pick("", "", ", function(a, b) return a > b end", ", function(a, b) return tostring(a) < tostring(b) end", ", function(a, b) print(a, b) return a < b end", ", function() return true end", ", function() return false end", ", 1", ", nil", ", function(a, b) return a <= b end")
}

func (w *writer) mathCall(depth int) string {
	x, y := w.number(depth), w.number(0)
	switch w.r.IntN(5) {
	case 0:
		return fmt.Sprintf("math.%s(%s, %s)", w.pick("fmod", "mod", "pow", "max", "min"), x, y)
	case 1: // the last digits of these results vary between C libraries
		return fmt.Sprintf("('%%.10g'):format(math.%s(%s))", w.pick("atan2(2, 3) + math.modf", "exp", "log", "log10", "sin", "cos", "tan", "deg", "rad", "asin", "acos", "atan", "sinh", "cosh", "tanh"), w.pick("0", "1", "0.5", "-1", "'2'", "-2.5", "1/0", "0/0"))
	case 2:
		return fmt.Sprintf("math.%s(%s)", w.pick("ldexp", "frexp", "max", "min", "floor", "fmod"), w.values(3, depth))
	case 3:
		return fmt.Sprintf("math.%s(%s)", w.pick("frexp", "modf"), w.pick("8", "0.1", "-3.75", "0", "'10'"))
	}
	return fmt.Sprintf("math.%s(%s)", w.pick("floor", "ceil", "abs", "sqrt", "max", "min"), x)
}

func (w *writer) baseCall(depth int) string {
	v := w.value(depth)
	switch w.r.IntN(12) {
	case 0:
		return fmt.Sprintf("rawget(%s, %s)", w.pick("g3", "O(1)", w.variable()), v)
	case 1:
		return fmt.Sprintf("rawequal(%s, %s)", v, w.value(depth))
	case 2:
		return fmt.Sprintf("K(rawset(%s, %s, %s))", w.pick("{}", "O(1)"), v, w.value(depth))
	case 3:
		return fmt.Sprintf("next({%s})", w.pick("", w.value(depth), "x = "+w.value(depth)))
	case 4:
		return fmt.Sprintf("assert(%s)", w.values(3, depth))
	case 5:
		return fmt.Sprintf("pcall(%s)", w.values(3, depth))
	case 6:
		return fmt.Sprintf("loadstring('local a, b = ... ' .. %s)(%s)", quote(w.pick("return a, b", "return b .. a", "a.x = 1", "return ...", "undefined()", "error(a)")), w.values(2, depth))
	case 7:
		return fmt.Sprintf("getmetatable(%s)", w.pick("{}", "O(1)", "1"))
	case 8:
		return fmt.Sprintf("setmetatable(%s)", w.values(2, depth))
	case 9:
		return "load((function() local n = 0 return function() n = n + 1 return ({'return ', '1', " + w.pick("'+ 2'", "'+'", "{}", "nil") + "})[n] end end)())"
	case 10:
		return fmt.Sprintf("%s(%s)", w.pick("tonumber", "tostring", "type", "select", "unpack", "next", "ipairs", "rawget", "rawset", "setmetatable", "xpcall", "pcall", "error", "loadstring", "coroutine.create", "coroutine.status", "coroutine.wrap", "coroutine.resume"),
			w.pick("", w.values(3, depth)))
	}
	return fmt.Sprintf("(function() local t = setfenv(function() x = %s return x, y end, {y = 2}) return t() end)()", w.pick("1", "y", "z"))
}
