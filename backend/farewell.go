package backend

import (
	"maps"
	"net"
	"sync"
	"time"

	"holdfast/backend/netio/process"
)

// farewellFrame is the only push frame on a sentinel's connection.
const farewellFrame = ">1\r\n+stopped\r\n"

// farewellWrite limits the wait for a sentinel that has stopped reading.
const farewellWrite = 100 * time.Millisecond

// farewell tells the sentinels that the node stops on purpose, so that they do not report a failure. No failover
// depends on it.
type farewell struct {
	mu    sync.Mutex
	conns map[net.Conn]struct{} // the control connections of the sentinels that understand it
}

func (f *farewell) add(conn net.Conn) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.conns == nil {
		f.conns = map[net.Conn]struct{}{}
	}
	f.conns[conn] = struct{}{}
}

func (f *farewell) remove(conn net.Conn) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.conns, conn)
}

// send is called once the shutdown cannot be aborted, just before the connections are closed.
func (f *farewell) send() {
	if process.Orphaned() {
		return
	}
	f.mu.Lock()
	conns := maps.Clone(f.conns)
	f.mu.Unlock()
	for conn := range conns {
		_ = conn.SetWriteDeadline(time.Now().Add(farewellWrite))
		_, _ = conn.Write([]byte(farewellFrame))
	}
}
