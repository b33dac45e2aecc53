package engine

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	dial "holdfast/backend/client"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/netio/unixmsg"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/reload"
)

// replace has another proxy take over from p, and returns it once p has ended.
func replace(t *testing.T, p *Proxy, addr string, flags ...string) *Proxy {
	t.Helper()
	ours, theirs, err := unixmsg.PairOfConns()
	if err != nil {
		t.Fatal(err)
	}
	handed, ended := make(chan error, 1), make(chan error, 1)
	go func() { ended <- p.serve(context.Background()) }()
	go func() { handed <- p.HandOver(ours) }()
	next := startProxyAt(t, addr, theirs, flags...)
	if err := <-handed; err != nil {
		t.Fatal(err)
	}
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	return next
}

// A client notices nothing when its proxy is replaced, whatever its connection has a state of.
func TestReplacedWithoutLosingAClient(t *testing.T) {
	r := redistest.Start(t)
	flags := []string{"--master", r.Addr, "--drain-timeout", "60s"}
	p, addr := startProxy(t, flags...)
	direct := connect(t, r.Addr)

	clients := map[string]*conn{}
	for _, name := range []string{"idle", "named", "database", "resp3", "multi", "watching", "broken watch", "blocked", "stream", "subscriber", "patterns", "user", "any bytes", "tracked", "monitor"} {
		clients[name] = connect(t, addr)
	}
	clients["idle"].want("OK", "SET", "k", "v")
	clients["named"].want("OK", "CLIENT", "SETNAME", "me")
	id := clients["named"].do("CLIENT", "ID")
	clients["database"].want("OK", "SELECT", "3")
	clients["database"].want("OK", "SET", "three", "3")
	clients["resp3"].do("HELLO", "3")
	clients["multi"].want("OK", "MULTI")
	clients["multi"].want("QUEUED", "INCR", "counter")
	for _, name := range []string{"watching", "broken watch"} {
		clients[name].want("OK", "WATCH", name)
	}
	clients["blocked"].Send("BLPOP", "list", "0")
	clients["blocked"].flush()
	clients["stream"].Send("XREAD", "BLOCK", "0", "STREAMS", "stream", "$")
	clients["stream"].flush()
	clients["subscriber"].want("[subscribe news 1]", "SUBSCRIBE", "news")
	clients["patterns"].want("[psubscribe n* 1]", "PSUBSCRIBE", "n*")
	direct.want("OK", "ACL", "SETUSER", "\xff", "on", ">\xfe", "allchannels", "allkeys", "+@all")
	clients["user"].want("OK", "AUTH", "\xff", "\xfe")
	clients["any bytes"].want("[subscribe \xff\x00 1]", "SUBSCRIBE", "\xff\x00")
	var pushed []string
	tracked, err := dial.Dial(t.Context(), addr, dial.Options{OnPush: func(v resp.Value) { pushed = append(pushed, text(v)) }})
	if err != nil {
		t.Fatal(err)
	}
	defer tracked.Close()
	clients["tracked"].Close()
	clients["tracked"] = &conn{tracked, t, t.Context()}
	clients["tracked"].do("HELLO", "3")
	clients["tracked"].want("OK", "CLIENT", "TRACKING", "ON")
	clients["tracked"].want("v", "GET", "k")
	clients["monitor"].want("OK", "MONITOR")
	testkit.Eventually(t, "blocked", func() bool { return strings.Contains(direct.do("INFO", "clients"), "blocked_clients:2") })

	p = replace(t, p, addr, flags...)
	direct.want("2", "PUBLISH", "news", "early")
	replace(t, p, addr, flags...)

	clients["idle"].want("v", "GET", "k")
	clients["named"].want("me", "CLIENT", "GETNAME")
	clients["named"].want(id, "CLIENT", "ID")
	clients["database"].want("3", "GET", "three")
	clients["user"].want("\xff", "ACL", "WHOAMI")
	clients["user"].want("v", "GET", "k")
	clients["resp3"].want("[]", "HGETALL", "nothing")
	clients["multi"].want("QUEUED", "INCR", "counter")
	clients["multi"].want("[1 2]", "EXEC")
	direct.want("OK", "SET", "broken watch", "changed")
	for name, want := range map[string]string{"watching": "[OK]", "broken watch": "nil"} {
		clients[name].want("OK", "MULTI")
		clients[name].want("QUEUED", "SET", "by "+name, "1")
		clients[name].want(want, "EXEC")
	}
	direct.want("1", "RPUSH", "list", "x")
	if got := clients["blocked"].receive(); got != "[list x]" {
		t.Errorf("the blocked client got %q", got)
	}
	direct.want("1-1", "XADD", "stream", "1-1", "f", "v")
	if got := clients["stream"].receive(); got != "[[stream [[1-1 [f v]]]]]" {
		t.Errorf("who waited for the stream got %q", got)
	}
	direct.want("2", "PUBLISH", "news", "late")
	for name, want := range map[string]string{"subscriber": "[message news TEXT]", "patterns": "[pmessage n* news TEXT]"} {
		for _, text := range []string{"early", "late"} {
			if got := clients[name].receive(); got != strings.ReplaceAll(want, "TEXT", text) {
				t.Errorf("%s got %q", name, got)
			}
		}
	}
	direct.want("1", "PUBLISH", "\xff\x00", "text")
	if got := clients["any bytes"].receive(); got != "[message \xff\x00 text]" {
		t.Errorf("who listens to a channel that is not UTF-8 got %q", got)
	}
	direct.want("OK", "SET", "k", "w")
	testkit.Eventually(t, "told that the key has changed", func() bool {
		clients["tracked"].want("PONG", "PING")
		return slices.Equal(pushed, []string{"[invalidate [k]]"})
	})
	testkit.Eventually(t, "shown to the monitor", func() bool { return strings.Contains(clients["monitor"].receive(), `"PUBLISH" "news" "late"`) })
}

