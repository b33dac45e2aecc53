package lua

import "math"

// begin starts a call of the value l.stack[at], whose arguments follow it up to l.top. wants is the
// number of results expected. It returns false if the callee was a Go function and has already run.
func (l *Thread) begin(at, wants int) bool {
	f, is := l.stack[at].ref.(*Function)
	if !is {
		f = l.callable(at)
	}
	if len(l.frames) >= maxFrames {
		l.fail("stack overflow")
	}
	if f.proto == nil {
		l.native(f, at, wants)
		return false
	}
	p, base := f.proto, at+1
	if p.vararg {
		base = l.spread(p, at)
	} else if given := l.top - base; given < p.parameters {
		l.grow(base + p.registers)
		clear(l.stack[l.top : base+p.parameters])
		l.top = base + p.parameters
	}
	end := base + p.registers
	l.grow(end + spare)
	if from := base + p.parameters; from < end {
		if p.argTable {
			from++
		}
		clear(l.stack[from:end])
	}
	l.frames = append(l.frames, frame{f: f, at: at, base: base, end: end, wants: wants})
	l.top = end
	return true
}

// spread sets up the stack for a call of the variadic function p. It leaves the extra arguments in
// place and moves the values of the named parameters above them. It returns the stack index of the
// call's first register.
func (l *Thread) spread(p *Prototype, at int) (base int) {
	given := l.top - at - 1
	l.grow(l.top + p.parameters + p.registers + spare)
	for ; given < p.parameters; given++ {
		l.stack[l.top] = nilValue
		l.top++
	}
	base = l.top
	var arg *Table
	if p.argTable {
		rest := l.stack[at+1+p.parameters : l.top]
		arg = NewTable(len(rest), 1)
		copy(arg.array, rest)
		arg.SetString("n", Int(len(rest)))
	}
	for i := range p.parameters {
		l.stack[base+i] = l.stack[at+1+i]
		l.stack[at+1+i] = nilValue
	}
	if arg != nil {
		l.stack[base+p.parameters] = Of(arg)
	}
	return base
}

// native calls f, a Lua function implemented in Go, which is at l.stack[at]. The last parameter is the
// number of results that the caller expects.
func (l *Thread) native(f *Function, at, wants int) {
	l.frames = append(l.frames, frame{f: f, at: at, base: at + 1, end: l.top, wants: wants})
	l.grow(l.top + spare)
	l.world.left -= NativeSteps
	n := f.call(l)
	if n < 0 { // the function yielded; Thread.run sees that the thread is suspended
		return
	}
	l.finish(l.top-n, n)
}

// finish ends the current call and passes the n results that start at l.stack[from] to the caller.
func (l *Thread) finish(from, n int) {
	f := l.frame()
	to, wants := f.at, f.wants
	l.frames = l.frames[:len(l.frames)-1]
	if wants == anyNumber {
		copy(l.stack[to:], l.stack[from:from+n])
		l.top = to + n
		return
	}
	copied := copy(l.stack[to:to+wants], l.stack[from:from+n])
	clear(l.stack[to+copied : to+wants])
	l.top = to + wants
}

// step counts one backward jump or function call, and calls the host's Watch hook when the step budget
// is used up.
func (w *World) step(l *Thread) {
	if w.left--; w.left <= 0 {
		w.watch(l)
	}
}

// watch resets the step counter and calls the host's Watch hook.
func (w *World) watch(l *Thread) {
	w.left = w.Steps
	if w.Watch != nil {
		w.Watch(l)
	}
}

