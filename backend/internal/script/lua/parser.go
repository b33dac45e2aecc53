package lua

import "fmt"

// parser parses a script and emits bytecode as it goes, with one code generator for each Lua function.
type parser struct {
	lexer
	g     *generator
	depth int    // nesting depth of statements and expressions
	chunk string // name of the script, as passed to Compile
	shown string // name of the script, as shown in runtime errors
	used  int    // bytes that the compiler has allocated since it last checked the memory limit (see parser.uses)
	more  func(bytes int) error
}

// maxDepth bounds the nesting of a script's syntax, and of calls between Go and Lua.
const maxDepth = 200

// Compile compiles a script. name is the chunk name in Lua's convention: "@name" and "=name" are shown
// as name, and anything else is treated as source text. depth is the caller's nesting depth of Go and
// Lua calls. Compile calls take before large allocations and aborts if it returns an error.
func Compile(text, name string, depth int, take func(bytes int) error) (p *Prototype, err error) {
	defer func() {
		if v := recover(); v != nil {
			e, is := v.(stopped)
			if !is {
				panic(v)
			}
			err = e.error
		}
	}()
	s := &parser{depth: depth, more: take}
	s.chunk, s.shown = name, chunkName(name, 60)
	s.lexer = lexer{source: chunkName(name, 80), in: text, line: 1} // syntax errors show a longer chunk name than runtime errors
	s.begin(0)
	s.g.vararg = true
	s.next()
	s.statements()
	s.expect(tokenEnd0)
	return s.end(), nil
}

// stopped is the panic value that aborts a compilation.
type stopped struct{ error }

// Approximate memory cost in bytes of a function's elements during compilation.
const (
	functionCost    = 1000
	instructionCost = 32
	constantCost    = 200
)

// uses records that the compiler is about to allocate the given number of bytes. Every askEvery bytes
// it reports the sum to s.more, and aborts the compilation if that returns an error.
func (s *parser) uses(bytes int) {
	if s.used += bytes; s.used < askEvery {
		return
	}
	if err := s.more(s.used); err != nil {
		panic(stopped{err})
	}
	s.used = 0
}

// begin starts compiling a function.
func (s *parser) begin(line int) {
	s.uses(functionCost)
	s.g = &generator{
		Prototype: &Prototype{chunk: s.chunk, source: s.shown, line: line, registers: 2},
		outer:     s.g, parser: s, toHere: noJump, lastTarget: -1,
		numbers: map[Value]int{}, strings: map[string]int{},
	}
}

// end finishes the current function and returns its prototype.
func (s *parser) end() *Prototype {
	g := s.g
	g.endLocals(0)
	g.abc(opReturn, 0, 1, 0)
	s.g = g.outer
	return g.Prototype
}

func (s *parser) enter() {
	if s.depth++; s.depth > maxDepth {
		s.fail("chunk has too many syntax levels", 0)
	}
}

func (s *parser) syntax(text string) { s.fail(text, s.now.kind) }

func (s *parser) expected(t token) { s.syntax("'" + t.String() + "' expected") }

func (s *parser) accept(t token) bool {
	if s.now.kind != t {
		return false
	}
	s.next()
	return true
}

func (s *parser) expect(t token) {
	if s.now.kind != t {
		s.expected(t)
	}
}

func (s *parser) take(t token) {
	s.expect(t)
	s.next()
}

// close consumes the closing token t that matches the token opened on the given line.
func (s *parser) close(t, opened token, line int) {
	switch {
	case s.accept(t):
	case line == s.line:
		s.expected(t)
	default:
		s.syntax(fmt.Sprintf("'%s' expected (to close '%s' at line %d)", t, opened, line))
	}
}

func (s *parser) name() string {
	s.expect(tokenName)
	text := s.now.text
	s.next()
	return text
}

func (s *parser) limit(g *generator, n, most int, what string) {
	if n <= most {
		return
	}
	if g.line == 0 {
		s.fail(fmt.Sprintf("main function has more than %d %s", most, what), 0)
	}
	s.fail(fmt.Sprintf("function at line %d has more than %d %s", g.line, most, what), 0)
}

