package lua

// event identifies a metamethod.
type event uint8

const (
	eventIndex event = iota
	eventNewIndex
	eventEqual
	eventAdd
	eventSub
	eventMul
	eventDiv
	eventMod
	eventPow
	eventUnaryMinus
	eventLen
	eventLess
	eventLessEqual
	eventConcat
	eventCall
	eventToString
	eventMetatable
)

var eventNames = func() (names [eventMetatable + 1]*String) {
	for i, name := range []string{"index", "newindex", "eq", "add", "sub", "mul", "div", "mod", "pow", "unm", "len", "lt", "le", "concat", "call", "tostring", "metatable"} {
		names[i] = &String{s: "__" + name}
		names[i].hashed()
	}
	return names
}()

// method returns the metatable's metamethod for e, or nil.
func (t *Table) method(e event) Value {
	if t == nil || t.absent&(1<<e) != 0 {
		return nilValue
	}
	v := t.getString(eventNames[e])
	if v.ref == nil {
		t.absent |= 1 << e
	}
	return v
}

// Metatable returns the metatable of any value, or nil without one.
func (l *Thread) Metatable(v Value) *Table {
	switch o := v.ref.(type) {
	case *Table:
		return o.meta
	case *String:
		return l.world.strings
	case *Userdata:
		return o.meta
	}
	return nil
}

const mostIndirections = 100

// Index returns t[key], with metamethods.
func (l *Thread) Index(t, key Value) Value { return l.index(t, key, -1) }

// SetIndex does t[key] = v, with metamethods.
func (l *Thread) SetIndex(t, key, v Value) { l.assign(t, key, v, -1) }

// index returns t[key]. register is the register that holds t, or -1; error messages use it to name the
// variable.
func (l *Thread) index(t, key Value, register int) Value {
	for range mostIndirections {
		var m Value
		if table, is := t.ref.(*Table); is {
			v := table.Get(key)
			if v.ref != nil {
				return v
			}
			if m = table.meta.method(eventIndex); m.ref == nil {
				return nilValue
			}
		} else if m = l.Metatable(t).method(eventIndex); m.ref == nil {
			l.typeError("index", t, register)
		}
		if _, is := m.ref.(*Function); is {
			return l.callMethod(m, t, key)
		}
		t, register = m, -1
	}
	l.fail("loop in gettable")
	return nilValue
}

// assign performs t[key] = v, with metamethods. register is the register that holds t, or -1; error
// messages use it to name the variable.
func (l *Thread) assign(t, key, v Value, register int) {
	for range mostIndirections {
		var m Value
		if table, is := t.ref.(*Table); is {
			if table.ReadOnly {
				l.fail("Attempt to modify a readonly table")
			}
			p := table.place(key)
			if p == nil { // the key is inserted even if a metamethod receives the value
				if key.ref == nil {
					l.fail(errNilIndex.Error())
				} else if key.num != key.num {
					l.fail(errNaNIndex.Error())
				}
				p = table.insert(l, key)
			}
			if p.ref == nil {
				m = table.meta.method(eventNewIndex)
			}
			if m.ref == nil {
				*p = v
				table.absent = 0
				return
			}
		} else if m = l.Metatable(t).method(eventNewIndex); m.ref == nil {
			l.typeError("index", t, register)
		}
		if _, is := m.ref.(*Function); is {
			l.push4(m, t, key, v)
			l.Call(3, 0)
			return
		}
		t, register = m, -1
	}
	l.fail("loop in settable")
}

// callMethod calls a metamethod with two operands, and returns its first result.
func (l *Thread) callMethod(m, a, b Value) Value {
	l.push4(m, a, b, nilValue)
	l.top--
	l.Call(2, 1)
	return l.Pop()
}

// push4 pushes four values above the registers of the call in progress.
func (l *Thread) push4(a, b, c, d Value) {
	if f := l.frame(); f.f != nil && f.f.proto != nil {
		l.top = f.end
	}
	l.grow(l.top + spare)
	l.stack[l.top], l.stack[l.top+1], l.stack[l.top+2], l.stack[l.top+3] = a, b, c, d
	l.top += 4
}

