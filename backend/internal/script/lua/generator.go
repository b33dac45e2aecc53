package lua

// generator emits the instructions of one function while it is parsed. The code for an expression often
// depends on what follows, so it is deferred as long as possible (expression.go). Jumps with unknown
// targets form linked lists through their target fields: each points to the previous jump, and the list
// ends with noJump.
type generator struct {
	*Prototype
	outer   *generator
	parser  *parser
	block   *block
	free    int           // first register that is free
	active  []int         // for each register that holds a variable in scope, its index in locals
	numbers map[Value]int // index in constants of each constant that is not a string
	strings map[string]int
	upvals  []upvalueFrom

	toHere     int // list of pending jumps whose target is the next instruction
	lastTarget int // the latest jump target; instructions must not be merged across it
}

// upvalueFrom locates a captured variable in the enclosing function.
type upvalueFrom struct {
	local bool // if true, index is a register of the enclosing function, otherwise one of its upvalues
	index int
}

// block is a scope of local variables.
type block struct {
	outer    *block
	breaks   int // list of break jumps out of the loop
	active   int // number of local variables that were in scope when the block began
	captured bool
	loop     bool
}

const (
	noJump     = -1
	noRegister = maxA
)

// Limits of a function.
const (
	maxRegisters = 250
	maxLocals    = 200
	maxUpvalues  = 60
)

func (g *generator) emit(i instruction) int {
	g.parser.uses(instructionCost)
	g.patch(g.toHere, g.here(), noRegister, g.here())
	g.toHere = noJump
	g.code = append(g.code, i)
	g.lines = append(g.lines, int32(g.parser.lastLine))
	return len(g.code) - 1
}

func (g *generator) here() int { return len(g.code) }

func (g *generator) abc(op opcode, a, b, c int) int { return g.emit(makeABC(op, a, b, c)) }
func (g *generator) abx(op opcode, a, bx int) int   { return g.emit(makeABx(op, a, bx)) }
func (g *generator) jumping(op opcode, a int) int   { return g.emit(makeABx(op, a, noJump+biasBx)) }

// atLine sets the source line of the last instruction.
func (g *generator) atLine(line int) { g.lines[len(g.lines)-1] = int32(line) }

// label marks the next instruction as one that is jumped to.
func (g *generator) label() int {
	g.lastTarget = g.here()
	return g.lastTarget
}

// jump emits a jump whose target is not known yet, and returns a jump list that contains it. Jumps
// that were to land on this instruction are added to the list, so they go straight to the final
// target.
func (g *generator) jump() int {
	jumps := g.toHere
	g.toHere = noJump
	g.chain(&jumps, g.jumping(opJump, 0))
	return jumps
}

// next returns the index of the jump instruction that follows the given one in its linked list of
// unresolved jumps, or noJump at the end.
func (g *generator) next(jump int) int {
	if by := g.code[jump].sbx(); by != noJump {
		return jump + 1 + by
	}
	return noJump
}

func (g *generator) aim(jump, target int) {
	by := target - (jump + 1)
	if by > biasBx || by < -biasBx {
		g.parser.fail("control structure too long", g.parser.now.kind)
	}
	g.code[jump].setSBx(by)
}

// chain joins two linked lists of unresolved jump instructions and stores the result in *to. It puts
// the second list in front, so that it need not traverse *to, which may be long.
func (g *generator) chain(to *int, jumps int) {
	if jumps == noJump {
		return
	}
	if *to != noJump {
		last := jumps
		for n := g.next(last); n != noJump; n = g.next(last) {
			last = n
		}
		g.aim(last, *to)
	}
	*to = jumps
}

// condition returns the test instruction that controls a jump, or the jump itself if it is
// unconditional.
func (g *generator) condition(jump int) *instruction {
	if jump > 0 && g.code[jump-1].op().tests() {
		return &g.code[jump-1]
	}
	return &g.code[jump]
}

// wantsValue reports whether any jump in the list only tests a condition, without copying the tested
// value to a register as opTestSet does.
func (g *generator) wantsValue(jumps int) bool {
	for ; jumps != noJump; jumps = g.next(jumps) {
		if g.condition(jumps).op() != opTestSet {
			return true
		}
	}
	return false
}

