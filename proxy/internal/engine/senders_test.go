package engine

import (
	"strconv"
	"testing"

	"holdfast/backend/netio"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// A notice that the node does not take would be answered as a request, and shift all later replies.
func TestMoreClientsThanSenderNumbers(t *testing.T) {
	l, set := new(loop), &queueSet{sessions: protocol.MaxSenders + 5000}
	nq, notices, conn := &nodeQueue{loop: l, set: set}, senderNotices{wanted: true}, new(netio.Conn)
	clients := make([]client, set.sessions)
	var node protocol.Senders
	for _, size := range []int{1, 4096, len(clients), 4096} {
		for i := range clients {
			c := &clients[i]
			c.loop, c.conn, c.id, c.queues = l, conn, int64(i), set
			nq.fifo.push(entry{client: c}, pingRequest)
		}
		for nq.fifo.len() > 0 {
			for b := notices.appendTo(nil, nq, size); len(b) > 0; {
				n := node.Take(b, nil)
				if n == 0 || n > resp.MaxInline {
					t.Fatalf("the node takes %d bytes of %.40q", n, b)
				}
				b = b[n:]
			}
			for i := range min(size, nq.fifo.len()) {
				node.Next()
				want := strconv.FormatInt(nq.fifo.peek().client.id, 10)
				if got, _ := node.Current(); got.ID != want && (i < 4096 || got.ID != "") { // beyond a window, the line may be full
					t.Fatalf("batches of %d: client %s is named %q", size, want, got.ID)
				}
				nq.fifo.pop()
			}
		}
	}
}
