// Package script runs Lua scripts as Redis's EVAL family does.
//
// # Execution
//
// The node's dispatcher passes the request to Engine.Eval together with a Host. Every redis.call goes
// back to the dispatcher through that Host, as part of the script's atomic unit, so the package itself
// changes and replicates nothing. Eval looks up the compiled script by its SHA1 or compiles it, sets
// KEYS and ARGV in the shared Lua state, runs the script, and converts its result to a reply.
//
// # Functions
//
// LoadLibrary runs a library's code once, in an environment that offers only redis.register_function
// and logging. Call runs the registered functions. They have a Lua state of their own, in which
// libraries keep their local variables.
//
// # Shared Lua state
//
// A world is a Lua state with Redis's libraries. It is expensive to create, so there is one for scripts
// and one for functions. All its tables are read-only, so a script leaves no state behind. A world in
// which Go code panicked is discarded.
//
// # Resource limits
//
// Every few milliseconds the package reports to the Host how long the script has run, and checks
// whether the script was killed (watch.go). Large allocations must first be approved by Engine.Memory.
// If either check aborts the script, pcall cannot catch the error. Package lua limits the depth of
// calls, the size of the stack and the nesting of the syntax, with the errors of Lua 5.1.
//
// # The debugger
//
// A Request with a Debugger runs under the control of a Console (debug.go) and can stop at each line.
// Other scripts have no debugging overhead.
//
// # Limitations
//
// Scripts run on the interpreter in package lua, which does not load bytecode and only estimates
// memory use. Changes to cjson's settings last only until the script that made them ends.
package script
