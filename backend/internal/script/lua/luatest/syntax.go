package luatest

import (
	"fmt"
	"strings"
)

var tokens = strings.Fields("and break do else elseif end false for function if in local nil not or repeat return then true until while " +
	"+ - * / % ^ # == ~= <= >= < > = ( ) { } [ ] ; : , . .. ... a b c x 1 0x1F 3e 0x 1.2.3 1..2 'a' 'b \"s\" '\\300' [[l]] [=[m]] [= ~ ! @ $ \\ -- a.b a:b() f() " +
	"a=1 x=a f(x) return local")

// syntax generates code that compiles a usually invalid chunk, to compare parser errors.
func (w *writer) syntax() {
	var all []string
	switch w.r.IntN(3) {
	case 0:
		for range 1 + w.r.IntN(6) {
			all = append(all, w.pick(tokens...))
		}
	default: // a valid chunk with one mutation
		all = strings.Fields(w.pick("local a , b = 1 , { x = 2 ; 3 } return a", "for i = 1 , 2 do f ( i ) end", "for k , v in next , { } do break end",
			"if a == 1 then b = 2 elseif c then d ( ) else e : f ( 1 ) end", "while a do local function f ( x , ... ) return ... end end",
			"repeat local x = y until x", "function a . b : c ( d ) return self end", "a . b [ 1 ] = f { 2 } 'x'", "return ( a ) . b .. 'c'"))
		at := w.r.IntN(len(all))
		switch w.r.IntN(3) {
		case 0:
			all = append(all[:at], all[at+1:]...)
		case 1:
			all[at] = w.pick(tokens...)
		default:
			all = all[:at]
		}
	}
	text := strings.Join(all, w.pick(" ", " ", "\n"))
	name := w.pick(", '=chunk'", ", '@file'", ", 'text'")
	if len(text) < 40 && w.oneIn(2) {
		name = "" // without a name, errors quote the source text, which must be short because Lua builds truncate it differently
	}
	w.line("print((select(2, loadstring(%s%s))))", quote(text), name)
}

func quote(text string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(text) + `"`
}

// misuse generates a likely type error, to compare the variable names in the messages.
func (w *writer) misuse() {
	v := w.pick(w.variable(), w.variable(), "undefined", "g3.none", "g3.x.y", "g2.x", "g3[1]", "g3['a b']", "(g3)", "string.none", w.variable()+"."+w.field(), "L", "g1", "select(2, 1, nil)", "('x')", "(nil)", "(1)", "({})")
	use := w.pick("%s.x", "%s.x.y", "%s[1]", "%s[g1]", "%s()", "%s:x()", "%s:none(1)", "%s.none()", "%s + 1", "1 + %s", "%s * {}", "-%s", "#%s", "%s .. 'a'", "'a' .. %s", "'a' .. %s .. 1", "%s < 1", "1 <= %s", "%s < 'a'", "%s > {}", "%s < nil")
	inside := w.pick("return %s", "return %s", "local a = %s return a", "local a, b = 1, %s return b", "if %s then return 1 end", "g1 = %s", "return {%s}", "return 1, (%s)", "while %s do break end", "return not %s")
	if w.oneIn(4) {
		w.line("print(pcall(function() %s.x = 1 end))", strings.Trim(w.pick("undefined", w.variable(), "g3.none", "string.none", "g3.x"), "()"))
		return
	}
	if w.oneIn(2) {
		w.line("do local %s = %s", "here", v)
		v = "here"
		defer w.line("end")
	}
	w.line("print(pcall(function() "+inside+" end))", fmt.Sprintf(use, v))
}
