package script

import (
	"flag"
	"strings"
	"testing"

	"holdfast/backend/internal/script/lua/luatest"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

var (
	programs = flag.Int("programs", 2000, "random programs that are compared with redis-server")
	seed     = flag.Uint64("seed", 1, "of the random programs")
)

// gathered has a program's print write to lines, which are the reply unless it fails. What
// the program has for global variables is local here, since scripts in Redis must not make
// any, and setfenv does nothing, since not every Redis has it.
const gathered = `local lines, global, other, undefined = {}
local function setfenv(f) return f end
local function print(...)
  local line = {...}
  for i = 1, select("#", ...) do
    local text = tostring(line[i])
    line[i] = type(text) == "string" and text:gsub(": 0x%x+", "") or ""
  end
  lines[#lines + 1] = table.concat(line, "\t")
end
PROGRAM
return lines`

// caught has a program's error among its lines, so that it does not hide them.
var caught = strings.Replace(gathered, "PROGRAM", "print(pcall(function()\nPROGRAM\nend))", 1)

// crash is how errors begin here that end a redis-server instead: sdscatfmt of no text.
const crash = "-ERR script raised a table without an err field"

// TestRandomPrograms sends random programs by EVAL to a redis-server, and runs them here.
func TestRandomPrograms(t *testing.T) {
	testkit.Slow(t)
	conn := testkit.DialRaw(t, redistest.Start(t).Addr)
	const batch = 500
	for from := 0; from < *programs; from += batch {
		e, h := New("7.0.15"), newHost()
		requests := [][]string{{"SCRIPT", "FLUSH"}} // it would keep them all
		got := []string{"+OK\r\n"}
		for i := from; i < min(from+batch, *programs); i++ {
			around := caught
			if i%4 == 0 {
				around = gathered
			}
			script := strings.Replace(around, "PROGRAM", luatest.Program(*seed, uint64(i)), 1)
			reply := eval(e, h, 2, script, "0")
			if strings.HasPrefix(reply, crash) {
				script, reply = "return 0", ":0\r\n"
			}
			requests, got = append(requests, []string{"EVAL", script, "0"}), append(got, reply)
		}
		for i, want := range conn.Pipeline(requests) {
			if part := luatest.Difference(got[i], want); part != "" {
				t.Errorf("-seed %d -programs %d, the last one:\n%s\n%s", *seed, from+i, requests[i][1], part)
			}
		}
	}
}
