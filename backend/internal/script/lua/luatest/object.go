package luatest

import "strings"

// object generates Lua code that creates an object with random metamethods and then uses the object.
func (w *writer) object() {
	name := w.fresh()
	var events []string
	for range 1 + w.r.IntN(5) {
		events = append(events, w.event())
	}
	w.line("local %s = setmetatable({%s}, {%s})", name, w.fields(1), strings.Join(events, ", "))
	w.vars = append(w.vars, name)
	for range 1 + w.r.IntN(4) {
		other := w.pick(name, name, "{}", "O(2)", "1", "'x'", "nil", w.variable())
		use := w.pick("%s + %s", "%s - %s", "%s * %s", "%s / %s", "%s %% %s", "%s ^ %s", "%s .. %s", "%s .. 'a' .. %s", "%s == %s", "%s ~= %s",
			"%s < %s", "%s <= %s", "%s > %s", "%s >= %s", "-%s, %s", "#%s, %s", "%s(%s)", "%s.y, %s", "%s[%s]", "%s:x(%s)", "tostring(%s), %s", "getmetatable(%s) == %s",
			"K(%s), %s", "pcall(setmetatable, %s, %s)", "rawget(%s, 'x'), %s", "rawequal(%s, %s)")
		a, b := name, other
		if w.oneIn(3) && !strings.ContainsAny(use, "(:[,") {
			a, b = other, name
			if a == "{}" || a == "nil" || a == "1" || a == "'x'" {
				a = "(" + a + ")"
			}
		}
		w.line("print(pcall(function() return "+use+" end))", a, b)
	}
	w.line("print(pcall(function() %s.%s = %s return K(%s) end))", name, w.field(), w.value(1), name)
}

// event returns the source of a random metamethod.
func (w *writer) event() string {
	two := w.pick("function(a, b) return "+w.value(1)+" end", "function(...) print(select('#', ...)) return ... end", "L", "function(a, b) return type(a) .. type(b), 2 end", "g3")
	switch w.r.IntN(6) {
	case 0:
		return "__index = " + w.pick("{x = 1, y = 'y'}", "function(t, k) print('index', k) return k end", "setmetatable({x = 1}, {__index = function(t, k) return k end})",
			"setmetatable({}, {__index = {y = "+w.value(1)+"}})", "O(1)", "'text'", "1")
	case 1:
		return "__newindex = " + w.pick("function(t, k, v) print('new', k, v) rawset(t, k, v) end", "{}", "g3", "rawset", "function() end", "1")
	case 2:
		return "__call = " + w.pick("function(self, ...) return select('#', ...), ... end", "L", "type", "{}")
	case 3:
		return w.pick("__tostring = function() return 'shown' end", "__tostring = function() return "+w.value(1)+" end", "__metatable = "+w.pick("'locked'", "false"), "__len = function() return 7 end")
	}
	return w.pick("__add", "__sub", "__mul", "__div", "__mod", "__pow", "__unm", "__concat", "__concat", "__eq", "__lt", "__lt", "__le") + " = " + two
}
