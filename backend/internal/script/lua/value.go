package lua

import (
	"fmt"
	"strings"
)

// Value is a Lua value. The zero Value is nil. Numbers and booleans need no memory of
// their own.
//
// ref determines the type: it is nil for nil, a marker for numbers and booleans (whose value is in
// num), and the object itself otherwise.
type Value struct {
	ref object
	num float64
}

// object is what a Value refers to: a *String, *Table, *Function, *Thread or *Userdata, or one of the
// empty type tags numberMark and booleanMark.
type object interface{ kind() Kind }

// Kind is a Lua type.
type Kind uint8

// The kinds, in the order of Lua's type codes.
const (
	Nil Kind = iota
	Boolean
	LightUserdata
	Number
	StringKind
	TableKind
	FunctionKind
	UserdataKind
	ThreadKind
)

var kindNames = [...]string{"nil", "boolean", "userdata", "number", "string", "table", "function", "userdata", "thread"}

func (k Kind) String() string { return kindNames[k] }

type (
	numberMark  struct{}
	booleanMark struct{}
)

func (numberMark) kind() Kind  { return Number }
func (booleanMark) kind() Kind { return Boolean }
func (*String) kind() Kind     { return StringKind }
func (*Table) kind() Kind      { return TableKind }
func (*Function) kind() Kind   { return FunctionKind }
func (*Thread) kind() Kind     { return ThreadKind }
func (*Userdata) kind() Kind   { return UserdataKind }

// The Lua values nil, true and false.
var (
	nilValue = Value{}
	True     = Value{ref: booleanMark{}, num: 1}
	False    = Value{ref: booleanMark{}}
)

// String is a Lua string: bytes of any kind. It must not be copied.
type String struct {
	s    string
	hash uint32 // cached hash of s; 0 if not computed yet
}

// Userdata is an opaque Lua value created by Go code.
type Userdata struct {
	Null bool // represents a null value, such as cjson.null
	meta *Table
}

// Num returns n as a Lua number.
func Num(n float64) Value { return Value{ref: numberMark{}, num: n} }

// setNumber stores a number in v. It skips the pointer write in the common case that v already holds a
// number.
func (v *Value) setNumber(n float64) {
	if _, is := v.ref.(numberMark); !is {
		v.ref = numberMark{}
	}
	v.num = n
}

// Int returns n as a Lua number.
func Int(n int) Value { return Num(float64(n)) }

// Str returns s as a Lua string.
func Str(s string) Value { return Value{ref: &String{s: s}} }

// Name returns a Lua string whose hash is already computed, for repeated use as a table key. Several
// interpreters (Worlds) may share it.
func Name(s string) Value {
	name := &String{s: s}
	name.hashed()
	return Of(name)
}

// Bool returns b as a Lua boolean.
func Bool(b bool) Value {
	if b {
		return True
	}
	return False
}

// Of wraps an object in a Value.
func Of[T *String | *Table | *Function | *Thread | *Userdata](o T) Value {
	return Value{ref: any(o).(object)}
}

// Kind returns the type of a value.
func (v Value) Kind() Kind {
	if v.ref == nil {
		return Nil
	}
	return v.ref.kind()
}

// IsNil reports whether the value is nil.
func (v Value) IsNil() bool { return v.ref == nil }

// Truth reports whether a condition holds: all values but nil and false are true.
func (v Value) Truth() bool {
	if _, is := v.ref.(booleanMark); is {
		return v.num != 0
	}
	return v.ref != nil
}

// AsNumber returns v's number, without converting other types.
func (v Value) AsNumber() (float64, bool) {
	_, is := v.ref.(numberMark)
	return v.num, is
}

// AsString returns v's string, without converting other types.
func (v Value) AsString() (string, bool) {
	if s, is := v.ref.(*String); is {
		return s.s, true
	}
	return "", false
}

// AsTable returns v's table, or nil if v is not a table.
func (v Value) AsTable() *Table {
	t, _ := v.ref.(*Table)
	return t
}

// AsFunction returns v's function, or nil if v is not a function.
func (v Value) AsFunction() *Function {
	f, _ := v.ref.(*Function)
	return f
}

// AsUserdata returns v's userdata, or nil if v is not a userdata.
func (v Value) AsUserdata() *Userdata {
	u, _ := v.ref.(*Userdata)
	return u
}

// ToNumber converts v by the rules of arithmetic, which accept numeric strings.
func (v Value) ToNumber() (float64, bool) {
	switch o := v.ref.(type) {
	case numberMark:
		return v.num, true
	case *String:
		text, _, _ := strings.Cut(o.s, "\x00") // C strings end at a NUL byte
		return ParseNumber(text)
	}
	return 0, false
}

// ToText converts v by the rules of concatenation, which accept numbers.
func (v Value) ToText() (string, bool) {
	switch o := v.ref.(type) {
	case *String:
		return o.s, true
	case numberMark:
		return FormatNumber(v.num), true
	}
	return "", false
}

// Equal compares without metamethods.
func (v Value) Equal(w Value) bool {
	switch o := v.ref.(type) {
	case nil:
		return w.ref == nil
	case numberMark:
		_, same := w.ref.(numberMark)
		return same && v.num == w.num
	case booleanMark:
		_, same := w.ref.(booleanMark)
		return same && v.num == w.num
	case *String:
		p, same := w.ref.(*String)
		return same && (o == p || o.s == p.s)
	}
	return v.ref == w.ref
}

// String describes the value as tostring does without metamethods.
func (v Value) String() string {
	if s, ok := v.ToText(); ok {
		return s
	}
	switch o := v.ref.(type) {
	case nil:
		return "nil"
	case booleanMark:
		if v.num != 0 {
			return "true"
		}
		return "false"
	case *Userdata:
		if o.Null {
			return "userdata: (nil)"
		}
	}
	return fmt.Sprintf("%s: %p", v.ref.kind(), v.ref)
}
