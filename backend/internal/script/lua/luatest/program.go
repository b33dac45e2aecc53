// Package luatest generates random terminating Lua programs for differential tests, which run each
// program in two implementations and compare the output.
//
// A program needs a global print function and the libraries available to Redis scripts. It is
// deterministic: it prints no addresses and iterates over tables in a fixed order.
package luatest

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// Prelude starts every program. It defines objects with metamethods, and helpers that log calls,
// shorten strings and stop deep recursion well before the host-dependent C stack limit.
const Prelude = `local described = tostring
local function tostring(x) return (described(x):gsub(": 0x%x+", "")) end
local calls = 0
local function C() calls = calls + 1 if calls > 150 then error("enough", 0) end end
local function L(x, ...) print("L", x) return x, ... end
local function S(s) if type(s) == "string" and #s > 50 then return s:sub(1, 50) end return s end
local function N(x) return tonumber(x) or 0 end
local function K(t) local all = {} for k, v in pairs(t) do all[#all + 1] = tostring(k) .. "=" .. tostring(v) end table.sort(all) return S(table.concat(all, " ")) end
local M = {} M.__index = function(t, k) return rawget(M, k) or "no " .. tostring(k) end
M.__add = function(a, b) return "add" end M.__concat = function(a, b) return "cat" end M.__call = function(self, ...) return select("#", ...), ... end
M.__eq = function(a, b) return a.v == b.v end M.__lt = function(a, b) return N(a.v) < N(b.v) end M.__unm = function(a) return a.v end
M.__tostring = function(a) return "obj" .. tostring(rawget(a, "v")) end M.__newindex = function(t, k, v) rawset(t, k, v) end
local function O(v) return setmetatable({v = v}, M) end
local g1, g2, g3 = 1, "two", {3, 4, 5, x = 6}
`

// Program returns the n-th program for a seed.
func Program(seed, n uint64) string {
	w := &writer{r: rand.New(rand.NewPCG(seed, n)), vars: []string{"g1", "g2", "g3"}}
	w.out.WriteString(Prelude)
	for range 4 + w.r.IntN(6) {
		if w.oneIn(3) {
			w.statement()
		} else { // wrap the statements in pcall or xpcall, so that an error does not end the generated program
			w.guarded()
		}
	}
	w.line("print(%s)", w.list(3))
	return w.out.String()
}

// writer writes one program.
type writer struct {
	r      *rand.Rand
	out    strings.Builder
	level  int
	loops  int      // loop nesting depth
	vars   []string // local variables in scope
	names  int
	vararg bool // the current function is variadic
}

func (w *writer) line(format string, args ...any) {
	w.out.WriteString(strings.Repeat(" ", w.level))
	fmt.Fprintf(&w.out, format+"\n", args...)
}

func (w *writer) oneIn(n int) bool { return w.r.IntN(n) == 0 }

func (w *writer) pick(from ...string) string { return from[w.r.IntN(len(from))] }

func (w *writer) variable() string { return w.vars[w.r.IntN(len(w.vars))] }

func (w *writer) fresh() string {
	w.names++
	return fmt.Sprintf("v%d", w.names)
}

// block generates statements in a new scope.
func (w *writer) block(statements int) {
	before := len(w.vars)
	w.level++
	for range statements {
		w.statement()
	}
	w.level--
	w.vars = w.vars[:before]
}

// body writes the inside of a function with parameters.
func (w *writer) body(vararg bool, parameters []string, inside func()) {
	before, loops, vars := w.vararg, w.loops, len(w.vars)
	w.vararg, w.vars = vararg, append(w.vars, parameters...)
	w.level++
	w.line("C()")
	inside()
	w.level--
	w.vararg, w.loops, w.vars = before, loops, w.vars[:vars]
}
