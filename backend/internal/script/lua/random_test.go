package lua

import (
	"flag"
	"testing"

	"holdfast/backend/internal/script/lua/luatest"
	"holdfast/backend/netio/testkit"
)

var (
	programs = flag.Int("programs", 2000, "random programs that are compared with lua5.1")
	seed     = flag.Uint64("seed", 1, "of the random programs")
)

// TestRandomPrograms runs random programs here and in Lua 5.1.
func TestRandomPrograms(t *testing.T) {
	testkit.Slow(t)
	const batch = 500
	for from := 0; from < *programs; from += batch {
		var scripts []string
		for i := from; i < min(from+batch, *programs); i++ {
			scripts = append(scripts, luatest.Program(*seed, uint64(i)))
		}
		compareScripts(t, scripts)
		if t.Failed() {
			t.Fatalf("-seed %d, programs from %d on", *seed, from)
		}
	}
}
