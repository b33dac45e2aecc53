package script

import (
	"strings"
	"testing"
)

type quietHost struct{ fakeHost }

func (*quietHost) Call([][]byte, int, bool) []byte { return []byte("$1\r\n1\r\n") }

func BenchmarkEval(b *testing.B) {
	for name, source := range map[string]string{
		"constant": "return 1",
		"get":      "return redis.call('get', KEYS[1])",
		"loop":     "local s = 0 for i = 1, 1000 do s = s + i end return s",
	} {
		b.Run(name, func(b *testing.B) {
			e := New("7.2.6")
			req := request(2, "eval", source, "1", "key")
			h := new(quietHost)
			var out []byte
			b.ReportAllocs()
			for b.Loop() {
				out = e.Eval(h, req, out[:0])
			}
		})
	}
}

// BenchmarkTables times scripts that use 30,000 keys of some family, or in some pattern.
func BenchmarkTables(b *testing.B) {
	const fill = "local t = {} for i = 1, 30000 do t[KEY] = i end for i = 1, 30000 do assert(t[KEY] == i) end"
	const slide = "local t = {} for i = 1, 30000 do t['k' .. i] = i t['k' .. i - WINDOW] = nil end"
	for name, source := range map[string]string{
		"list":          strings.ReplaceAll(fill, "KEY", "i"),
		"names":         strings.ReplaceAll(fill, "KEY", "'user:' .. i"),
		"long names":    strings.ReplaceAll(fill, "KEY", "'id' .. 100000 + i .. ARGV[1]"),
		"timestamps":    strings.ReplaceAll(fill, "KEY", "1700000000000 + i * 1000"),
		"colliding":     strings.ReplaceAll(fill, "KEY", "i * 4294967295"),
		"window 3000":   strings.ReplaceAll(slide, "WINDOW", "3000"),
		"window 4095":   strings.ReplaceAll(slide, "WINDOW", "4095"),
		"pairs":         "local t = {} for i = 1, 30000 do t[-i] = i end for k in pairs(t) do t[k] = nil end",
		"drain by next": "local t = {} for i = 1, 30000 do t[-i] = i end while next(t) do t[next(t)] = nil end",
		"records":       "for i = 1, 30000 do local t = {x = i, y = 2} t.x = t.x + t.y t.z = 1 end",
		"long misses":   "local t = {x = 1} for i = 1, 30000 do assert(not t[ARGV[1] .. i]) end",
		"json":          "local t = {id = 1, tags = {'a', 'b'}, name = 'x'} for i = 1, 30000 do cjson.encode(t) end",
	} {
		b.Run(name, func(b *testing.B) {
			e, h := New("7.2.6"), newHost()
			for b.Loop() {
				if got := eval(e, h, 2, source, "0", strings.Repeat("x", 400)); got != "$-1\r\n" {
					b.Fatal(got)
				}
			}
		})
	}
}
