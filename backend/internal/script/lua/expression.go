package lua

import "math"

// expression describes a parsed expression whose code generation is deferred as long as possible.
type expression struct {
	form form
	info int     // a register, or the index of a constant, upvalue or instruction, depending on form
	key  int     // for formIndexed: the key's register or constant
	num  float64 // for formNumber: the value

	// onTrue and onFalse are the lists of jumps, with targets not yet set, that leave the expression
	// early when it is known to be true or false (short-circuit evaluation).
	onTrue, onFalse int
}

type form uint8

const (
	formVoid    form = iota // no value
	formNil                 // the literals nil, true and false need no instruction yet
	formTrue                //
	formFalse               //
	formConst               // a constant; info is its index in the constant table
	formNumber              //
	formLocal               // a local variable; info is its register
	formUpvalue             // an upvalue; info is its index
	formGlobal              // a global variable; info is the index of the constant with its name
	formIndexed             // table[key]; info is the table's register
	formJump                // a comparison; info is the index of the jump that follows it
	formOpen                // info is the index of an instruction whose target register is not set yet
	formFixed               // a computed value; info is its register
	formCall                // a call, which may yield multiple values; info is its instruction's index
	formVararg              // "...", which may yield multiple values; info is its instruction's index
)

func expressionOf(f form, info int) expression {
	return expression{form: f, info: info, onTrue: noJump, onFalse: noJump}
}

func (e *expression) jumps() bool     { return e.onTrue != e.onFalse }
func (e *expression) many() bool      { return e.form == formCall || e.form == formVararg }
func (e *expression) isNumeral() bool { return e.form == formNumber && !e.jumps() }

// become sets e's form and info, and keeps its pending short-circuit jumps (onTrue and onFalse).
func (e *expression) become(f form, info int) { e.form, e.info = f, info }

// wants sets the number of values that a call or vararg expression yields.
func (g *generator) wants(e *expression, n int) {
	switch e.form {
	case formCall:
		g.code[e.info].setC(n + 1)
	case formVararg:
		g.code[e.info].setB(n + 1)
		g.code[e.info].setA(g.free)
		g.reserve(1)
	}
}

// one truncates a call or vararg expression to its first value.
func (g *generator) one(e *expression) {
	switch e.form {
	case formCall:
		e.become(formFixed, g.code[e.info].a())
	case formVararg:
		g.code[e.info].setB(2)
		e.form = formOpen
	}
}

// value emits the code that reads a variable, turning e into a value.
func (g *generator) value(e *expression) {
	switch e.form {
	case formLocal:
		e.form = formFixed
	case formUpvalue:
		e.become(formOpen, g.abc(opGetUpvalue, 0, e.info, 0))
	case formGlobal:
		e.become(formOpen, g.abx(opGetGlobal, 0, e.info))
	case formIndexed:
		g.release(e.key)
		g.release(e.info)
		e.become(formOpen, g.abc(opGetTable, 0, e.info, e.key))
	case formCall, formVararg:
		g.one(e)
	}
}

// settle emits code that loads the value of e into the given register. It leaves e's pending
// short-circuit jumps unresolved.
func (g *generator) settle(e *expression, register int) {
	g.value(e)
	switch e.form {
	case formNil:
		g.setNil(register, 1)
	case formTrue:
		g.abc(opBoolean, register, 1, 0)
	case formFalse:
		g.abc(opBoolean, register, 0, 0)
	case formConst:
		g.abx(opConstant, register, e.info)
	case formNumber:
		g.abx(opConstant, register, g.constant(Num(e.num)))
	case formOpen:
		g.code[e.info].setA(register)
	case formFixed:
		if register != e.info {
			g.abc(opMove, register, e.info, 0)
		}
	default:
		return
	}
	e.become(formFixed, register)
}

func (g *generator) settleAnywhere(e *expression) {
	if e.form != formFixed {
		g.reserve(1)
		g.settle(e, g.free-1)
	}
}

// into emits code that loads the value of e into the given register, and sets the targets of e's
// pending short-circuit jumps.
func (g *generator) into(e *expression, register int) {
	g.settle(e, register)
	if e.form == formJump {
		g.chain(&e.onTrue, e.info)
	}
	if e.jumps() {
		setFalse, setTrue := noJump, noJump
		if g.wantsValue(e.onTrue) || g.wantsValue(e.onFalse) {
			past := noJump
			if e.form != formJump {
				past = g.jump()
			}
			g.label()
			setFalse = g.abc(opBoolean, register, 0, 1)
			g.label()
			setTrue = g.abc(opBoolean, register, 1, 0)
			g.patchHere(past)
		}
		end := g.label()
		g.patch(e.onFalse, end, register, setFalse)
		g.patch(e.onTrue, end, register, setTrue)
	}
	*e = expressionOf(formFixed, register)
}

