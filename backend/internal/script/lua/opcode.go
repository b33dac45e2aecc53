package lua

// instruction is one virtual machine instruction. It works on the registers of the function's call. The
// layout of the 32 bits:
//
//	B (9) | C (9) | A (8) | opcode (6)
//	Bx (18)       | A (8) | opcode (6)
//
// The operands B and C refer to a constant if their constantBit is set, and otherwise to a register.
type instruction uint32

type opcode uint8

// The instructions, where R is a register, K a constant, RK either, U an upvalue, G the
// globals and pc the next instruction.
const (
	opMove       opcode = iota // R(A) = R(B)
	opConstant                 // R(A) = K(Bx)
	opBoolean                  // R(A) = B; if C, pc++
	opNil                      // R(A) … R(B) = nil
	opGetUpvalue               // R(A) = U(B)
	opGetGlobal                // R(A) = G[K(Bx)]
	opGetTable                 // R(A) = R(B)[RK(C)]
	opSetGlobal                // G[K(Bx)] = R(A)
	opSetUpvalue               // U(B) = R(A)
	opSetTable                 // R(A)[RK(B)] = RK(C)
	opNewTable                 // R(A) = {}, with room for sizeOfCode(B) list elements and sizeOfCode(C) other keys
	opSelf                     // R(A+1) = R(B); R(A) = R(B)[RK(C)]
	opAdd                      // R(A) = RK(B) + RK(C)
	opSub
	opMul
	opDiv
	opMod
	opPow
	opUnaryMinus // R(A) = -R(B)
	opNot
	opLen
	opConcat        // R(A) = R(B) .. … .. R(C)
	opJump          // pc += sBx
	opEqual         // if (RK(B) == RK(C)) != A, pc++
	opLess          // if (RK(B) < RK(C)) != A, pc++
	opLessEqual     // if (RK(B) <= RK(C)) != A, pc++
	opTest          // if the truth value of R(A) != C, pc++
	opTestSet       // if the truth value of R(B) == C, R(A) = R(B), else pc++
	opCall          // R(A), …, R(A+C-2) = R(A)(R(A+1), …, R(A+B-1)); if B or C is 0, that count is variable
	opTailCall      // return R(A)(R(A+1), …, R(A+B-1))
	opReturn        // return R(A), …, R(A+B-2)
	opForLoop       // R(A) += R(A+2); if it is not past R(A+1), pc += sBx and R(A+3) = R(A)
	opForPrepare    // R(A) -= R(A+2); pc += sBx
	opForGeneric    // R(A+3), … = R(A)(R(A+1), R(A+2)); C results; if R(A+3) is nil, pc++, else R(A+2) = R(A+3)
	opSetList       // R(A)[(C-1)*listChunk+i] = R(A+i), 1 <= i <= B; if C is 0, the next code word holds its value
	opCloseUpvalues // close the upvalues of R(A) and above
	opClosure       // R(A) = closure of function Bx; one instruction follows to locate each upvalue
	opVararg        // R(A), …, R(A+B-2) = the variadic arguments; if B is 0, all of them are copied
)

// Limits of the instruction fields.
const (
	maxA        = 1<<8 - 1
	maxB        = 1<<9 - 1
	maxBx       = 1<<18 - 1
	biasBx      = maxBx / 2 // offset that lets the unsigned operand Bx hold a signed jump distance: sBx = Bx - biasBx
	constantBit = 1 << 8
	maxRK       = constantBit - 1 // largest constant index that fits in operand B or C
	listChunk   = 50              // number of list elements that one opSetList assigns in a table constructor
	anyNumber   = -1              // a variable number of results or arguments
)

func makeABC(op opcode, a, b, c int) instruction {
	return instruction(op) | instruction(a)<<6 | instruction(c)<<14 | instruction(b)<<23
}

func makeABx(op opcode, a, bx int) instruction {
	return instruction(op) | instruction(a)<<6 | instruction(bx)<<14
}

func (i instruction) op() opcode { return opcode(i & 63) }
func (i instruction) a() int     { return int(i >> 6 & maxA) }
func (i instruction) b() int     { return int(i >> 23) }
func (i instruction) c() int     { return int(i >> 14 & maxB) }
func (i instruction) bx() int    { return int(i >> 14) }
func (i instruction) sbx() int   { return int(i>>14) - biasBx }

func (i *instruction) setA(a int)     { *i = *i&^(maxA<<6) | instruction(a)<<6 }
func (i *instruction) setB(b int)     { *i = *i&^(maxB<<23) | instruction(b)<<23 }
func (i *instruction) setC(c int)     { *i = *i&^(maxB<<14) | instruction(c)<<14 }
func (i *instruction) setSBx(sbx int) { *i = *i&(1<<14-1) | instruction(sbx+biasBx)<<14 }

func isConstant(rk int) bool { return rk&constantBit != 0 }

// setsA reports whether an instruction assigns to R(A), for the purpose of naming variables in errors
// (nameOf).
func (op opcode) setsA() bool {
	switch op {
	case opSetGlobal, opSetUpvalue, opSetTable, opJump, opEqual, opLess, opLessEqual, opReturn, opForGeneric, opSetList, opCloseUpvalues:
		return false
	}
	return true
}

// tests reports whether an instruction is followed by a jump that it may skip.
func (op opcode) tests() bool {
	switch op {
	case opEqual, opLess, opLessEqual, opTest, opTestSet, opForGeneric:
		return true
	}
	return false
}

// sizeCode encodes a table size as an 8-bit floating-point number with a 3-bit mantissa, rounding up,
// so that it fits in an instruction.
func sizeCode(n int) int {
	e := 0
	for n >= 16 {
		n = (n + 1) >> 1
		e++
	}
	if n < 8 {
		return n
	}
	return (e+1)<<3 | (n - 8)
}

func sizeOfCode(c int) int {
	if e := c >> 3 & 31; e > 0 {
		return (c&7 + 8) << (e - 1)
	}
	return c
}