// run executes Lua instructions until the Lua function that was called from Go returns, or the thread
// yields.
func (l *Thread) run() {
	w := l.world
again:
	f, r := l.registers()
	code, constants := f.f.proto.code, f.f.proto.constants
	pc := f.pc
	for {
		i := code[pc]
		if w.Line != nil {
			l.look(f, pc)
			f, r = l.registers()
		}
		pc++
		f.pc = pc
		a := i.a()
		switch i.op() {
		case opMove:
			r[a] = r[i.b()]
		case opConstant:
			r[a] = constants[i.bx()]
		case opBoolean:
			r[a] = Bool(i.b() != 0)
			if i.c() != 0 {
				pc++
			}
		case opNil:
			clear(r[a : i.b()+1])
		case opGetUpvalue:
			r[a] = *f.f.upvalues[i.b()].v
		case opGetGlobal:
			key := constants[i.bx()]
			v := f.f.env.getString(key.ref.(*String))
			if v.ref == nil && f.f.env.meta != nil {
				v = l.index(Of(f.f.env), key, -1)
				f, r = l.registers()
			}
			r[a] = v
		case opGetTable:
			key := operandOf(r, constants, i.c())
			if t, is := r[i.b()].ref.(*Table); is {
				if v := t.Get(key); v.ref != nil || t.meta == nil {
					r[a] = v
					continue
				}
			}
			v := l.index(r[i.b()], key, i.b())
			f, r = l.registers()
			r[a] = v
		case opSetGlobal:
			l.assign(Of(f.f.env), constants[i.bx()], r[a], -1)
			f, r = l.registers()
		case opSetUpvalue:
			*f.f.upvalues[i.b()].v = r[a]
		case opSetTable:
			key, v := operandOf(r, constants, i.b()), operandOf(r, constants, i.c())
			if t, is := r[a].ref.(*Table); is && t.meta == nil && !t.ReadOnly {
				if p := t.place(key); p != nil {
					*p, t.absent = v, 0
					continue
				}
			}
			l.assign(r[a], key, v, a)
			f, r = l.registers()
		case opNewTable:
			l.take(tableSize + sizeOfCode(i.b())*valueSize + sizeOfCode(i.c())*nodeSize)
			r[a] = Of(NewTable(sizeOfCode(i.b()), sizeOfCode(i.c())))
		case opSelf:
			o := r[i.b()]
			r[a+1] = o
			v := l.index(o, operandOf(r, constants, i.c()), i.b())
			f, r = l.registers()
			r[a] = v
		case opAdd, opSub, opMul, opDiv, opMod, opPow:
			b, c := operandOf(r, constants, i.b()), operandOf(r, constants, i.c())
			_, is1 := b.ref.(numberMark)
			_, is2 := c.ref.(numberMark)
			if is1 && is2 {
				switch i.op() {
				case opAdd:
					r[a].setNumber(b.num + c.num)
				case opSub:
					r[a].setNumber(b.num - c.num)
				case opMul:
					r[a].setNumber(float64(b.num * c.num))
				default:
					r[a].setNumber(calculate(i.op(), b.num, c.num))
				}
				continue
			}
			v := l.arithmetic(i.op(), b, c, i.b(), i.c())
			f, r = l.registers()
			r[a] = v
		case opUnaryMinus:
			if n, is := r[i.b()].AsNumber(); is {
				r[a] = Num(-n)
				continue
			}
			v := l.arithmetic(opUnaryMinus, r[i.b()], r[i.b()], i.b(), i.b())
			f, r = l.registers()
			r[a] = v
		case opNot:
			r[a] = Bool(!r[i.b()].Truth())
		case opLen:
			v := l.length(r[i.b()], i.b())
			f, r = l.registers()
			r[a] = v
		case opConcat:
			v := l.concat(f.base+i.b(), f.base+i.c())
			f, r = l.registers()
			r[a] = v
		case opJump:
			by := i.sbx()
			pc += by
			if by < 0 {
				w.step(l)
			}
		case opEqual:
			b, c := operandOf(r, constants, i.b()), operandOf(r, constants, i.c())
			holds := b.Equal(c)
			if !holds && b.ref != nil && c.ref != nil {
				holds = l.equal(b, c)
				f, r = l.registers()
			}
			pc = l.branch(holds == (a != 0), code, pc)
		case opLess:
			b, c := operandOf(r, constants, i.b()), operandOf(r, constants, i.c())
			m, is1 := b.AsNumber()
			n, is2 := c.AsNumber()
			holds := m < n
			if !is1 || !is2 {
				holds = l.less(b, c)
				f, r = l.registers()
			}
			pc = l.branch(holds == (a != 0), code, pc)
		case opLessEqual:
			b, c := operandOf(r, constants, i.b()), operandOf(r, constants, i.c())
			m, is1 := b.AsNumber()
			n, is2 := c.AsNumber()
			holds := m <= n
			if !is1 || !is2 {
				holds = l.lessEqual(b, c)
				f, r = l.registers()
			}
			pc = l.branch(holds == (a != 0), code, pc)
		case opTest:
			pc = l.branch(r[a].Truth() == (i.c() != 0), code, pc)
		case opTestSet:
			b := r[i.b()]
			jumps := b.Truth() == (i.c() != 0)
			if jumps {
				r[a] = b
			}
			pc = l.branch(jumps, code, pc)
		case opCall:
			if b := i.b(); b != 0 {
				l.top = f.base + a + b
			}
			w.step(l)
			wants := i.c() - 1
			if l.begin(f.base+a, wants) {
				goto again
			}
			if l.status == suspended {
				return
			}
			f, r = l.registers()
			if wants != anyNumber {
				l.top = f.end
			}
		case opTailCall:
			if b := i.b(); b != 0 {
				l.top = f.base + a + b
			}
			w.step(l)
			if l.begin(f.base+a, anyNumber) {
				l.replaceCaller()
				goto again
			}
			if l.status == suspended {
				return
			}
			f, r = l.registers()
		case opReturn:
			n := i.b() - 1
			if n == anyNumber {
				n = l.top - f.base - a
			}
			if len(l.open) > 0 {
				l.closeUpvalues(f.base)
			}
			boundary, wants := f.boundary, f.wants
			l.finish(f.base+a, n)
			if boundary {
				return
			}
			f = l.frame()
			if wants != anyNumber {
				l.top = f.end
			}
			goto again
		case opForLoop:
			step, limit := r[a+2].num, r[a+1].num
			index := r[a].num + step
			if step > 0 && index <= limit || !(step > 0) && limit <= index {
				pc += i.sbx()
				r[a].num = index
				r[a+3].setNumber(index)
				w.step(l)
			}
		case opForPrepare:
			l.prepareFor(r[a : a+3])
			pc += i.sbx()
		case opForGeneric:
			at := f.base + a + 3
			copy(r[a+3:a+6], r[a:a+3])
			l.top = at + 3
			l.Call(2, i.c())
			f, r = l.registers()
			l.top = f.end
			if v := r[a+3]; v.ref != nil {
				r[a+2] = v
				pc += code[pc].sbx()
			}
			pc++
		case opSetList:
			n, c := i.b(), i.c()
			if n == 0 {
				n = l.top - f.base - a - 1
				l.top = f.end
			}
			if c == 0 {
				c = int(code[pc])
				pc++
			}
			l.setList(r[a].ref.(*Table), (c-1)*listChunk, l.stack[f.base+a+1:f.base+a+1+n])
		case opCloseUpvalues:
			l.closeUpvalues(f.base + a)
		case opClosure:
			p := f.f.proto.functions[i.bx()]
			l.take(4 * valueSize)
			closure := &Function{proto: p, env: f.f.env}
			if n := len(p.upvalues); n > 0 {
				closure.upvalues = make([]*upvalue, n)
				for k := range closure.upvalues {
					if u := code[pc]; u.op() == opGetUpvalue {
						closure.upvalues[k] = f.f.upvalues[u.b()]
					} else {
						closure.upvalues[k] = l.find(f.base + u.b())
					}
					pc++
				}
			}
			r[a] = Of(closure)
		case opVararg:
			from := f.at + 1 + f.f.proto.parameters
			have, want := f.base-from, i.b()-1
			if want == anyNumber {
				want = have
				l.grow(f.base + a + want + spare)
				r = l.stack[f.base:f.end]
				l.top = f.base + a + want
			}
			to := l.stack[f.base+a : f.base+a+want]
			clear(to[copy(to, l.stack[from:f.base]):])
		}
	}
}