func (s *parser) text(text string) expression {
	return expressionOf(formConst, s.g.constant(Str(text)))
}

// A local variable is added in two steps: declare records its name, and inScope makes it visible after
// the declaring statement.

func (s *parser) declare(name string, before int) {
	s.limit(s.g, len(s.g.active)+before+1, maxLocals, "local variables")
	s.g.locals = append(s.g.locals, localVariable{name: name})
}

// inScope brings n declared local variables into scope. The parameter behind is the number of
// variables that were declared after them and stay out of scope for now.
func (s *parser) inScope(n, behind int) {
	g := s.g
	for at := len(g.locals) - n - behind; n > 0; at, n = at+1, n-1 {
		g.locals[at].start = g.here()
		g.active = append(g.active, at)
	}
}

// find resolves a variable name to a local, an upvalue (a local of an enclosing function) or a global,
// searching function g and then the functions that enclose it. The parameter "outermost" is true in
// the first call, where g is the function that uses the name, and false in the recursive calls.
func (s *parser) find(g *generator, name string, outermost bool) expression {
	if g == nil {
		return expressionOf(formGlobal, noRegister)
	}
	for i := len(g.active) - 1; i >= 0; i-- {
		if g.locals[g.active[i]].name == name {
			if !outermost {
				g.capture(i)
			}
			return expressionOf(formLocal, i)
		}
	}
	v := s.find(g.outer, name, false)
	if v.form == formGlobal {
		return v
	}
	return expressionOf(formUpvalue, g.upvalue(name, upvalueFrom{local: v.form == formLocal, index: v.info}))
}

func (s *parser) variable() expression {
	name := s.name()
	v := s.find(s.g, name, true)
	if v.form == formGlobal {
		v.info = s.g.constant(Str(name))
	}
	return v
}

// adjust pads an expression list so that it yields a value for each variable.
func (s *parser) adjust(variables, values int, last *expression) {
	g, missing := s.g, variables-values
	if last.many() {
		missing = max(missing+1, 0)
		g.wants(last, missing)
		if missing > 1 {
			g.reserve(missing - 1)
		}
		return
	}
	if last.form != formVoid {
		g.intoNext(last)
	}
	if missing > 0 {
		from := g.free
		g.reserve(missing)
		g.setNil(from, missing)
	}
}

// Expressions.

// list parses a comma-separated list of expressions. It puts all but the last into consecutive
// registers, and returns the number of expressions and the last one.
func (s *parser) list() (n int, last expression) {
	last = s.expression()
	for n = 1; s.accept(','); n++ {
		s.g.intoNext(&last)
		last = s.expression()
	}
	return n, last
}

func (s *parser) expression() expression {
	e, _ := s.operation(0)
	return e
}

// binding holds each operator's left and right precedence.
var binding = map[token][2]int{
	'+': {6, 6}, '-': {6, 6}, '*': {7, 7}, '/': {7, 7}, '%': {7, 7}, '^': {10, 9}, tokenConcat: {5, 4},
	tokenUnequal: {3, 3}, tokenEqual: {3, 3}, '<': {3, 3}, tokenLessEqual: {3, 3}, '>': {3, 3}, tokenGreaterEqual: {3, 3},
	tokenAnd: {2, 2}, tokenOr: {1, 1},
}

const unaryBinding = 8

// operation parses a subexpression, consuming binary operators as long as their precedence exceeds the
// parameter "stronger". It returns the expression and the token at which it stopped.
func (s *parser) operation(stronger int) (e expression, next token) {
	s.enter()
	switch op := s.now.kind; op {
	case tokenNot, '-', '#':
		s.next()
		e, _ = s.operation(unaryBinding)
		s.g.prefix(op, &e)
	default:
		e = s.simple()
	}
	next = s.now.kind
	for binding[next][0] > stronger {
		op := next
		s.next()
		s.g.infix(op, &e)
		var right expression
		right, next = s.operation(binding[op][1])
		s.g.postfix(op, &e, &right)
	}
	s.depth--
	return e, next
}

