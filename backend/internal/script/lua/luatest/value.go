package luatest

import (
	"fmt"
	"strings"
)

func (w *writer) list(most int) string { return w.values(most, 3) }

// values returns an expression list that may contain ... at any position.
func (w *writer) values(most, depth int) string {
	var all []string
	for range 1 + w.r.IntN(most) {
		if w.vararg && w.oneIn(8) {
			all = append(all, w.pick("...", "(...)"))
		}
		all = append(all, w.value(depth))
	}
	if w.vararg && w.oneIn(4) {
		all = append(all, "...")
	}
	return strings.Join(all, ", ")
}

// value returns a random expression whose operands usually have types that suit their operators.
func (w *writer) value(depth int) string {
	if depth <= 0 {
		return w.simple()
	}
	a := func() string { return w.value(depth - 1) }
	switch w.r.IntN(44) {
	case 0, 1:
		return fmt.Sprintf("(%s %s %s)", w.number(depth-1), w.pick("+", "-", "*", "/", "%", "^"), w.number(depth-1))
	case 2:
		return fmt.Sprintf("%s %s %s", a(), w.pick("+", "-", "*"), a())
	case 3:
		return fmt.Sprintf("S(%s .. %s)", w.text(depth-1), w.text(depth-1))
	case 4:
		return fmt.Sprintf("S(%s .. %s .. %s)", a(), w.text(depth-1), a())
	case 5, 6:
		return fmt.Sprintf("(%s %s %s)", a(), w.pick("and", "or"), a())
	case 7:
		return fmt.Sprintf("(%s %s %s %s %s)", a(), w.pick("and", "or"), a(), w.pick("and", "or"), a())
	case 8:
		return fmt.Sprintf("(%s %s %s)", a(), w.pick("==", "~="), a())
	case 9:
		return fmt.Sprintf("(%s %s %s)", w.number(depth-1), w.pick("<", "<=", ">", ">="), w.number(depth-1))
	case 10:
		return fmt.Sprintf("(%s %s %s)", a(), w.pick("<", "<=", ">", ">="), a())
	case 11:
		return "not " + a()
	case 12:
		return "- " + w.number(depth-1)
	case 13:
		return "#" + w.pick("g3", "'abc'", "{"+w.values(4, depth-1)+"}", w.variable())
	case 14:
		return "{" + w.fields(depth-1) + "}"
	case 15:
		return "({" + w.fields(depth-1) + "})[" + a() + "]"
	case 16:
		return w.variable() + "." + w.field()
	case 17:
		return w.variable() + "[" + a() + "]"
	case 18:
		return fmt.Sprintf("(L(%s))", a())
	case 19:
		return fmt.Sprintf("L(%s, %s)", a(), a())
	case 20:
		return fmt.Sprintf("O(%s)", w.number(0))
	case 21:
		return fmt.Sprintf("tostring(%s)", a())
	case 22:
		return fmt.Sprintf("type(%s)", a())
	case 23:
		return fmt.Sprintf("select(%s, %s)", w.pick("1", "2", "-1", "'#'", "3", "'2'", "0", "-9", "2^32 + 2"), w.values(3, depth-1))
	case 24:
		return fmt.Sprintf("unpack({%s}%s)", w.values(4, depth-1), w.pick("", "", ", 2", ", 1, 3", ", 0, 1", ", 3, 1", ", '2'", ", 2^32 + 1"))
	case 25, 26, 27:
		return w.stringCall(depth - 1)
	case 28, 29:
		return w.tableCall(depth - 1)
	case 30:
		return fmt.Sprintf("(function(...) return %s end)(%s)", w.pick("...", "select('#', ...)", "(...)", "{...}, ...", "..., 1", "#{..., ...}", "{n = select('#', ...), ...}", "1, (...)", w.variable()), w.values(2, depth-1))
	case 31:
		return fmt.Sprintf("%s(%s)", w.variable(), a())
	case 32:
		return fmt.Sprintf("(%s)", a())
	case 33:
		return w.mathCall(depth - 1)
	case 34:
		return w.baseCall(depth - 1)
	case 35:
		return w.conversion(depth - 1)
	case 36:
		return "#{" + w.pick("1, nil, 3", "nil, nil, 3", "nil, 2", "1, 2, nil, 4, nil", "[1] = 1, [2] = 2, [4] = 4", "n = 1, nil, 2, nil", "(L(nil)), L(1, nil, 2)") + "}"
	}
	return w.simple()
}

