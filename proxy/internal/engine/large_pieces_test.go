package engine

import (
	"bytes"
	"io"
	"net"
	"slices"
	"sync"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// pausedReply is a reply to MGET that the proxy has received except for its end, which the node withholds.
type pausedReply struct {
	*group
	t        *testing.T
	reader   *raw
	want     []byte
	qc       *queueConn // the connection on which it arrives; only for use on the loop
	inPieces bool
	resume   func() // lets the node send the end
}

// pauseReply asks for count values of that size, and waits until all but the withheld bytes have reached the proxy.
func pauseReply(t *testing.T, count, size, withheld int) *pausedReply {
	t.Helper()
	value, rest := labelled(1, size), make(chan struct{})
	r := &pausedReply{group: startGroup(t, "--read-policy", "master", "--event-loops", "1"), t: t}
	r.want, r.resume = resp.AppendCommand(nil, slices.Repeat([]string{value}, count)...), sync.OnceFunc(func() { close(rest) })
	t.Cleanup(r.resume)
	r.a.set(func() { r.a.data["k"], r.a.data["other"], r.a.withheld, r.a.rest = value, "mine", withheld, rest })
	r.reader = rawConnect(t, r.addr)
	r.reader.send(append([]string{"MGET"}, slices.Repeat([]string{"k"}, count)...)...)
	r.await("all but the end has arrived", func(l *loop) bool {
		for qc := range l.memory.receiving.All {
			r.qc, r.inPieces = qc, qc.large.inPieces
		}
		return r.qc != nil && r.qc.large.size+r.qc.nc.UnreadBytes() == len(r.want)-withheld
	})
	return r
}

func (r *pausedReply) await(what string, cond func(*loop) bool) {
	r.t.Helper()
	testkit.Eventually(r.t, what, func() (ok bool) {
		runOnLoops(r.p, func(l *loop) { ok = cond(l) })
		return ok
	})
}

// queueBehind returns another client, whose GET waits behind the reply on the same connection to the node.
func (r *pausedReply) queueBehind() *raw {
	r.t.Helper()
	other := rawConnect(r.t, r.addr)
	other.send("GET", "other")
	r.await("the request waits", func(*loop) bool { return r.qc.nodeQueue != nil && r.qc.nodeQueue.fifo.len() >= 2 })
	return other
}

// expectWhole checks that the reader gets the reply, and no stray bytes before its next one.
func (r *pausedReply) expectWhole() {
	r.t.Helper()
	r.reader.send("GET", "other")
	got := make([]byte, len(r.want))
	if n, err := io.ReadFull(r.reader.r, got); err != nil || !bytes.Equal(got, r.want) {
		r.t.Fatalf("got %d bytes, %.40q, %v; want %d, %.40q", n, got, err, len(r.want), r.want)
	}
	r.reader.expect("$4|mine|")
}

func TestWhichRepliesGoToPieces(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		count, size, withheld int
		inPieces              bool
	}{
		"one value, far from its end": {1, 3_000_000, 2 * pieceSize, false},
		"one value, near its end":     {1, 3_000_000, 10, false},
		"the first of two large ones": {2, 3_000_000, 3_000_000 + pieceSize, true},
		"values larger than a piece":  {4, 1_000_000, 2 * pieceSize, true},
		"medium values":               {30, 100_000, 10, true},
	} {
		t.Run(name, func(t *testing.T) {
			r := pauseReply(t, c.count, c.size, c.withheld)
			if r.inPieces != c.inPieces {
				t.Errorf("in pieces: %v", r.inPieces)
			}
			r.resume()
			r.expectWhole()
		})
	}
}

func TestReplyInPiecesIsInterrupted(t *testing.T) {
	t.Parallel()
	closeReader := func(r *pausedReply) {
		_ = r.reader.Conn.(*net.TCPConn).SetLinger(0) // after an orderly close the proxy would still answer
		r.reader.Close()
		r.await("the client is gone", func(l *loop) bool { return l.clients.Len() == 1 })
		r.resume()
	}
	for name, c := range map[string]struct {
		withheld  int
		interrupt func(*pausedReply)
	}{
		"the client closes, and the rest is discarded": {2 * pieceSize, closeReader},
		"the client closes before the last read":       {1, closeReader},
		"the connection to the node dies": {2 * pieceSize, func(r *pausedReply) {
			value := labelled(2, 10) // the repeated read gets another reply, so that any byte of the first one shows
			r.want = resp.AppendCommand(nil, slices.Repeat([]string{value}, 30)...)
			r.a.set(func() { r.a.data["k"] = value })
			r.a.cut()
			r.expectWhole()
		}},
		"an output limit is set, so the pieces are joined": {2 * pieceSize, func(r *pausedReply) {
			r.p.settings.Add(protocol.EndpointSettings{"client-output-buffer-limit": "normal 1000000000 0 0"})
			if !r.p.settings.Current().LimitsOutput {
				r.t.Fatal("the limit is not in force")
			}
			r.resume()
			r.expectWhole()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			r := pauseReply(t, 30, 100_000, c.withheld)
			if !r.inPieces {
				t.Fatal("the reply is not in pieces")
			}
			other := r.queueBehind()
			c.interrupt(r)
			other.expect("$4|mine|")
		})
	}
}
