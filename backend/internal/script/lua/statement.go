package lua

// statements parses the statements of a Lua block, up to the token that ends the block.
func (s *parser) statements() {
	s.enter()
	for last := false; !last && !s.blockEnds(); {
		last = s.statement()
		s.accept(';')
		s.g.free = len(s.g.active)
	}
	s.depth--
}

func (s *parser) blockEnds() bool {
	switch s.now.kind {
	case tokenElse, tokenElseif, tokenEnd, tokenUntil, tokenEnd0:
		return true
	}
	return false
}

// scope reads a block with local variables of its own.
func (s *parser) scope() {
	s.g.open(false)
	s.statements()
	s.g.leave()
}

// statement parses a statement and reports whether it must be the last of its block.
func (s *parser) statement() (last bool) {
	switch line := s.line; s.now.kind {
	case tokenIf:
		s.ifStatement(line)
	case tokenWhile:
		s.whileStatement(line)
	case tokenDo:
		s.next()
		s.scope()
		s.close(tokenEnd, tokenDo, line)
	case tokenFor:
		s.forStatement(line)
	case tokenRepeat:
		s.repeatStatement(line)
	case tokenFunction:
		s.functionStatement(line)
	case tokenLocal:
		s.next()
		if s.accept(tokenFunction) {
			s.localFunction()
		} else {
			s.localStatement()
		}
	case tokenReturn:
		s.returnStatement()
		return true
	case tokenBreak:
		s.next()
		s.breakStatement()
		return true
	default:
		s.expressionStatement()
	}
	return false
}

// condition parses a condition and returns the jumps that are taken when it is false.
func (s *parser) condition() int {
	e := s.expression()
	if e.form == formNil {
		e.form = formFalse
	}
	s.g.goOnIfTrue(&e)
	return e.onFalse
}

func (s *parser) ifStatement(line int) {
	g, end := s.g, noJump
	branch := func() int {
		s.next()
		otherwise := s.condition()
		s.take(tokenThen)
		s.scope()
		return otherwise
	}
	otherwise := branch()
	for s.now.kind == tokenElseif {
		g.chain(&end, g.jump())
		g.patchHere(otherwise)
		otherwise = branch()
	}
	if s.now.kind == tokenElse {
		g.chain(&end, g.jump())
		g.patchHere(otherwise)
		s.next()
		s.scope()
	} else {
		g.chain(&end, otherwise)
	}
	g.patchHere(end)
	s.close(tokenEnd, tokenIf, line)
}

func (s *parser) whileStatement(line int) {
	g := s.g
	s.next()
	begin := g.label()
	end := s.condition()
	g.open(true)
	s.take(tokenDo)
	s.scope()
	g.patchTo(g.jump(), begin)
	s.close(tokenEnd, tokenWhile, line)
	g.leave()
	g.patchHere(end)
}

func (s *parser) repeatStatement(line int) {
	g := s.g
	begin := g.label()
	g.open(true)
	g.open(false)
	s.next()
	s.statements()
	s.close(tokenUntil, tokenRepeat, line)
	again := s.condition() // the until condition may use the local variables of the loop body
	if !g.block.captured {
		g.leave()
		g.patchTo(again, begin)
	} else { // a closure captures a local of the loop body, so each iteration must get its own copy
		s.breakStatement()
		g.patchHere(again)
		g.leave()
		g.patchTo(g.jump(), begin)
	}
	g.leave()
}

func (s *parser) breakStatement() {
	g, b := s.g, s.g.block
	captured := false
	for b != nil && !b.loop {
		captured = captured || b.captured
		b = b.outer
	}
	if b == nil {
		s.syntax("no loop to break")
	}
	if captured {
		g.abc(opCloseUpvalues, b.active, 0, 0)
	}
	g.chain(&b.breaks, g.jump())
}

func (s *parser) forStatement(line int) {
	s.g.open(true)
	s.next()
	name := s.name()
	switch s.now.kind {
	case '=':
		s.forNumbers(name, line)
	case ',', tokenIn:
		s.forGeneric(name)
	default:
		s.syntax("'=' or 'in' expected")
	}
	s.close(tokenEnd, tokenFor, line)
	s.g.leave()
}

func (s *parser) forNumbers(name string, line int) {
	g, at := s.g, s.g.free
	for i, hidden := range []string{"(for index)", "(for limit)", "(for step)", name} {
		s.declare(hidden, i)
	}
	number := func() {
		e := s.expression()
		g.intoNext(&e)
	}
	s.take('=')
	number()
	s.take(',')
	number()
	if s.accept(',') {
		number()
	} else {
		g.abx(opConstant, g.free, g.constant(Int(1)))
		g.reserve(1)
	}
	s.forBody(at, line, 1, true)
}

