package backend

import (
	"testing"

	"holdfast/backend/internal/health"
)

// The large arguments of a script are released before the next script.
func TestScriptsLetGoOfLargeArguments(t *testing.T) {
	var a scriptRunner
	a.watchdog = new(health.Watchdog)
	for _, size := range []int{100, 1 << 20} {
		a.args.set([][]byte{[]byte("eval"), make([]byte, size)})
		a.x.Args = a.args.list
		a.forget()
		if held := cap(a.args.bytes); held > 64<<10 || len(a.x.Args) > 0 && held == 0 {
			t.Errorf("%d bytes are held of %d", held, size)
		}
	}
}
