package luatest

import (
	"fmt"
	"strings"
)

// parameters returns new parameter names and the source text of the parameter list.
func (w *writer) parameters(vararg bool) (names []string, shown string) {
	for range w.r.IntN(3) {
		names = append(names, w.fresh())
	}
	if !vararg {
		return names, strings.Join(names, ", ")
	}
	return names, strings.Join(append(names[:len(names):len(names)], "..."), ", ")
}

func (w *writer) function() {
	name, vararg := w.fresh(), w.oneIn(3)
	parameters, shown := w.parameters(vararg)
	w.line("%s(%s)", w.pick("local function "+name, "local "+name+"; "+name+" = function", "local "+name+" function "+name), shown)
	w.body(vararg, parameters, func() {
		w.block(1 + w.r.IntN(3))
		w.result()
	})
	w.line("end")
	w.line("print(%s(%s))", name, w.list(3))
	w.vars = append(w.vars, name)
}

// result generates the return statement of a function, which is often a tail call and sometimes
// omitted.
func (w *writer) result() {
	switch w.r.IntN(5) {
	case 0:
		w.line("return %s(%s)", w.pick("L", "L", "tostring", "select", "error", w.variable()), w.list(3))
	case 1:
		if w.oneIn(2) {
			w.line("return")
		}
	default:
		w.line("return %s", w.list(3))
	}
}

// recursion generates a function that calls itself a few times. Whether the call is a tail call is
// chosen at random.
func (w *writer) recursion() {
	f, n, sum := w.fresh(), w.fresh(), w.fresh()
	w.line("local function %s(%s, %s)", f, n, sum)
	w.body(false, []string{sum}, func() {
		w.line("if %s <= 0 then return %s end", n, w.pick(sum, w.value(2)))
		again := fmt.Sprintf("%s(%s - 1, %s)", f, n, w.value(2))
		w.line("return %s", w.pick(again, again, "("+again+")", again+", "+sum, "S("+sum+" .. "+again+")"))
	})
	w.line("end")
	w.line("print(%s(%d, %s))", f, w.r.IntN(4), w.value(1))
}

func (w *writer) method() {
	object, name := w.variable(), w.field()
	if w.oneIn(2) {
		object = "g3"
	}
	parameters, shown := w.parameters(false)
	w.line("function %s%s%s(%s)", object, w.pick(":", ":", "."), name, shown)
	w.body(false, parameters, func() {
		w.block(1)
		w.result()
	})
	w.line("end")
	w.line("print(%s:%s(%s))", object, name, w.list(2))
}

// closures writes functions that share variables of a loop with each other.
func (w *writer) closures() {
	all, i, v := w.fresh(), w.fresh(), w.fresh()
	w.line("local %s = {}", all)
	begin := w.pick(fmt.Sprintf("for %s = 1, 3 do local %s = %s", i, v, w.value(2)),
		fmt.Sprintf("for %s, %s in ipairs({'a', %s}) do", i, v, w.value(2)),
		fmt.Sprintf("local %s = 0 while %s < 2 do %s = %s + 1 local %s = %s", i, i, i, i, v, i),
		fmt.Sprintf("local %s = 0 repeat %s = %s + 1 local %s = %s", i, i, i, v, w.value(2)))
	end := "end"
	if strings.Contains(begin, "repeat") {
		end = "until " + w.pick(i+" >= 2", i+" >= 3 or "+v+" == 1")
	}
	w.line("%s", begin)
	w.vars = append(w.vars, v)
	w.line(" %s[#%s + 1] = function(x) %s = x or %s; return %s, %s end", all, all, v, w.value(1), v, i)
	w.line(" %s[#%s + 1] = function() return %s, %s end", all, all, v, w.value(1))
	if w.oneIn(3) {
		w.line(" if %s then break end", w.value(1))
	}
	w.vars = w.vars[:len(w.vars)-1]
	w.line("%s", end)
	w.line("for _, f in ipairs(%s) do print(f(%s)) end", all, w.list(1))
	w.line("for _, f in ipairs(%s) do print(f()) end", all)
}

// oldVararg generates a variadic function that reads its arguments from the table "arg", as in Lua
// 5.0.
func (w *writer) oldVararg() {
	parameters, shown := w.parameters(true)
	w.line("print((function(%s)", shown)
	w.body(false, parameters, func() { w.line("return arg.n, %s, unpack(arg, 1, arg.n)", w.pick("#arg", "arg[1]", w.value(1))) })
	w.line("end)(%s))", w.list(4))
}

// guarded writes a function whose errors are caught.
func (w *writer) guarded() {
	if w.oneIn(3) {
		w.line("print(xpcall(function()")
		w.body(false, nil, func() {
			w.block(1 + w.r.IntN(2))
			w.result()
		})
		w.line("end, %s))", w.pick("function(e) print('handled', e) return e end", "tostring", "function(e) return type(e), e end", "function(e) return e .. 1 end", "type"))
		return
	}
	w.line("print(pcall(function(...)")
	w.body(true, nil, func() {
		w.block(1 + w.r.IntN(3))
		w.result()
	})
	w.line("end, %s))", w.list(2))
}

// raise generates error calls with various values and levels.
func (w *writer) raise() {
	level := w.pick("", ", 0", ", 1", ", 2", ", 3", ", '2'", ", 4")
	switch w.r.IntN(6) {
	case 0:
		w.line("print(pcall(error, %s))", w.list(2))
	case 1:
		w.line("print(pcall(function() error(%s%s) end))", w.value(2), level)
	case 2:
		w.line("print(pcall(function() local function f() error(%s%s) end f() end))", w.value(1), level)
	case 3:
		w.line("print(pcall(function() local function f() error(%s%s) end return f() end))", w.value(1), level)
	case 4:
		w.line("print(pcall(function() local ok, e = pcall(error, %s) print(ok, e) error(e%s) end))", w.value(2), level)
	default:
		w.line("print(pcall(assert, %s))", w.list(2))
	}
}