func (s *parser) forGeneric(name string) {
	g, at, n := s.g, s.g.free, 4
	for i, hidden := range []string{"(for generator)", "(for state)", "(for control)", name} {
		s.declare(hidden, i)
	}
	for ; s.accept(','); n++ {
		s.declare(s.name(), n)
	}
	s.take(tokenIn)
	line := s.line
	values, last := s.list()
	s.adjust(3, values, &last)
	g.room(3)
	s.forBody(at, line, n-3, false)
}

func (s *parser) forBody(at, line, variables int, numbers bool) {
	g := s.g
	s.inScope(3, variables)
	s.take(tokenDo)
	var begin, end int
	if numbers {
		begin = g.jumping(opForPrepare, at)
	} else {
		begin = g.jump()
	}
	g.open(false)
	s.inScope(variables, 0)
	g.reserve(variables)
	s.scope()
	g.leave()
	g.patchHere(begin)
	if numbers {
		end = g.jumping(opForLoop, at)
		g.atLine(line)
	} else {
		g.abc(opForGeneric, at, 0, variables)
		g.atLine(line)
		end = g.jump()
	}
	g.patchTo(end, begin+1)
}

func (s *parser) localFunction() {
	g := s.g
	s.declare(s.name(), 0)
	v := expressionOf(formLocal, g.free)
	g.reserve(1)
	s.inScope(1, 0)
	f := s.function(false, s.line)
	g.assign(&v, &f)
	g.locals[g.active[len(g.active)-1]].start = g.here() // runtime errors name this variable only for instructions after its assignment
}

func (s *parser) localStatement() {
	names := 0
	for {
		s.declare(s.name(), names)
		names++
		if !s.accept(',') {
			break
		}
	}
	values, last := 0, expressionOf(formVoid, 0)
	if s.accept('=') {
		values, last = s.list()
	}
	s.adjust(names, values, &last)
	s.inScope(names, 0)
}

func (s *parser) functionStatement(line int) {
	s.next()
	v, method := s.variable(), false
	for s.now.kind == '.' {
		s.field(&v)
	}
	if s.now.kind == ':' {
		method = true
		s.field(&v)
	}
	f := s.function(method, line)
	s.g.assign(&v, &f)
	s.g.atLine(line)
}

func (s *parser) returnStatement() {
	g := s.g
	s.next()
	if s.blockEnds() || s.now.kind == ';' {
		g.abc(opReturn, 0, 1, 0)
		return
	}
	values, last := s.list()
	from := len(g.active)
	switch {
	case last.many():
		g.wants(&last, anyNumber)
		if last.form == formCall && values == 1 {
			i := &g.code[last.info]
			*i = makeABC(opTailCall, i.a(), i.b(), i.c())
		}
		values = anyNumber
	case values == 1:
		from = g.intoAny(&last)
	default:
		g.intoNext(&last)
	}
	g.abc(opReturn, from, values+1, 0)
}

func (s *parser) expressionStatement() {
	e := s.primary()
	if e.form == formCall {
		s.g.code[e.info].setC(1)
		return
	}
	s.assignment(&target{expression: e}, 1)
}

// target is a linked list of the variables on the left side of an assignment.
type target struct {
	expression
	before *target
}

func (s *parser) assignment(t *target, n int) {
	g := s.g
	if t.form < formLocal || t.form > formIndexed {
		s.syntax("syntax error")
	}
	if s.accept(',') {
		next := target{expression: s.primary(), before: t}
		if next.form == formLocal {
			s.keepOld(t, next.info)
		}
		s.limit(g, n, maxDepth-s.depth, "variables in assignment")
		s.assignment(&next, n+1)
	} else {
		s.take('=')
		values, last := s.list()
		if values == n {
			g.one(&last)
			g.assign(&t.expression, &last)
			return
		}
		s.adjust(n, values, &last)
		if values > n {
			g.free -= values - n
		}
	}
	last := expressionOf(formFixed, g.free-1)
	g.assign(&t.expression, &last)
}

// keepOld handles a multiple assignment such as "a[i], i = 1, 2", in which an earlier target uses as
// its table or key a local variable that is also assigned. It emits code to copy the variable from the
// given register, and makes the earlier targets t use the copy.
func (s *parser) keepOld(t *target, register int) {
	g, used := s.g, false
	for copied := g.free; t != nil; t = t.before {
		if t.form != formIndexed {
			continue
		}
		if t.info == register {
			t.info, used = copied, true
		}
		if t.key == register {
			t.key, used = copied, true
		}
	}
	if used {
		g.abc(opMove, g.free, register, 0)
		g.reserve(1)
	}
}
