package engine

import "testing"

// nthClient returns the client of the proxy's nth connection, counted from 1.
func nthClient(l *loop, n int64) *client {
	return l.clients.Get(l.engine.nextID.Load() - l.engine.counters.accepted.Load() + n)
}

func TestClientIDsLeaveRoomIn14Digits(t *testing.T) {
	for range 1000 {
		if id := firstClientID(); id < 1<<39 || id > 1e14-1e13 {
			t.Fatalf("IDs begin at %d", id)
		}
	}
}