// keepIn changes the opTestSet that controls a jump so that it copies the tested value to register. If
// register is noRegister or already holds the value, the test copies nothing. keepIn returns false if
// the jump is not controlled by an opTestSet.
func (g *generator) keepIn(jump, register int) bool {
	i := g.condition(jump)
	if i.op() != opTestSet {
		return false
	}
	if register != noRegister && register != i.b() {
		i.setA(register)
	} else {
		*i = makeABC(opTest, i.b(), 0, i.c())
	}
	return true
}

func (g *generator) keepNone(jumps int) {
	for ; jumps != noJump; jumps = g.next(jumps) {
		g.keepIn(jumps, noRegister)
	}
}

// patch sets the target of every jump in the list "jumps". If an opTestSet controls the jump, the
// tested value is copied to the given register, and the target is the address "withValue". For all
// other jumps, the target is the address "without".
func (g *generator) patch(jumps, withValue, register, without int) {
	for jumps != noJump {
		next := g.next(jumps)
		if g.keepIn(jumps, register) {
			g.aim(jumps, withValue)
		} else {
			g.aim(jumps, without)
		}
		jumps = next
	}
}

func (g *generator) patchTo(jumps, target int) {
	if target == g.here() {
		g.patchHere(jumps)
		return
	}
	g.patch(jumps, target, noRegister, target)
}

func (g *generator) patchHere(jumps int) {
	g.label()
	g.chain(&g.toHere, jumps)
}

// setNil sets n registers starting at from to nil. It emits nothing at the start of a function, where
// registers are already nil, or if it can extend the previous instruction.
func (g *generator) setNil(from, n int) {
	if g.here() > g.lastTarget {
		if g.here() == 0 {
			if from >= len(g.active) {
				return
			}
		} else if i := &g.code[g.here()-1]; i.op() == opNil && i.a() <= from && from <= i.b()+1 {
			if from+n-1 > i.b() {
				i.setB(from + n - 1)
			}
			return
		}
	}
	g.abc(opNil, from, from+n-1, 0)
}

func (g *generator) reserve(n int) {
	g.room(n)
	g.free += n
}

func (g *generator) room(n int) {
	if need := g.free + n; need > g.registers {
		if need >= maxRegisters {
			g.parser.fail("function or expression too complex", g.parser.now.kind)
		}
		g.registers = need
	}
}

// release frees the given register, which must be the most recently reserved one. It does nothing if
// the operand is a constant or the register of a local variable.
func (g *generator) release(register int) {
	if !isConstant(register) && register >= len(g.active) {
		g.free--
	}
}

func (g *generator) constant(v Value) int {
	if s, is := v.AsString(); is {
		at, known := g.strings[s]
		if !known {
			at = g.newConstant(v)
			g.strings[s] = at
		}
		return at
	}
	at, known := g.numbers[v]
	if !known {
		at = g.newConstant(v)
		g.numbers[v] = at
	}
	return at
}

func (g *generator) newConstant(v Value) int {
	if len(g.constants) > maxBx {
		g.parser.fail("constant table overflow", 0)
	}
	if s, is := v.ref.(*String); is {
		s.hashed()
	}
	g.parser.uses(constantCost)
	g.constants = append(g.constants, v)
	return len(g.constants) - 1
}

// open begins a scope.
func (g *generator) open(loop bool) {
	g.block = &block{outer: g.block, breaks: noJump, active: len(g.active), loop: loop}
}

// leave ends a scope.
func (g *generator) leave() {
	b := g.block
	g.block = b.outer
	g.endLocals(b.active)
	if b.captured {
		g.abc(opCloseUpvalues, b.active, 0, 0)
	}
	g.free = len(g.active)
	g.patchHere(b.breaks)
}

func (g *generator) endLocals(left int) {
	for _, at := range g.active[left:] {
		g.locals[at].end = g.here()
	}
	g.active = g.active[:left]
}

// capture notes that a closure uses a local variable.
func (g *generator) capture(register int) {
	b := g.block
	for b != nil && b.active > register {
		b = b.outer
	}
	if b != nil {
		b.captured = true
	}
}

// upvalue returns the index of the upvalue through which this function accesses a variable of the
// enclosing function. It adds the upvalue on first use.
func (g *generator) upvalue(name string, from upvalueFrom) int {
	for i, u := range g.upvals {
		if u == from {
			return i
		}
	}
	g.parser.limit(g, len(g.upvals)+1, maxUpvalues, "upvalues")
	g.upvals = append(g.upvals, from)
	g.upvalues = append(g.upvalues, name)
	return len(g.upvals) - 1
}