// What a client has sent in part, or has not read yet, moves with it.
func TestReplacedWithBytesUnderWay(t *testing.T) {
	r := redistest.Start(t)
	flags := []string{"--master", r.Addr, "--drain-timeout", "60s"}
	p, addr := startProxy(t, flags...)
	nc, err := net.DialTimeout("tcp", addr, patience)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	_ = nc.SetDeadline(time.Now().Add(patience))
	const size = 8 << 20 // more than the buffers of the sockets hold
	long := strings.Repeat("x", size)
	connect(t, r.Addr).want("OK", "SET", "long", long)
	fmt.Fprint(nc, "*2\r\n$3\r\nGET\r\n$4\r\nlong\r\n*3\r\n$3\r\nSET\r\n$4\r\nha")
	testkit.Eventually(t, "answered", func() bool {
		return p.sumLoops(func(l *loop) (n int) {
			for c := range l.clients.Values {
				n += c.conn.Unsent()
			}
			return n
		}) > size/8
	})
	read := make(chan string, 1)
	go func() {
		time.Sleep(20 * time.Millisecond) // the client is slow, and the proxy is being replaced meanwhile
		in := bufio.NewReader(nc)
		head, _ := in.ReadString('\n')
		body := make([]byte, size+2)
		_, _ = io.ReadFull(in, body)
		fmt.Fprint(nc, "lf\r\n$1\r\nv\r\n")
		tail, _ := in.ReadString('\n')
		read <- head + fmt.Sprint(strings.Count(string(body), "x")) + tail
	}()
	replace(t, p, addr, flags...)
	if got, want := <-read, fmt.Sprintf("$%d\r\n%d+OK\r\n", size, size); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	connect(t, addr).want("v", "GET", "half")
}

// A client with more under way than can be passed on moves once it has read or sent that. Others do not
// wait for it.
func TestReplacedWithMuchUnderWay(t *testing.T) {
	testkit.Long(t)
	r := redistest.Start(t)
	flags := []string{"--master", r.Addr, "--drain-timeout", "60s"}
	p, addr := startProxy(t, flags...)
	const size = 4 * maxMoved
	long := strings.Repeat("x", size)
	connect(t, r.Addr).want("OK", "SET", "long", long)
	reader, queuer, other := connect(t, addr), connect(t, addr), connect(t, addr)
	reader.Send("GET", "long")
	reader.flush()
	queuer.want("OK", "MULTI")
	queuer.want("QUEUED", "SET", "queued", long)
	sender, err := net.DialTimeout("tcp", addr, patience)
	if err != nil {
		t.Fatal(err)
	}
	defer sender.Close()
	_ = sender.SetDeadline(time.Now().Add(patience))
	request := resp.AppendCommand(nil, "SET", "sent", long)
	if _, err := sender.Write(request[:size]); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "under way", func() bool {
		return p.sumLoops(func(l *loop) (n int) {
			for c := range l.clients.Values {
				if c.conn.UnreadBytes()+c.conn.Unsent()+c.tx.bytes > maxMoved {
					n++
				}
			}
			return n
		}) == 3
	})
	finished := make(chan struct{})
	go func() {
		defer close(finished)
		testkit.Eventually(t, "moved", func() bool { return p.clients.Load() == 3 })
		other.want("OK", "SET", "k", "v")
		if got := reader.receive(); got != long {
			t.Errorf("the reader got %d bytes of %d", len(got), len(long))
		}
		queuer.want("[OK]", "EXEC")
		if _, err := sender.Write(request[size:]); err != nil {
			t.Error(err)
		}
	}()
	replace(t, p, addr, flags...)
	<-finished
	if reply, err := bufio.NewReader(sender).ReadString('\n'); reply != "+OK\r\n" {
		t.Errorf("the sender got %q, %v", reply, err)
	}
	other.want(fmt.Sprint(size), "STRLEN", "sent")
	queuer.want(fmt.Sprint(size), "STRLEN", "queued")
	reader.want("v", "GET", "k")
}