func (s *parser) simple() (e expression) {
	switch s.now.kind {
	case tokenNumber:
		e = expressionOf(formNumber, 0)
		e.num = s.now.num
	case tokenString:
		e = s.text(s.now.text)
	case tokenNil:
		e = expressionOf(formNil, 0)
	case tokenTrue:
		e = expressionOf(formTrue, 0)
	case tokenFalse:
		e = expressionOf(formFalse, 0)
	case tokenDots:
		if !s.g.vararg {
			s.syntax("cannot use '...' outside a vararg function")
		}
		s.g.argTable = false
		e = expressionOf(formVararg, s.g.abc(opVararg, 0, 1, 0))
	case '{':
		return s.constructor()
	case tokenFunction:
		s.next()
		return s.function(false, s.line)
	default:
		return s.primary()
	}
	s.next()
	return e
}

func (s *parser) primary() (e expression) {
	switch line := s.line; s.now.kind {
	case tokenName:
		e = s.variable()
	case '(':
		s.next()
		e = s.expression()
		s.close(')', '(', line)
		s.g.value(&e)
	default:
		s.syntax("unexpected symbol")
	}
	for {
		switch s.now.kind {
		case '.':
			s.field(&e)
		case '[':
			s.g.intoAny(&e)
			key := s.key()
			s.g.index(&e, &key)
		case ':':
			s.next()
			key := s.text(s.name())
			s.g.self(&e, &key)
			s.call(&e)
		case '(', tokenString, '{':
			s.g.intoNext(&e)
			s.call(&e)
		default:
			return e
		}
	}
}

func (s *parser) field(e *expression) {
	s.g.intoAny(e)
	s.next()
	key := s.text(s.name())
	s.g.index(e, &key)
}

func (s *parser) key() expression {
	s.next()
	e := s.expression()
	s.g.certain(&e)
	s.take(']')
	return e
}

// call parses the arguments of a call to f and emits the call. f must be in the last register in use.
func (s *parser) call(f *expression) {
	g, line := s.g, s.line
	args := expressionOf(formVoid, 0)
	switch s.now.kind {
	case '(':
		if line != s.lastLine {
			s.syntax("ambiguous syntax (function call x new statement)")
		}
		s.next()
		if s.now.kind != ')' {
			_, args = s.list()
			g.wants(&args, anyNumber)
		}
		s.close(')', '(', line)
	case '{':
		args = s.constructor()
	case tokenString:
		args = s.text(s.now.text)
		s.next()
	default:
		s.syntax("function arguments expected")
	}
	n := anyNumber
	if !args.many() {
		if args.form != formVoid {
			g.intoNext(&args)
		}
		n = g.free - (f.info + 1)
	}
	at := f.info
	*f = expressionOf(formCall, g.abc(opCall, at, n+1, 2))
	g.atLine(line)
	g.free = at + 1
}

// function parses a function's parameter list and body.
func (s *parser) function(method bool, line int) expression {
	s.begin(line)
	s.take('(')
	if method {
		s.declare("self", 0)
		s.inScope(1, 0)
	}
	s.parameters()
	s.take(')')
	s.statements()
	s.close(tokenEnd, tokenFunction, line)
	inner := s.g
	p := s.end()
	g := s.g
	if len(g.functions) > maxBx {
		s.fail("constant table overflow", 0)
	}
	g.functions = append(g.functions, p)
	e := expressionOf(formOpen, g.abx(opClosure, 0, len(g.functions)-1))
	for _, u := range inner.upvals {
		op := opGetUpvalue
		if u.local {
			op = opMove
		}
		g.abc(op, 0, u.index, 0)
	}
	return e
}

func (s *parser) parameters() {
	g, n := s.g, 0
	if s.now.kind != ')' {
		for {
			if s.now.kind == tokenName {
				s.declare(s.name(), n)
				n++
			} else if s.now.kind == tokenDots {
				s.next()
				s.declare("arg", n)
				n++
				g.vararg, g.argTable, g.hidden = true, true, true
			} else {
				s.syntax("<name> or '...' expected")
			}
			if g.vararg || !s.accept(',') {
				break
			}
		}
	}
	s.inScope(n, 0)
	g.parameters = len(g.active)
	if g.hidden {
		g.parameters--
	}
	g.reserve(len(g.active))
}
