package backend

import (
	"strings"
	"testing"
)

// A request must not allocate on its way through the gate into the store, whatever checks and
// records it.
func TestGateDoesNotAllocate(t *testing.T) {
	n := atRest(t)
	n.Stream.Activate()
	s := &session{node: n, proto: 2, authed: true}
	for _, line := range []string{"SET key value", "GET key", "GET nosuch", "INCR counter", "HSET h f v", "PING", "EXISTS key"} {
		var args [][]byte
		for _, w := range strings.Fields(line) {
			args = append(args, []byte(w))
		}
		run := func() {
			n.ctx.client.Out, n.ctx.client.Proto = n.ctx.client.Out[:0], s.proto
			n.exec(s, &n.ctx.client, args)
			n.Unit.Publish()
		}
		for range 100 { // lets the buffers grow to their final size
			run()
		}
		// Now and then the replication stream may need a new chunk.
		if a := testing.AllocsPerRun(1000, run); a > 0.1 {
			t.Errorf("%s: %v allocations", line, a)
		}
		if n.ctx.client.Out[0] == '-' {
			t.Errorf("%s: %s", line, n.ctx.client.Out)
		}
	}
}
