package lua

import "testing"

// A long comment may be empty.
func TestEmptyComments(t *testing.T) {
	if got := runScript("--[[]] --[==[]==] print(1) --[[]]"); got != "1\n" {
		t.Errorf("%q", got)
	}
}

// Of a place in a list 32 bits count, as in C.
func TestPlacesHave32Bits(t *testing.T) {
	if got := runScript("local t = {1} table.insert(t, -1/0, 2) table.insert(t, 2^33 + 1, 3) print(#t, t[0], t[1])"); got != "2\t2\t3\n" {
		t.Errorf("%q", got)
	}
}

// A metamethod that a metatable gets back is used again.
func TestMetamethodsComeBack(t *testing.T) {
	const script = `
		local m = {__index = {x = 1}}
		local t = setmetatable({}, m)
		m.__index = nil
		print(t.x)
		m.__index = {x = 2}
		print(t.x)`
	if got := runScript(script); got != "nil\n2\n" {
		t.Errorf("%q", got)
	}
}

// Whatever a script does without an end, by loops of its own or in functions of Go, it can
// be ended, and takes no memory that is not counted.
func TestEndlessScriptsAreEnded(t *testing.T) {
	for name, source := range map[string]string{
		"loop":            `while true do end`,
		"pcall":           `while true do pcall(error) end`,
		"tail call":       `local function f() return f() end f()`,
		"metamethod":      `local t = {} setmetatable(t, {__index = function(t, k) return k end}) while t.x do end`,
		"foreachi":        `local t = {} for i = 1, 1e4 do t[i] = i end while true do table.foreachi(t, type) end`,
		"load":            `load(function() return ' ' end)`,
		"insert":          `table.insert({}, -1e9, 1)`,
		"sort":            `local t = {} for i = 1, 1e4 do t[i] = i % 7 end while true do table.sort(t) end`,
		"pattern":         `return ('a'):rep(1000):find(('a*'):rep(20) .. 'b')`,
		"back reference":  `return (('a'):rep(1e5) .. 'b'):find('(a*)%1b%1c')`,
		"gsub":            `while true do ('a'):rep(1e5):gsub('b', '') end`,
		"plain find":      `local s = ('a'):rep(1e7) while true do s:find('b', 1, true) end`,
		"rep":             `while true do ('x'):rep(1e7) end`,
		"next":            `local t = {} for i = 1, 1e5 do t[i] = i end for i = 1, 1e5 do t[i] = nil end while true do next(t) end`,
		"concat":          `local t = {('x'):rep(1e6), ''} while true do table.concat(t) end`,
		"error":           `local s = ('x'):rep(1e6) while true do pcall(error, s) end`,
		"loadstring":      `local s = (' '):rep(1e6) while true do loadstring(s) end`,
		"coroutines":      `while true do coroutine.wrap(function() coroutine.yield() end)() end`,
		"deep coroutines": `local t = {} local function f(n) if n > 0 then return 1 + f(n - 1) end coroutine.yield() end for i = 1, 1e9 do t[i] = coroutine.wrap(f) t[i](10000) end`,
	} {
		t.Run(name, func(t *testing.T) {
			if err := bounded(t, source); err == nil || !err.(*Error).Final {
				t.Errorf("it ended by itself: %v", err)
			}
		})
	}
}
