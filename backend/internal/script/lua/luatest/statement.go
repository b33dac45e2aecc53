package luatest

import (
	"fmt"
	"strings"
)

func (w *writer) statement() {
	simple := []func(){w.local, w.local, w.assignment, w.assignment, w.print, w.print, w.raise, w.call, w.misuse, w.syntax, w.comment}
	nested := []func(){w.branch, w.numberLoop, w.listLoop, w.countedLoop, w.closures, w.function, w.function, w.recursion,
		w.method, w.scope, w.guarded, w.coroutine, w.iterator, w.object, w.oldVararg}
	if w.level > 4 || w.oneIn(2) {
		simple[w.r.IntN(len(simple))]()
	} else {
		nested[w.r.IntN(len(nested))]()
	}
}

func (w *writer) local() {
	names := []string{w.fresh()}
	for w.oneIn(3) {
		names = append(names, w.fresh())
	}
	if w.oneIn(12) {
		w.line("local %s", strings.Join(names, ", "))
	} else {
		w.line("local %s = %s", strings.Join(names, ", "), w.list(3))
	}
	w.vars = append(w.vars, names...)
}

func (w *writer) assignment() {
	targets := []string{w.target()}
	for w.oneIn(2) {
		targets = append(targets, w.target())
	}
	w.line("%s = %s", strings.Join(targets, ", "), w.list(3))
}

// target returns an assignment target.
func (w *writer) target() string {
	v := w.variable()
	switch w.r.IntN(10) {
	case 0, 1:
		return v + "." + w.field()
	case 2, 3:
		return v + "[" + w.value(1) + "]"
	case 4:
		return fmt.Sprintf("L(%s)[%s]", w.pick(v, "g3", "{}"), w.value(1))
	case 5:
		return fmt.Sprintf("L(%s).%s", w.pick(v, "g3", "O(1)"), w.field())
	case 6:
		return w.pick("global", "other", "g3[#g3]", "g3[#g3 + 1]", "g3[nil]", "g3[0/0]")
	}
	return v
}

func (w *writer) print() { w.line("print(%s)", w.list(3)) }

func (w *writer) call() {
	w.line("%s", w.pick("L("+w.list(2)+")", w.variable()+"("+w.list(2)+")", "g3."+w.field()+" = "+w.value(2), "L "+w.pick("'text'", "{1}", "[[x]]")))
}

func (w *writer) scope() {
	w.line("do")
	w.block(2)
	w.line("end")
}

func (w *writer) branch() {
	w.line("if %s then", w.value(2))
	w.block(1 + w.r.IntN(3))
	for w.oneIn(3) {
		w.line("elseif %s then", w.value(2))
		w.block(1)
	}
	if w.oneIn(2) {
		w.line("else")
		w.block(1)
	}
	w.line("end")
}

// loop writes a loop with variables, unless loops are already nested two deep.
func (w *writer) loop(begin string, variables []string, end string) {
	if w.loops >= 2 {
		w.print()
		return
	}
	w.loops++
	before := len(w.vars)
	w.line("%s C()", begin) // the prelude's C() fails after 150 calls, which ends a loop over a growing table
	w.vars = append(w.vars, variables...)
	w.block(1 + w.r.IntN(2))
	if w.oneIn(4) {
		w.line(" if %s then break end", w.value(1))
	}
	w.line("%s", end)
	w.vars = w.vars[:before]
	w.loops--
}

func (w *writer) numberLoop() {
	v := w.fresh()
	from := w.pick("1", "0", "3", "'2'", "1.5", "' 1 '", "-1", "'0x1'", "L(1)")
	to := w.pick("3", "2", "4", "1", "'3'", "'0x2'", "#g3 % 5", "L(2)")
	step := w.pick("", ", 1", ", 0.5", ", -1", ", '1'", ", 2", ", '-1'", ", L(1)")
	if w.oneIn(20) {
		from, to, step = w.pick("1", "g2", "nil"), w.pick("2", "'x'", "{}"), w.pick("", ", 'y'", ", true")
	}
	w.loop(fmt.Sprintf("for %s = %s, %s%s do", v, from, to, step), []string{v}, "end")
}

func (w *writer) listLoop() {
	i, v := w.fresh(), w.fresh()
	w.loop(fmt.Sprintf("for %s, %s in %s do", i, v, w.pick("ipairs({"+w.list(4)+"})", "ipairs("+w.variable()+")", "('a1 b2'):gmatch('(%a)(%d)')", "next, {"+w.value(2)+"}")), []string{i, v}, "end")
}

func (w *writer) countedLoop() {
	n := w.fresh()
	w.line("local %s = 0", n)
	if w.oneIn(2) {
		w.loop(fmt.Sprintf("while %s < %d and (%s or true) do %s = %s + 1", n, 1+w.r.IntN(3), w.value(1), n, n), nil, "end")
		return
	}
	inner := w.fresh()
	w.loop(fmt.Sprintf("repeat local %s = %s %s = %s + 1", inner, w.value(2), n, n), []string{inner},
		fmt.Sprintf("until %s > %d or %s", n, 1+w.r.IntN(3), w.pick(inner, "false", "nil", "(function() return "+inner+" end)()")))
}

func (w *writer) comment() {
	w.line("%s", w.pick("-- a comment", "--[[ a long\n one ]]", "--[==[ ]] ]=] ]==] L(1)", "--[=x", "--[[]] L(2);", "L(3);", "L(--[[ inside ]] 4)"))
}