func (w *writer) field() string { return w.pick("x", "y", "v") }

func (w *writer) fields(depth int) string {
	var all []string
	for range w.r.IntN(5) {
		switch w.r.IntN(4) {
		case 0:
			all = append(all, w.field()+" = "+w.value(depth))
		case 1:
			all = append(all, "["+w.pick("1", "2", "3", "'k'", "1.5", "-1", w.simple()+" or 1", w.simple())+"] = "+w.value(depth))
		default:
			all = append(all, w.value(depth))
		}
	}
	return strings.Join(all, w.pick(", ", "; ")) + w.pick("", "", "", " ", ",")
}

// conversion generates a string-to-number or number-to-string conversion.
func (w *writer) conversion(depth int) string {
	n := w.pick("'0x1F'", "' 12 '", "'1e2'", "'010'", "'1a'", "''", "' '", "'.5'", "'5.'", "'0x'", "'inf'", "'nan'", "'1e'", "'- 1'", "'-0x10'", "'+5'", "'1 2'", "'1\\0'", "'\\t1\\n'", "'1e400'", "'0x1p4'", "'1_0'", "'99999999999999999999'")
	switch w.r.IntN(6) {
	case 0:
		return fmt.Sprintf("tonumber(%s)", w.value(depth))
	case 1:
		return fmt.Sprintf("tonumber(%s, %s)", w.pick(n, "'ff'", "'z'", "'-11'", "'777'", "10", "' 1 '", "'8'", "'1.5'"), w.pick("2", "8", "10", "16", "36", "'16'", "1", "37", "0"))
	case 2:
		return fmt.Sprintf("%s %s %s", n, w.pick("+", "-", "*", "/", "%", "^"), w.number(0))
	case 3:
		return fmt.Sprintf("-%s", n)
	case 4:
		return fmt.Sprintf("(%s .. %s)", w.number(0), w.number(0))
	}
	return fmt.Sprintf("tonumber(%s)", n)
}

func (w *writer) number(depth int) string {
	if depth > 0 && w.oneIn(2) {
		return fmt.Sprintf("N(%s)", w.value(depth))
	}
	return w.pick("0", "1", "2", "3", "-1", "10", "0.5", "1e3", "0x10", "7", "'5'", "'0x10'", "1/0", "-1/0", "0/0", "2^53", "-0", "100000000000000",
		"g1", "1e-5", ".1", "3.", "0xfF", "1E+2", "1e15", "123456.789", "1/3", "' 2 '", "2^31", "-2^63")
}

func (w *writer) text(depth int) string {
	if depth > 0 && w.oneIn(2) {
		return fmt.Sprintf("tostring(%s)", w.value(depth))
	}
	return w.pick("'abc'", "''", "'a b c'", "'10'", "'x(y)z'", "[[long\n]]", "[[\nlong\\n]]", "[==[a]]b]=]]==]", `'\65\n'`, `"it's"`, `'\a\0b\r\t\\\'\"'`, "'two\\\nlines'",
		"g2", "'foo bar'", "12", "'key = value'", "'a.b.c'", "'%d'", `'\200\255'`, "'aXbX'")
}

func (w *writer) simple() string {
	switch w.r.IntN(8) {
	case 0, 1, 2:
		return w.variable()
	case 3, 4:
		return w.number(0)
	case 5:
		return w.text(0)
	}
	return w.pick("nil", "true", "false", "undefined", "{}", "global")
}
