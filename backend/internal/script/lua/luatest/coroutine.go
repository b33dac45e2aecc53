package luatest

// coroutine generates a coroutine that yields both directly and from nested calls.
func (w *writer) coroutine() {
	name, inner := w.fresh(), w.fresh()
	made := w.pick("create", "wrap")
	w.line("local %s", name)
	w.line("%s = coroutine.%s(function(...)", name, made)
	w.body(true, nil, func() {
		w.line("local function %s(...) %s return coroutine.yield(...) end", inner, w.pick("", "L(coroutine.yield('inner'))", "if "+w.value(1)+" then return 'early' end"))
		w.line("print(coroutine.yield(%s))", w.list(2))
		w.block(1)
		switch w.r.IntN(7) {
		case 0:
			w.line("print(pcall(coroutine.yield, %s))", w.list(1)) // fails: cannot yield across pcall
		case 1:
			w.line("print(pcall(%s, %s))", inner, w.list(1))
		case 2:
			w.line("for i = 1, 2 do print(%s(i, %s)) end", inner, w.value(1))
		case 3:
			w.line("print(coroutine.status(coroutine.running()), %s)", w.pick("coroutine.resume(coroutine.running())", "type("+name+")"))
		case 4:
			w.line("print(setmetatable({}, {__add = function() return coroutine.yield(1) end}) + 1)")
		case 5:
			w.line("local t = {%s(%s), %s(), x = %s(2)} print(#t, t[1], t.x)", inner, w.list(2), inner, inner)
		default:
			w.line("%s(%s(%s))", w.pick("L", inner, "print"), inner, w.list(2))
		}
		w.result()
	})
	w.line("end)")
	for range 1 + w.r.IntN(6) {
		if made == "wrap" {
			w.line("print(pcall(%s, %s))", name, w.list(2))
		} else {
			w.line("print(coroutine.resume(%s, %s), coroutine.status(%s))", name, w.list(2), name)
			w.line("print(coroutine.resume(%s%s))", name, w.pick("", ", 1", ", nil, 2", ", g2"))
		}
	}
	w.vars = append(w.vars, name)
}

// iterator generates a Lua for loop over the values that a coroutine yields.
func (w *writer) iterator() {
	a, b := w.fresh(), w.fresh()
	w.loop("for "+a+", "+b+" in coroutine.wrap(function() for i = 1, 3 do coroutine.yield(i, "+w.value(1)+") end end) do", []string{a, b}, "end")
}
