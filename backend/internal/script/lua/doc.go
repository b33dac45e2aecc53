// Package lua is a Lua 5.1 interpreter for untrusted scripts. It runs them within limits set by the
// host.
//
// # Compilation and execution
//
// In Compile, a lexer splits the source into tokens. A parser reads them while a generator emits each
// function's instructions (opcode.go) into a Prototype. Load turns the Prototype into a Function, which
// a Thread executes using registers on its stack. Go functions take their arguments from the same stack
// and push their results onto it.
//
// # Resource limits
//
// A World counts steps (calls and backward jumps) and allocated bytes, and reports them to the host
// periodically (Watch, Take). The host may terminate the script with End, which pcall cannot catch. A
// Go function that may run long must therefore call Spend, and one that allocates much must call Take
// first. Recursion fails with Lua's usual errors: at maxDepth if it passes through Go, otherwise when
// the stack is full.
//
// # Compatibility with Lua 5.1
//
// The following match the C implementation of Lua 5.1 exactly: error messages, compiled instructions,
// table sizes, key hashes, number formatting and the steps of table.sort. Instructions matter because
// error messages derive variable names from them. Table sizes and hashes determine the order of
// pairs() and the result of # for a list with holes. Values that depend on the C library, such as
// addresses, differ. Strings are hashed as in Redis's copy of Lua, which reads every byte.
//
// No family of keys makes a table quadratic, although some do in C. A table bypasses long searches
// without changing its layout (shortcuts.go), and departs from Lua's sizes only to stop repeated
// rehashes (Table.reserve).
//
// # Unsupported features
//
// There are no io, os, package or debug libraries, no bytecode loading and no finalizers. Weak tables
// (__mode) hold strong references.
package lua