// Buffers that do not drain move with their client.
func TestReplacedWithMuchThatWaits(t *testing.T) {
	testkit.Long(t)
	r := redistest.Start(t)
	flags := []string{"--master", r.Addr, "--drain-timeout", "6s", "--hold-timeout", "6s"}
	p, addr := startProxy(t, flags...)
	long := strings.Repeat("x", maxMoved+1)
	queuer, sender := connect(t, addr), rawConnect(t, addr)
	queuer.want("OK", "MULTI")
	queuer.want("QUEUED", "SET", "queued", long)
	request := resp.AppendCommand(nil, "SET", "sent", long)
	if _, err := sender.Conn.Write(request[:100_000]); err != nil {
		t.Fatal(err)
	}
	replace(t, p, addr, flags...)
	queuer.want("[OK]", "EXEC")
	if _, err := sender.Conn.Write(request[100_000:]); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the request is complete", func() bool { return queuer.do("STRLEN", "sent") == fmt.Sprint(len(long)) })
}

// A client that has closed its sending side before it could move gets its last reply, and the end.
func TestReplacedWhileAClientLeaves(t *testing.T) {
	r := redistest.Start(t)
	flags := []string{"--master", r.Addr, "--drain-timeout", "300s"}
	p, addr := startProxy(t, flags...)
	connect(t, addr).want("OK", "SET", "k", "v")
	leaves, err := net.DialTimeout("tcp", addr, patience)
	if err != nil {
		t.Fatal(err)
	}
	defer leaves.Close()
	_ = leaves.SetDeadline(time.Now().Add(patience))
	in := bufio.NewReader(leaves)
	fmt.Fprint(leaves, "GET k\r\n")
	for range 2 {
		if _, err := in.ReadString('\n'); err != nil {
			t.Fatal(err)
		}
	}
	direct := connect(t, r.Addr)
	direct.want("OK", "CLIENT", "PAUSE", "300000", "WRITE") // so that its next request is under way
	fmt.Fprint(leaves, "GETSET k v\r\n")
	awaitInfo(direct, "clients", "blocked_clients:1")
	finished := make(chan struct{})
	go func() {
		defer close(finished)
		defer direct.want("OK", "CLIENT", "UNPAUSE")
		testkit.Eventually(t, "asked to stop", func() bool {
			return p.sumLoops(func(l *loop) (n int) {
				for c := range l.clients.Values {
					if c.pending > 0 && c.moving == stopped {
						n++
					}
				}
				return n
			}) == 1
		})
		_ = leaves.(*net.TCPConn).CloseWrite()
		testkit.Eventually(t, "known to leave", func() bool { return p.sumLoops(func(l *loop) int { return l.halfClosed.Len() }) == 1 })
	}()
	replace(t, p, addr, flags...)
	<-finished
	if got, err := io.ReadAll(in); string(got) != "$1\r\nv\r\n" {
		t.Errorf("got %q, %v", got, err)
	}
}

// A master that is busy cannot say where it is. Until it does, no replica answers what another process has shown.
func TestBusyMasterKeepsTheReads(t *testing.T) {
	n := startNode(t, "run-a", "master")
	p, addr := startProxy(t, "--master", n.addr, "--consistency", "session")
	connect(t, addr).want("OK", "SET", "k", "v")
	left := func() (busy int) { n.set(func() { busy = n.busy }); return busy }
	n.set(func() { n.busy = 2 })
	p.masterOnly.otherProcess.Store(true)
	p.resumeReplicaReads()
	testkit.Eventually(t, "free to reads at replicas", func() bool {
		free := !p.masterOnly.otherProcess.Load()
		if free && left() > 0 {
			t.Fatal("the master has not said where it is")
		}
		return free
	})
}

