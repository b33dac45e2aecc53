package lua

import (
	"math/rand/v2"
	"os/exec"
	"strings"
	"testing"

	"holdfast/backend/internal/script/lua/luatest"
	"holdfast/backend/netio/testkit"
)

// testWorld has what scripts of these tests use; print writes to out.
func testWorld(out *strings.Builder) *World {
	w := NewWorld()
	w.OpenBase()
	w.OpenTable()
	w.OpenString()
	w.OpenCoroutine()
	w.OpenMath(rand.Float64, func(int) {})
	w.Globals.SetString("print", Of(NewNative("print", func(l *Thread) int {
		for i := 1; i <= l.NArgs(); i++ {
			text, _ := l.ToString(l.Arg(i)).AsString() // which may print as well
			if i > 1 {
				out.WriteByte('\t')
			}
			out.WriteString(text)
		}
		out.WriteByte('\n')
		return 0
	})))
	return w
}

// runScript is what a script prints, and the error that it ends with.
func runScript(text string) string {
	var out strings.Builder
	w := testWorld(&out)
	p, err := Compile(text, "=script", 1, func(int) error { return nil })
	if err != nil {
		return "cannot compile: " + err.Error() + "\n"
	}
	l := w.Main()
	l.Push(Of(l.Load(p)))
	if _, err := l.Try(0); err != nil {
		text, _ := l.ToString(err.Value).AsString()
		out.WriteString("error: " + text + "\n")
	}
	return out.String()
}

// luaDriver runs scripts, which are separated by lines of a mark, in a Lua of its own kind.
const luaDriver = `
local function print(...)
  for i = 1, select("#", ...) do
    local text = tostring((select(i, ...)))
    io.write(i > 1 and "\t" or "", type(text) == "string" and text or "")
  end
  io.write("\n")
end
local text = io.read("*a")
local at = 1
while true do
  local from, to = text:find("\n--next--\n", at, true)
  if not from then break end
  local f, e = loadstring(text:sub(at, from - 1), "=script")
  if not f then
    print("cannot compile: " .. e)
  else
    setfenv(f, setmetatable({print = print}, {__index = _G}))
    local ok, e = coroutine.resume(coroutine.create(f)) -- so that errors name no line of this
    if not ok then print("error: " .. tostring(e)) end
  end
  print("--next--")
  at = to + 1
end`

// realLua is what Lua 5.1 makes of scripts; it skips the test where there is none.
func realLua(t testing.TB, scripts []string) []string {
	t.Helper()
	path := testkit.RequireProgram(t, "lua5.1")
	cmd := exec.Command(path, "-e", luaDriver)
	cmd.Stdin = strings.NewReader(strings.Join(scripts, "\n--next--\n") + "\n--next--\n")
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("lua5.1: %v", err)
	}
	return strings.Split(strings.TrimSuffix(string(out), "--next--\n"), "--next--\n")
}

func compareScripts(t *testing.T, scripts []string) {
	t.Helper()
	want := realLua(t, scripts)
	if len(want) != len(scripts) {
		t.Fatalf("%d answers to %d scripts", len(want), len(scripts))
	}
	differ := 0
	for i, s := range scripts {
		if part := luatest.Difference(runScript(s), want[i]); part != "" {
			if differ++; differ <= 5 {
				t.Errorf("script:\n%s\n%s", strings.TrimPrefix(s, luatest.Prelude), part)
			}
		}
	}
	if differ > 0 {
		t.Errorf("%d of %d scripts differ", differ, len(scripts))
	}
}
