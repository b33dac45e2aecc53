package engine

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
)

// A client that requests far more than it reads is closed by its output limit, whichever
// command it uses. The replies that it would still get are dropped, and other clients on the
// same connection to the node get theirs.
func TestClientThatDoesNotReadIsClosed(t *testing.T) {
	r := redistest.Start(t)
	for name, requests := range map[string][]string{
		"requests":          {"GET large"},
		"a transaction":     {"MULTI", "GET large", "GET large", "EXEC"},
		"blocking requests": {"XREAD BLOCK 0 STREAMS stream 0"},
	} {
		t.Run(name, func(t *testing.T) {
			p, addr := startProxy(t, "--master", r.Addr, "--client-output-buffer-limit", "normal 1mb 0 0")
			slow, other := rawConnect(t, addr), connect(t, addr)
			if err := slow.Conn.(*net.TCPConn).SetReadBuffer(4 << 10); err != nil { // the kernel does not read for it
				t.Fatal(err)
			}
			other.want("OK", "SET", "large", strings.Repeat("x", 2<<20))
			other.do("DEL", "stream")
			other.do("XADD", "stream", "*", "f", strings.Repeat("x", 2<<20))
			// In one write, because the proxy may close the connection after the first request.
			if _, err := slow.Conn.Write([]byte(strings.Repeat(strings.Join(requests, "\r\n")+"\r\n", 10))); err != nil {
				t.Fatal(err)
			}
			testkit.Eventually(t, "it is closed", func() bool {
				other.want("PONG", "PING")
				other.want("OK", "SET", "k", "v")
				return p.clients.Load() == 1
			})
			other.want("v", "GET", "k")
		})
	}
}

func TestSuppressedReplyIsNoOutput(t *testing.T) {
	_, addr := startProxy(t, "--master", redistest.Start(t).Addr, "--client-output-buffer-limit", "normal 1mb 0 0")
	c := connect(t, addr)
	c.want("OK", "SET", "large", strings.Repeat("x", 3<<20))
	for _, request := range []string{"CLIENT REPLY OFF", "GET large", "MGET large large"} {
		c.Send(strings.Fields(request)...)
	}
	c.want("OK", "CLIENT", "REPLY", "ON")
	c.want("1", "EXISTS", "large")
}

// A client may write any number of requests before it reads the first reply.
func TestPipelineThatIsWrittenBeforeItIsRead(t *testing.T) {
	testkit.Long(t)
	r := redistest.Start(t)
	_, addr := startProxy(t, "--master", r.Addr)
	other := connect(t, addr)
	const n = 10_000 // of 4 KB each way: more than any socket takes
	for name, first := range map[string]string{
		"replies": "PING",
		// Only the other client can end the wait, and it does so when this one has written all.
		"blocked": "BLPOP queue 0",
	} {
		t.Run(name, func(t *testing.T) {
			c := rawConnect(t, addr)
			value := strings.Repeat("x", 4<<10)
			other.want("OK", "SET", "k", value)
			all := resp.AppendCommand(nil, strings.Fields(first)...)
			for range n {
				all = append(resp.AppendCommand(all, "SET", "k", value, "GET"), "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n"...)
			}
			if err := c.SetDeadline(time.Now().Add(patience)); err != nil {
				t.Fatal(err)
			}
			if _, err := c.Write(all); err != nil {
				t.Fatalf("the proxy does not read on: %v", err)
			}
			other.want("1", "RPUSH", "queue", "x")
			c.r.ReadString('\n')
			if first != "PING" {
				c.r.Discard(len("$5\r\nqueue\r\n$1\r\nx\r\n"))
			}
			want := "$4096\r\n" + value + "\r\n"
			got := make([]byte, len(want))
			for i := range 2 * n {
				if _, err := io.ReadFull(c.r, got); err != nil || string(got) != want {
					t.Fatalf("reply %d: %.20q, %v", i, got, err)
				}
			}
			other.do("DEL", "queue")
		})
	}
}
