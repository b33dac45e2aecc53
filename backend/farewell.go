package backend

import (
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
	conns sync.Map // its keys are the control connections of the sentinels that understand it
}

func (f *farewell) add(conn net.Conn)    { f.conns.LoadOrStore(conn, nil) }
func (f *farewell) remove(conn net.Conn) { f.conns.Delete(conn) }

// send is called once the shutdown cannot be aborted, just before the connections are closed.
func (f *farewell) send() {
	if process.Orphaned() {
		return
	}
	for key := range f.conns.Range {
		conn := key.(net.Conn)
		_ = conn.SetWriteDeadline(time.Now().Add(farewellWrite))
		_, _ = conn.Write([]byte(farewellFrame))
	}
}
