package lua

import (
	"strings"
	"testing"
)

// What scripts seldom do is done as in Lua 5.1 nevertheless.
func TestDetails(t *testing.T) {
	for source, want := range map[string]string{
		"--[[]] print('behind an empty comment')":                                                  "behind an empty comment",
		"print('7\\0x' + 1, tonumber('\\0') == nil)":                                               "8\ttrue",
		"print(select(2^32 + 2, 'a', 'b'), math.ldexp(1, 2^31))":                                   "b\t0",
		"print(pcall(math.fmod, {}, {}))":                                                          "false\tbad argument #2 to '?' (number expected, got table)",
		"print(pcall(string.gsub, 'a', 'a', nil, {}))":                                             "false\tbad argument #4 to '?' (number expected, got table)",
		"print(pcall(table.concat, nil, {}))":                                                      "false\tbad argument #2 to '?' (string expected, got table)",
		"print(pcall(next, {}, 1))":                                                                "false\tinvalid key to 'next'",
		"print(pcall(assert, nil, 'seen\\0not'))":                                                  "false\tseen",
		"print(pcall(function() return ({})['a\\0b'].c end))":                                      "false\tscript:1: attempt to index field 'a' (a nil value)",
		"print(('ab'):find('()b%1'))":                                                              "nil",
		"print(-(0/0), math.abs(0/0), math.asin(2), math.sqrt(-1), math.cos(0/0))":                 "nan\tnan\tnan\t-nan\t-nan",
		"local t = setmetatable({}, {__concat = function(a, b) return type(b) end}) print(t .. 1)": "number",
		"print(xpcall(error, function(e) return e .. '!' end))":                                    "false\tscript:1: attempt to concatenate local 'e' (a nil value)!",
		"print(1 ^ (1/0), 1 ^ (0/0), (0/0) ^ 0, (-1) ^ (-1/0), 0 ^ .5, 4 ^ -.5, (-8) ^ (1/3))":     "1\t1\t1\t1\t0\t0.5\t-nan",
		"print(1e15 % (2 ^ 53) ^ .1)":                                                              "14", // a last bit less, and it is 14.125
		"local t = {1} table.foreachi(t, function(i) t[i + 1] = i end) print(#t)":                  "2",
		"print(xpcall(error, 1))":                                                                  "false\terror in error handling",
		"print(xpcall(function() return load(error) end, function() return 'handled' end))":        "true\tnil\thandled",
		"print(load(function() return {} end))":                                                    "nil\tscript:1: reader function must return a string",
		"print(loadstring('this text is longer than errors of running scripts show it'))":          "nil\t[string \"this text is longer than errors of running scripts show it\"]:1: '=' expected near 'text'",
	} {
		if got := strings.TrimSuffix(runScript(source), "\n"); got != want {
			t.Errorf("%s\n got %s\nwant %s", source, got, want)
		}
	}
}
