// Package netio extends gnet's event loops for the node and the proxy. It adds output buffers that are
// written once per turn, a hook at the end of a loop's turn, timers and a mailbox per loop, pausing of reads,
// dialling onto the same loop, and handing a connection over to a goroutine.
//
// # Data flow
//
// The package runs each iteration (turn) of a loop itself: it asks epoll what is ready, and accepts, reads,
// writes and closes the sockets on the loop that owns them. This needs private fields of gnet, which only
// gnetprivate.go accesses. The Conn passes the bytes to its Session, which consumes complete frames and reports
// how much it took. The Conn keeps the rest.
//
// A session may write to any connection of its event loop. The output is buffered, and when the
// session returns, each buffer is sent with one write(2). With SetBufLater, a connection is flushed
// only at the end of the loop iteration, after all epoll events have been handled. The proxy thus
// sends the requests of many clients to a node in one write, and a node's clients are woken only when
// all of them have something to read.
//
// # Large frames
//
// Only the kernel copies the bulk of a large frame. A session that knows a frame's size declares it (Expect),
// and the frame is read straight into a buffer from package bufpool. The session can keep that buffer
// (TakeInput), or have another connection write from it (Lend, Forward). What the kernel does not take waits
// in the connection's send queue until epoll reports room. An idle connection holds no large buffer.
//
// # Rules
//
//  1. A Conn, a Timer and all other state of a Loop may be used on that loop only. Other
//     goroutines use Loop.Post.
//  2. A Conn writes nothing after it was closed: its descriptor may already belong to
//     another connection.
//  3. After SetStrict, a Conn flushes only when the kernel has accepted all earlier output.
//     Bytes that are still in its output buffer have certainly not been sent.
//  4. An iteration runs only the functions that were posted before it began to run them. Work that
//     continues by Loop.Post or Conn.Yield therefore starves nobody: between two of its steps, the loop
//     flushes its output, polls its sockets, and runs the timers and functions that are due.
//
// Handlers run to completion: a slow one delays every connection of its loop. A panic in a handler is not
// caught, because half-changed state must not be served.
package netio
