package engine

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

func TestClusterServesReadsWhileWritesArePaused(t *testing.T) {
	t.Parallel()
	r := newRouting(t, clustertest.Start(t, 2, 0))
	key, reader := r.tag(t, r.a), connect(t, r.addr)
	reader.want("1", "INCR", key)
	reader.want("OK", "CLIENT", "PAUSE", "600000", "WRITE")
	writer := connect(t, r.addr)
	writer.want("1", "GET", key)
	writer.Send("INCR", key)
	if err := writer.Flush(writer.ctx); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the write is paused", func() bool {
		return strings.Contains(r.a.Do("INFO", "clients").Text, "blocked_clients:1")
	})
	for range 8 { // some of them share the writer's event loop
		connect(t, r.addr).want("1", "GET", key)
	}
	reader.want("1", "GET", key)
	reader.want("OK", "CLIENT", "UNPAUSE")
	if got := writer.receive(); got != "2" {
		t.Errorf("the paused write got %q", got)
	}
	writer.want("3", "INCR", key)
}

func TestPausedWritesOfManyClientsStopNoRead(t *testing.T) {
	t.Parallel()
	r := redistest.Start(t)
	_, addr := startProxy(t, "--master", r.Addr, "--event-loops", "1")
	operator, direct := connect(t, addr), connect(t, r.Addr)
	operator.want("OK", "SET", "k", "v")
	operator.want("l", "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('w', function() return 1 end) "+
		"redis.register_function{function_name='r', callback=function() return 2 end, flags={'no-writes'}}")
	var writers []*conn
	for range 40 {
		writers = append(writers, connect(t, addr))
		writers[len(writers)-1].want("v", "GET", "k")
	}
	sendTagged(writers[0], "", "CLIENT PAUSE 600000 WRITE", "GET k", "SET w 1") // the write stops the usual connection
	testkit.Eventually(t, "a write is paused", func() bool { return strings.Contains(direct.do("INFO", "clients"), "blocked_clients:1") })
	wantInOrder(writers[0], "OK")
	for i, w := range writers[1:] {
		sendTagged(w, "", "GET k", []string{"SET w 1", "PFCOUNT h", "PUBLISH c m", "EVAL return(1) 0", "FCALL w 0"}[i%5])
		wantInOrder(w, "v")
	}
	connect(t, addr).wantPipeline("", "GET k => v", "MULTI => OK", "GET k => QUEUED", "EXEC => [v]")
	operator.wantPipeline("", "NOSUCH => -ERR unknown command")
	operator.want("2", "FCALL", "r", "0")
	operator.want("3", "EVAL", "#!lua flags=no-writes\nreturn 3", "0")
	operator.want("OK", "CLIENT", "UNPAUSE")
	for i, w := range writers[1:] {
		wantInOrder(w, []string{"OK", "0", "0", "1", "1"}[i%5])
		w.want("1", "GET", "w")
	}
}

func TestPauseThatWasSentToTheMasterStopsNoRead(t *testing.T) {
	t.Parallel()
	for _, user := range []string{"default", "limited"} { // the master validates each command in a limited user's transaction
		t.Run(user, func(t *testing.T) {
			t.Parallel()
			r := redistest.Start(t)
			_, addr := startProxy(t, "--master", r.Addr, "--event-loops", "1")
			direct := connect(t, r.Addr)
			direct.wantPipeline("", "ACL SETUSER limited on nopass ~* +@all -append => OK", "SET k v => OK")
			login := func() *conn {
				c := connect(t, addr)
				c.want("OK", "AUTH", user, "any")
				return c
			}
			writer, txWriter, reader, txReader := login(), login(), login(), login()
			direct.want("OK", "CLIENT", "PAUSE", "600000", "WRITE")
			sendTagged(txWriter, "", "MULTI", "INCR m", "EXEC")
			sendTagged(writer, "", "INCR n", "GET n")
			testkit.Eventually(t, "a write is paused", func() bool { return !strings.Contains(direct.do("INFO", "clients"), "blocked_clients:0") })
			sendTagged(txReader, "", "MULTI", "GET k", "EXEC")
			reader.wantPipeline("", "GET k => v", "PING => PONG", "SCAN 0 => [0 [k]]")
			wantInOrder(txReader, "OK", "QUEUED", "[v]")
			login().wantPipeline("", "SELECT 1 => OK", "DBSIZE => 0", "SELECT 0 => OK", "CLIENT UNPAUSE => OK")
			wantInOrder(writer, "1", "1")
			wantInOrder(txWriter, "OK", "QUEUED", "[1]")
			reader.wantPipeline("", "INCR n => 2", "GET k => v")
		})
	}
}

// A transaction that only reads is not paused, however long its reply takes. Part of the reply has been
// consumed, so the proxy would lose count of the replies if it sent the transaction again.
func TestSlowReplyToAReadingTransactionIsNoPause(t *testing.T) {
	t.Parallel()
	r := redistest.Start(t)
	_, addr := startProxy(t, "--master", delayLastByte(t, r.Addr, "$4\r\nslow\r\n", 8*pauseCheck), "--event-loops", "1")
	c := connect(t, addr)
	c.wantPipeline("", "MSET k slow other v => OK")
	c.wantPipeline("", "MULTI => OK", "GET k => QUEUED", "EXEC => [slow]", "GET other => v")
}

// delayLastByte relays connections to the server at addr, and delays the last byte of text in its replies.
func delayLastByte(t *testing.T, addr, text string, delay time.Duration) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	relay := func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("tcp", addr)
		if err != nil {
			return
		}
		go func() {
			io.Copy(server, client)
			server.Close()
		}()
		for buffer := make([]byte, 64<<10); err == nil; {
			var n, first int
			n, err = server.Read(buffer)
			if at := strings.Index(string(buffer[:n]), text); at >= 0 {
				first = at + len(text) - 1
				client.Write(buffer[:first])
				time.Sleep(delay)
			}
			client.Write(buffer[first:n])
		}
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go relay(client)
		}
	}()
	return listener.Addr().String()
}