// If the next process fails, at whatever point, its predecessor goes on with all clients.
func TestNextProcessFails(t *testing.T) {
	r := redistest.Start(t)
	p, addr := startProxy(t, "--master", r.Addr, "--drain-timeout", "60s")
	c, blocked := connect(t, addr), connect(t, addr)
	c.want("OK", "SET", "k", "v")
	blocked.Send("BLPOP", "list", "0")
	blocked.flush()
	for _, answers := range []int{0, 1, 2} { // it ends before it serves, after that, and with clients that it has not confirmed
		ours, next, err := unixmsg.PairOfConns()
		if err != nil {
			t.Fatal(err)
		}
		failed := make(chan error, 1)
		go func() { failed <- p.HandOver(ours) }()
		files, err := next.Receive(new(reload.Welcome))
		if err != nil {
			t.Fatal(err)
		}
		unixmsg.CloseAll(files)
		if answers > 0 {
			if err := next.Send(reload.Ready{Version: reload.Version}); err != nil {
				t.Fatal(err)
			}
		}
		for range answers - 1 {
			files, err := next.Receive(new(reload.Client))
			if err != nil {
				t.Fatal(err)
			}
			unixmsg.CloseAll(files)
		}
		next.Close()
		if err := <-failed; err == nil {
			t.Error("a process that has failed is said to have taken over")
		}
		c.want("v", "GET", "k")
		connect(t, addr).want("v", "GET", "k")
	}
	c.want("1", "RPUSH", "list", "x")
	if got := blocked.receive(); got != "[list x]" {
		t.Errorf("the blocked client got %q", got)
	}
}

// Clients that work all the time see neither an error nor a pause worth mentioning, and what they did
// took effect once.
func TestReplacedUnderLoad(t *testing.T) {
	r := redistest.Start(t)
	flags := []string{"--master", r.Addr, "--drain-timeout", "60s"}
	p, addr := startProxy(t, flags...)
	const workers, perTurn = 24, 3
	var working sync.WaitGroup
	var turns atomic.Int64
	stop := make(chan struct{})
	for w := range workers {
		working.Go(func() {
			a, b := connect(t, addr), connect(t, addr)
			own := fmt.Sprint("own:", w)
			for n := 1; ; n++ {
				select {
				case <-stop:
					return
				default:
				}
				a.want(fmt.Sprint(n), "INCR", own)
				b.want(fmt.Sprint(n), "GET", own) // on another connection, which may have moved already
				a.want("OK", "MULTI")
				a.want("QUEUED", "INCR", "all")
				a.want("QUEUED", "RPUSH", "queue:"+own, fmt.Sprint(n))
				a.do("EXEC")
				b.want(fmt.Sprintf("[queue:%s %d]", own, n), "BLPOP", "queue:"+own, "0")
				b.Send("INCR", "all")
				b.Send("INCR", "all")
				b.receive()
				b.receive()
				turns.Add(1)
			}
		})
	}
	for range 5 {
		before := turns.Load()
		testkit.Eventually(t, "at work", func() bool { return turns.Load() > before+workers })
		p = replace(t, p, addr, flags...)
	}
	close(stop)
	working.Wait()
	connect(t, addr).want(fmt.Sprint(perTurn*turns.Load()), "GET", "all")
}

// Writes that the new process's master has acknowledged stay visible when the reload fails afterwards.
func TestFailedReloadStaysWithTheMasterThatTookOver(t *testing.T) {
	t.Parallel()
	next := redistest.Start(t)
	p, addr := startProxy(t, "--master", freeport.Addr(t), "--hold-timeout", "1m")
	c := connect(t, addr)
	c.post("INCR n")
	testkit.Eventually(t, "the write is held", p.HoldsRequests)
	ours, theirs, err := unixmsg.PairOfConns()
	if err != nil {
		t.Fatal(err)
	}
	failed := make(chan error, 1)
	go func() { failed <- p.HandOver(ours) }()
	listeners, _ := theirs.Receive(new(reload.Welcome))
	unixmsg.CloseAll(listeners)
	theirs.Send(reload.Ready{Version: reload.Version, Master: next.Addr})
	offered, _ := theirs.Receive(new(reload.Client))
	unixmsg.CloseAll(offered)
	theirs.Close()
	if <-failed == nil {
		t.Fatal("the reload has succeeded")
	}
	c.expectPrefixes("1")
	c.want("2", "INCR", "n")
}
