package lua

import "unsafe"

// Prototype is a compiled function, from which closures are made.
type Prototype struct {
	code      []instruction
	constants []Value
	functions []*Prototype
	lines     []int32 // source line of each instruction
	locals    []localVariable
	upvalues  []string // names of the captured variables
	chunk     string   // name of the script, as passed to Compile
	source    string   // name of the script, as shown in error messages
	line      int      // first source line; 0 for the main chunk

	parameters int
	registers  int
	vararg     bool // the function is variadic
	argTable   bool // extra arguments are passed in the local table arg, as in Lua 5.0
	hidden     bool // the implicit local variable "arg" is declared after the parameters
}

// localVariable records a local variable's name and the range of instructions in which it is in scope.
type localVariable struct {
	name       string
	start, end int
}

// Bytes returns the approximate memory of the function and of those inside it.
func (p *Prototype) Bytes() int {
	bytes := int(unsafe.Sizeof(*p)) + arrayBytes(p.code) + arrayBytes(p.constants) + arrayBytes(p.functions) +
		arrayBytes(p.lines) + arrayBytes(p.locals) + arrayBytes(p.upvalues)
	for _, constant := range p.constants {
		text, _ := constant.AsString()
		bytes += len(text)
	}
	for _, inner := range p.functions {
		bytes += inner.Bytes()
	}
	return bytes
}

func arrayBytes[T any](s []T) int { return cap(s) * int(unsafe.Sizeof(s[0])) }

// localName returns the name of the local variable that occupies the register at instruction pc, or ""
// if there is none.
func (p *Prototype) localName(register, pc int) string {
	for i := range p.locals {
		v := &p.locals[i]
		if v.start > pc {
			break
		}
		if pc < v.end {
			if register == 0 {
				return v.name
			}
			register--
		}
	}
	return ""
}
