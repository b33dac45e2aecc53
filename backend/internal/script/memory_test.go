package script

import (
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// ration returns a Memory that gives so many bytes in all.
func ration(bytes int64) (m Memory, left *int64) {
	left = &bytes
	return func(n int64) bool {
		if n > *left {
			return false
		}
		*left -= n
		return true
	}, left
}

// Whatever a script fills, it is ended before much more than it may have was taken, also if
// it catches errors, and the next one is served.
func TestScriptsAreEndedForTheirMemory(t *testing.T) {
	testkit.Long(t)
	const mb = 1 << 20
	for name, source := range map[string]string{
		"rep":          `return string.rep('x', 1e8)`,
		"many texts":   `local t = {} for i = 1, 1e9 do t[i] = string.rep('x', 1e4) end`,
		"caught":       `while true do pcall(string.rep, 'x', 1e8) end`,
		"caught last":  `pcall(string.rep, 'x', 1e8)`,
		"joined":       `local s = 'x' while true do s = s .. s end`,
		"joined by __": `local s = setmetatable({}, {__concat = function() return string.rep('x', 1e8) end}) return #(s .. 'x')`,
		"numbers":      `local t = {} for i = 1, 1e9 do t[i] = i end`,
		"names":        `local t = {} for i = 1, 1e9 do t['name' .. i] = i end`,
		"tables":       `local t for i = 1, 1e9 do t = {t} end`,
		"concat":       `local t = {} for i = 1, 1000 do t[i] = ARGV[1] end return table.concat(t)`,
		"upper":        `local s = ARGV[1] for i = 1, 1e9 do s = string.upper(s) .. 'x' end`,
		"reverse":      `while true do string.reverse(ARGV[1]) end`,
		"format":       `return string.format(string.rep('%s', 200), unpack((function() local t = {} for i = 1, 200 do t[i] = ARGV[1] end return t end)()))`,
		"gsub":         `return string.gsub(ARGV[1], 'x', ARGV[1])`,
		"gsub by %0":   `return string.gsub(ARGV[1], '.*', string.rep('%0', 1000))`,
		"json":         `local t = {} for i = 1, 1000 do t[i] = ARGV[1] end return cjson.encode(t)`,
		"escapes":      `local t = {} for i = 1, 1000 do t[i] = string.rep('\1', 1e4) end return cjson.encode(t)`,
		"nulls":        `cjson.encode_sparse_array(false, 0) return cjson.encode({[1e7] = 1})`,
		"from json":    `return cjson.decode('[' .. string.rep('{},', 1e5) .. '1]')`,
		"msgpack":      `local t = {} for i = 1, 1000 do t[i] = ARGV[1] end return cmsgpack.pack(t)`,
		"from msgpack": `return cmsgpack.unpack('\221\0\8\0\0' .. string.rep('\128', 524288))`,
		"struct":       `return struct.pack(string.rep('s', 200), unpack((function() local t = {} for i = 1, 200 do t[i] = ARGV[1] end return t end)()))`,
		"coroutines":   `local t = {} for i = 1, 1e9 do t[i] = coroutine.wrap(function() end) end`,
		"source":       `return {` + strings.Repeat("1,", 1e6) + `}`,
		"loadstring":   `return loadstring('return {' .. string.rep('1,', 1e6) .. '}')`,
		"load":         `local n = 0 return load(function() n = n + 1 return string.rep(' ', 1e5) end)`,
		"reply":        `local t = {} for i = 1, 1000 do t[i] = ARGV[1] end return t`,
		"arguments":    `local t = {} for i = 1, 1000 do t[i] = ARGV[1] end redis.call('set', 'k', unpack(t))`,
		"replies":      `local t = {} for i = 1, 1e9 do t[i] = redis.call('get', 'large') end`,
	} {
		t.Run(name, func(t *testing.T) {
			e, h := New("7.2.6"), newHost()
			h.keys["large"] = strings.Repeat("x", 1e5)
			e.Memory, _ = ration(16 * mb)
			if got := eval(e, h, 2, source, "0", strings.Repeat("x", 1e5)); !strings.HasPrefix(got, "-OOM ") {
				t.Errorf("%.200q", got)
			}
			e.Memory = nil
			if got := eval(e, h, 2, "return #string.rep('x', 1e7)", "0"); got != ":10000000\r\n" {
				t.Errorf("the next script: %.200q", got)
			}
		})
	}
}

// Ordinary scripts ask for nothing.
func TestSmallScriptsDoNotAsk(t *testing.T) {
	e := New("7.2.6")
	e.Memory = func(n int64) bool { t.Errorf("asked for %d bytes", n); return true }
	const source = `local t = {} for i = 1, 1000 do t[i] = cjson.encode({a = i, b = ARGV[1] .. i}) end return #table.concat(t, ',')`
	if got := eval(e, newHost(), 2, source, "0", "text"); !strings.HasPrefix(got, ":") {
		t.Errorf("%.200q", got)
	}
}