// intoNext puts the value into the next free register.
func (g *generator) intoNext(e *expression) {
	g.value(e)
	g.releaseOf(e)
	g.reserve(1)
	g.into(e, g.free-1)
}

func (g *generator) releaseOf(e *expression) {
	if e.form == formFixed {
		g.release(e.info)
	}
}

// intoAny puts the value into some register, which it returns.
func (g *generator) intoAny(e *expression) int {
	g.value(e)
	if e.form == formFixed {
		if !e.jumps() {
			return e.info
		}
		if e.info >= len(g.active) {
			g.into(e, e.info)
			return e.info
		}
	}
	g.intoNext(e)
	return e.info
}

// certain emits the code that reduces e to a single value. If e has pending short-circuit jumps, it
// resolves them by loading e into a register.
func (g *generator) certain(e *expression) {
	if e.jumps() {
		g.intoAny(e)
	} else {
		g.value(e)
	}
}

// operand returns e as an instruction operand: a constant index if it fits, otherwise a register.
func (g *generator) operand(e *expression) int {
	g.certain(e)
	switch e.form {
	case formNumber, formTrue, formFalse, formNil:
		if len(g.constants) <= maxRK {
			e.become(formConst, g.constant(e.literal()))
			return e.info | constantBit
		}
	case formConst:
		if e.info <= maxRK {
			return e.info | constantBit
		}
	}
	return g.intoAny(e)
}

func (e *expression) literal() Value {
	switch e.form {
	case formTrue:
		return True
	case formFalse:
		return False
	case formNumber:
		return Num(e.num)
	}
	return nilValue
}

// assign assigns a value to a variable.
func (g *generator) assign(variable, value *expression) {
	switch variable.form {
	case formLocal:
		g.releaseOf(value)
		g.into(value, variable.info)
		return
	case formUpvalue:
		g.abc(opSetUpvalue, g.intoAny(value), variable.info, 0)
	case formGlobal:
		g.abx(opSetGlobal, g.intoAny(value), variable.info)
	case formIndexed:
		v := g.operand(value)
		g.abc(opSetTable, variable.info, variable.key, v)
	}
	g.releaseOf(value)
}

// self emits the lookup for a method call e:key(…), with e as the first argument.
func (g *generator) self(e, key *expression) {
	g.intoAny(e)
	g.releaseOf(e)
	method := g.free
	g.reserve(2)
	g.abc(opSelf, method, e.info, g.operand(key))
	g.releaseOf(key)
	e.become(formFixed, method)
}

func (g *generator) index(table, key *expression) {
	table.key = g.operand(key)
	table.form = formIndexed
}

// conditional emits a test and the jump that it controls.
func (g *generator) conditional(op opcode, a, b, c int) int {
	g.abc(op, a, b, c)
	return g.jump()
}

func (g *generator) invert(e *expression) {
	i := g.condition(e.info)
	i.setA(i.a() ^ 1)
}

// jumpIf emits a jump that is taken if the truth value of e equals cond (0 or 1).
func (g *generator) jumpIf(e *expression, cond int) int {
	if e.form == formOpen {
		if i := g.code[e.info]; i.op() == opNot {
			g.code, g.lines = g.code[:len(g.code)-1], g.lines[:len(g.lines)-1]
			return g.conditional(opTest, i.b(), 0, cond^1)
		}
	}
	g.settleAnywhere(e)
	g.releaseOf(e)
	return g.conditional(opTestSet, noRegister, e.info, cond)
}

// goOnIfTrue emits code that falls through if e is true and jumps if it is false. The jump is added to
// e.onFalse.
func (g *generator) goOnIfTrue(e *expression) {
	g.value(e)
	out := noJump
	switch e.form {
	case formConst, formNumber, formTrue:
	case formJump:
		g.invert(e)
		out = e.info
	default:
		out = g.jumpIf(e, 0)
	}
	g.chain(&e.onFalse, out)
	g.patchHere(e.onTrue)
	e.onTrue = noJump
}

// goOnIfFalse emits code that falls through if e is false and jumps if it is true. The jump is added
// to e.onTrue.
func (g *generator) goOnIfFalse(e *expression) {
	g.value(e)
	out := noJump
	switch e.form {
	case formNil, formFalse:
	case formJump:
		out = e.info
	default:
		out = g.jumpIf(e, 1)
	}
	g.chain(&e.onTrue, out)
	g.patchHere(e.onFalse)
	e.onFalse = noJump
}

