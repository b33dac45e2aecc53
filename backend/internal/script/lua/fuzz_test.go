package lua

import (
	"runtime/metrics"
	"strings"
	"syscall"
	"testing"
	"time"
)

// seeds are small programs from which the fuzzers go on.
var seeds = []string{
	"", "return", "return 1 + 2 * 3 ^ 4 % 5 .. 'x'", "local a, b = ..., {1, 2; x = 3, ['y'] = 4} return a, b.x",
	"for i = 1, 10, 2 do if i > 5 then break elseif i == 3 then i = i + 1 else end end",
	"local t = {} for k, v in pairs({5, 6, a = 7}) do t[#t + 1] = v end table.sort(t) return table.concat(t, ',')",
	"local function f(n) if n < 2 then return n end return f(n - 1) + f(n - 2) end return f(10)",
	"local function f(...) return select('#', ...), ... end return (f(1, nil)), f(f())",
	"local o = setmetatable({}, {__index = function(t, k) return k .. '!' end, __call = function(self, x) return x end}) return o.a, o(1)",
	"local s = 0 repeat local x = s s = s + 1 local f = function() return x end until f() > 3 return s",
	"return pcall(error, {}), pcall(error, 'x', 2), xpcall(function() return nil + 1 end, function(e) return #e end)",
	"local c = coroutine.wrap(function(a) local b = coroutine.yield(a + 1) return b * 2 end) return c(1), c(5)",
	"return ('a1b22'):gsub('%d+', '<%0>'), ('k=v'):match('(%w+)=(%w+)'), ('x(y(z))'):find('%b()')",
	"return string.format('%5.2f %d %q %s %x', 1.5, 3, 'a\\n', {}, 255), ('x'):rep(3, ','), ('abc'):byte(1, -1)",
	"goto = 1 a = [[x]] b = [==[ ]] ]==] --[[ long\n]] c = 'a\\065\\'' d = 0x1F e = 1e-3 -- end",
	"setfenv(1, {}) x = 1 return getfenv(0), loadstring('return x'), load(function() end)",
	"while true do end", "while true do pcall(error) end", "local function f() return f() end f()", "local function f() f() end f()",
	"return ('a'):rep(1e5):find(('a*'):rep(50) .. 'b')", "return ('x'):rep(1e6):rep(1e6)",
	"local s = 'x' while true do s = s .. s end", "local t = {} while true do t = {t} end",
	"local t = setmetatable({}, {}) getmetatable(t).__index = t return t.x",
	"table.sort({3, 1, 2, 5, 4}, function() return true end)", "table.insert({}, -1e9, 1)", "return unpack({}, 1, 1e7)",
	"local t = {} for i = 1, 1e9 do t[i] = coroutine.create(function() end) end",
}

// What a script of FuzzRun may have.
const (
	fuzzSteps = 200_000
	fuzzBytes = 16 << 20
)

// FuzzCompile looks for sources that the compiler cannot stand.
func FuzzCompile(f *testing.F) {
	for _, s := range seeds {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, source string) {
		defer mustEnd(t)()
		if p, err := Compile(source, "=fuzz", 0, func(int) error { return nil }); (p == nil) == (err == nil) {
			t.Errorf("%v, %v", p, err)
		}
	})
}

// FuzzRun looks for scripts that break the machine, or that go on or take memory although
// they may not.
func FuzzRun(f *testing.F) {
	for _, s := range seeds {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, source string) { bounded(t, source) })
}

// bounded runs a script until it ends or has used up what it may have. It returns the
// error of the script.
func bounded(t *testing.T, source string) error {
	defer mustEnd(t)()
	var out strings.Builder
	w := testWorld(&out)
	w.Globals.SetString("print", Value{}) // out has no bound
	steps, bytes := 0, 0
	w.Steps = 1000
	w.Watch = func(l *Thread) {
		if steps += w.Steps; steps > fuzzSteps {
			l.End(Str("too many steps"))
		}
	}
	w.Take = func(l *Thread, n int) {
		if bytes += n; bytes > fuzzBytes {
			l.End(Str("too much memory"))
		}
	}
	l := w.Main()
	w.Begin()
	before := allocated()
	p, err := Compile(source, "=fuzz", 0, func(n int) error { bytes += n; return nil })
	if err != nil {
		return err
	}
	l.Push(Of(l.Load(p)))
	if _, e := l.Try(0); e != nil {
		err = e
	}
	l.Reset()
	// Small things are not counted, nor what only passes: a step makes little of that.
	if used, may := allocated()-before, 8*(bytes+askEvery)+2000*(steps+w.Steps); used > may {
		t.Errorf("it has allocated %d bytes, of which %d were counted, in %d steps", used, bytes, steps)
	}
	return err
}

// mustEnd ends the test program, and so shows the fuzzer what it was given, unless the
// function that it returns is called before much processor time was used.
func mustEnd(t *testing.T) (done func()) {
	const most = 20 * time.Second
	before, stop := processorTime(), make(chan struct{})
	go func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(time.Second):
				if processorTime()-before > most {
					panic(t.Name() + ": a script that cannot be ended")
				}
			}
		}
	}()
	return func() { close(stop) }
}

func processorTime() time.Duration {
	var used syscall.Rusage
	syscall.Getrusage(syscall.RUSAGE_SELF, &used)
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// allocated is how many bytes the program has ever taken.
func allocated() int {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	return int(sample[0].Value.Uint64())
}