// binary calls the metamethod of either operand with both operands and returns its result.
func (l *Thread) binary(e event, a, b Value) (v Value, found bool) {
	m := l.Metatable(a).method(e)
	if m.ref == nil {
		m = l.Metatable(b).method(e)
	}
	if m.ref == nil {
		return nilValue, false
	}
	return l.callMethod(m, a, b), true
}

var arithmeticEvents = map[opcode]event{opAdd: eventAdd, opSub: eventSub, opMul: eventMul, opDiv: eventDiv, opMod: eventMod, opPow: eventPow, opUnaryMinus: eventUnaryMinus}

// arithmetic applies op to the operands b and c when they are not both numbers, by converting strings
// or calling a metamethod. rb and rc are the operands' register or constant indexes, which error
// messages use to name the variable.
func (l *Thread) arithmetic(op opcode, b, c Value, rb, rc int) Value {
	m, ok1 := b.ToNumber()
	n, ok2 := c.ToNumber()
	if ok1 && ok2 {
		return Num(calculate(op, m, n))
	}
	if v, found := l.binary(arithmeticEvents[op], b, c); found {
		return v
	}
	if ok1 {
		b, rb = c, rc
	}
	l.typeError("perform arithmetic on", b, rb)
	return nilValue
}

func (l *Thread) length(v Value, register int) Value {
	switch o := v.ref.(type) {
	case *Table:
		return Int(o.Len())
	case *String:
		return Int(len(o.s))
	}
	n, found := l.binary(eventLen, v, nilValue)
	if !found {
		l.typeError("get length of", v, register)
	}
	return n
}

// concatOther concatenates two adjacent stack values through __concat, when one is not a string or
// number.
func (l *Thread) concatOther(at int) Value {
	a, b := l.stack[at], l.stack[at+1]
	v, found := l.binary(eventConcat, a, b)
	if !found {
		if l.isText(at) {
			a = b
			at++
		}
		l.typeError("concatenate", a, at-l.frame().base)
	}
	return v
}

// equal compares two non-identical values through their __eq metamethod.
func (l *Thread) equal(a, b Value) bool {
	if a.Kind() != b.Kind() || a.Kind() != TableKind && a.Kind() != UserdataKind {
		return false
	}
	m, n := l.Metatable(a), l.Metatable(b)
	f := m.method(eventEqual)
	if f.ref == nil || m != n && !f.Equal(n.method(eventEqual)) {
		return false
	}
	return l.callMethod(f, a, b).Truth()
}

// less is a < b, with metamethods.
func (l *Thread) less(a, b Value) bool {
	if a.Kind() != b.Kind() {
		l.orderError(a, b)
	}
	switch o := a.ref.(type) {
	case numberMark:
		return a.num < b.num
	case *String:
		return o.s < b.ref.(*String).s
	}
	holds, found := l.ordered(eventLess, a, b)
	if !found {
		l.orderError(a, b)
	}
	return holds
}

// lessEqual is a <= b.
func (l *Thread) lessEqual(a, b Value) bool {
	if a.Kind() != b.Kind() {
		l.orderError(a, b)
	}
	switch o := a.ref.(type) {
	case numberMark:
		return a.num <= b.num
	case *String:
		return o.s <= b.ref.(*String).s
	}
	holds, found := l.ordered(eventLessEqual, a, b)
	if !found { // fall back to not (b < a)
		holds, found = l.ordered(eventLess, b, a)
		holds = !holds
	}
	if !found {
		l.orderError(a, b)
	}
	return holds
}

// ordered calls a comparison metamethod, which must be the same for both operands.
func (l *Thread) ordered(e event, a, b Value) (holds, found bool) {
	m := l.Metatable(a).method(e)
	if m.ref == nil || !m.Equal(l.Metatable(b).method(e)) {
		return false, false
	}
	return l.callMethod(m, a, b).Truth(), true
}

// callable prepares a call of l.stack[at], which is not a function. It puts the value's __call
// metamethod in that slot, makes the value the first argument, and returns the metamethod.
func (l *Thread) callable(at int) *Function {
	v := l.stack[at]
	f, is := l.Metatable(v).method(eventCall).ref.(*Function)
	if !is {
		l.typeError("call", v, at-l.frame().base)
	}
	l.grow(l.top + 1)
	copy(l.stack[at+1:l.top+1], l.stack[at:l.top])
	l.top++
	l.stack[at] = Of(f)
	return f
}