func (g *generator) not(e *expression) {
	g.value(e)
	switch e.form {
	case formNil, formFalse:
		e.form = formTrue
	case formConst, formNumber, formTrue:
		e.form = formFalse
	case formJump:
		g.invert(e)
	case formOpen, formFixed:
		g.settleAnywhere(e)
		g.releaseOf(e)
		e.become(formOpen, g.abc(opNot, 0, e.info, 0))
	}
	e.onTrue, e.onFalse = e.onFalse, e.onTrue
	g.keepNone(e.onFalse)
	g.keepNone(e.onTrue)
}

// prefix emits the code for a unary operator.
func (g *generator) prefix(op token, e *expression) {
	zero := expressionOf(formNumber, 0)
	switch op {
	case '-':
		if !e.isNumeral() {
			g.intoAny(e)
		}
		g.arithmetic(opUnaryMinus, e, &zero)
	case tokenNot:
		g.not(e)
	case '#':
		g.intoAny(e)
		g.arithmetic(opLen, e, &zero)
	}
}

// infix prepares the left operand of a binary operator before the right one is parsed.
func (g *generator) infix(op token, e *expression) {
	switch op {
	case tokenAnd:
		g.goOnIfTrue(e)
	case tokenOr:
		g.goOnIfFalse(e)
	case tokenConcat:
		g.intoNext(e) // the operands must be in consecutive registers
	case '+', '-', '*', '/', '%', '^':
		if !e.isNumeral() {
			g.operand(e)
		}
	default:
		g.operand(e)
	}
}

var arithmeticOps = map[token]opcode{'+': opAdd, '-': opSub, '*': opMul, '/': opDiv, '%': opMod, '^': opPow}

// postfix emits the code for a binary operator after both operands have been parsed. The result
// replaces left.
func (g *generator) postfix(op token, left, right *expression) {
	switch op {
	case tokenAnd:
		g.value(right)
		g.chain(&left.onFalse, right.onFalse)
		right.onFalse = left.onFalse
		*left = *right
	case tokenOr:
		g.value(right)
		g.chain(&left.onTrue, right.onTrue)
		right.onTrue = left.onTrue
		*left = *right
	case tokenConcat:
		g.certain(right)
		if right.form == formOpen && g.code[right.info].op() == opConcat { // a .. (b .. c) is a single instruction
			g.releaseOf(left)
			g.code[right.info].setB(left.info)
			left.become(formOpen, right.info)
			return
		}
		g.intoNext(right)
		g.arithmetic(opConcat, left, right)
	case tokenEqual:
		g.compare(opEqual, 1, left, right)
	case tokenUnequal:
		g.compare(opEqual, 0, left, right)
	case '<':
		g.compare(opLess, 1, left, right)
	case tokenLessEqual:
		g.compare(opLessEqual, 1, left, right)
	case '>':
		g.compare(opLess, 0, left, right)
	case tokenGreaterEqual:
		g.compare(opLessEqual, 0, left, right)
	default:
		g.arithmetic(arithmeticOps[op], left, right)
	}
}

func (g *generator) arithmetic(op opcode, left, right *expression) {
	if fold(op, left, right) {
		return
	}
	r := 0
	if op != opUnaryMinus && op != opLen {
		r = g.operand(right)
	}
	l := g.operand(left)
	if l > r { // release registers in reverse order of allocation
		g.releaseOf(left)
		g.releaseOf(right)
	} else {
		g.releaseOf(right)
		g.releaseOf(left)
	}
	left.become(formOpen, g.abc(op, 0, l, r))
}

// fold evaluates an operation on numeric constants at compile time, if possible.
func fold(op opcode, left, right *expression) bool {
	if !left.isNumeral() || !right.isNumeral() || op == opLen || op == opConcat ||
		(op == opDiv || op == opMod) && right.num == 0 {
		return false
	}
	n := calculate(op, left.num, right.num)
	if math.IsNaN(n) {
		return false
	}
	left.num = n
	return true
}

func (g *generator) compare(op opcode, cond int, left, right *expression) {
	l, r := g.operand(left), g.operand(right)
	g.releaseOf(right)
	g.releaseOf(left)
	if cond == 0 && op != opEqual { // a > b is b < a
		l, r, cond = r, l, 1
	}
	left.become(formJump, g.conditional(op, cond, l, r))
}