// registers returns the current frame and its registers. They are invalidated when the stack grows.
func (l *Thread) registers() (*frame, []Value) {
	f := &l.frames[len(l.frames)-1]
	return f, l.stack[f.base:f.end]
}

// branch returns the index of the next instruction to run. It follows the jump instruction code[pc] if
// jumps is true, and skips that instruction otherwise.
func (l *Thread) branch(jumps bool, code []instruction, pc int) int {
	if jumps {
		by := code[pc].sbx()
		if by < 0 {
			l.world.step(l)
		}
		pc += by
	}
	return pc + 1
}

func operandOf(r, constants []Value, rk int) Value {
	if isConstant(rk) {
		return constants[rk&^constantBit]
	}
	return r[rk]
}

// replaceCaller replaces the caller's frame with the new one, for a tail call.
func (l *Thread) replaceCaller() {
	last := len(l.frames) - 1
	f, caller := l.frames[last], &l.frames[last-1]
	if len(l.open) > 0 {
		l.closeUpvalues(caller.base)
	}
	down := f.at - caller.at
	copy(l.stack[caller.at:], l.stack[f.at:f.end])
	f.at, f.base, f.end = caller.at, f.base-down, f.end-down
	f.wants, f.boundary, f.tail = caller.wants, caller.boundary, caller.tail+1
	*caller = f
	l.frames = l.frames[:last]
	l.top = f.end
}

func (l *Thread) setList(t *Table, before int, values []Value) {
	if end := before + len(values); end > len(t.array) {
		l.take((end - len(t.array)) * valueSize)
		t.resize(end, len(t.nodes))
	}
	copy(t.array[before:], values)
}

func (l *Thread) prepareFor(loop []Value) {
	for i, what := range []string{"initial value", "limit", "step"} {
		n, ok := loop[i].ToNumber()
		if !ok {
			l.fail("'for' " + what + " must be a number")
		}
		loop[i] = Num(n)
	}
	loop[0].num -= loop[2].num
}

// calculate does arithmetic as C does it.
func calculate(op opcode, a, b float64) float64 {
	switch op {
	case opAdd:
		return a + b
	case opSub:
		return a - b
	case opMul:
		return float64(a * b)
	case opDiv:
		return a / b
	case opMod:
		return a - float64(math.Floor(a/b)*b) // the conversion prevents a fused multiply-add, to match C
	case opPow:
		return Power(a, b)
	}
	return -a
}
