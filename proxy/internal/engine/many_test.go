package engine

import (
	"bufio"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

// connectMany has so many clients make a request.
func connectMany(t *testing.T, addr string, n int, request string) []*raw {
	t.Helper()
	all := make([]*raw, n)
	for i := range all {
		c, err := net.DialTimeout("tcp", addr, patience)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		_ = c.SetDeadline(time.Now().Add(2 * patience))
		all[i] = &raw{c, t, bufio.NewReaderSize(c, 64)}
		all[i].send(request)
	}
	return all
}

// As many clients may block as may connect.
func TestThousandsOfBlockedClients(t *testing.T) {
	testkit.Long(t)
	const n = 1500
	r := redistest.Start(t)
	_, addr := startProxy(t, "--master", r.Addr)
	workers := connectMany(t, addr, n, "BLPOP jobs 0")
	direct := connect(t, r.Addr)
	testkit.Eventually(t, "all wait", func() bool {
		return strings.Contains(direct.do("INFO", "clients"), "blocked_clients:"+strconv.Itoa(n)+"\r")
	})
	for i := range n {
		direct.do("RPUSH", "jobs", strconv.Itoa(i))
	}
	for i, w := range workers {
		w.expectPrefix("*2")
		w.expectPrefix("$4")
		w.expectPrefix("jobs")
		w.expectPrefix("$")
		if _, err := w.r.ReadString('\n'); err != nil {
			t.Fatalf("worker %d: %v", i, err)
		}
	}
}

func TestDedicatedMax(t *testing.T) {
	r := redistest.Start(t)
	_, addr := startProxy(t, "--master", r.Addr, "--dedicated-max", "2", "--event-loops", "1")
	connectMany(t, addr, 2, "BLPOP jobs 0")
	direct := connect(t, r.Addr)
	testkit.Eventually(t, "two wait", func() bool { return strings.Contains(direct.do("INFO", "clients"), "blocked_clients:2\r") })
	connect(t, addr).want("-ERR too many dedicated connections: see dedicated-max", "BLPOP", "jobs", "0")
}

// When the master has no room, subscribers share a connection. None of them notices.
func TestMoreSubscribersThanMaxClients(t *testing.T) {
	t.Parallel()
	const n, maxClients = 300, 200
	r := redistest.Start(t, "--maxclients", itoa(maxClients))
	p, addr := startProxy(t, "--master", r.Addr, "--event-loops", "1")
	subscribers := connectMany(t, addr, n, "SUBSCRIBE news")
	for _, s := range subscribers {
		s.expect("*3|$9|subscribe|$4|news|:1|")
	}
	if links := p.Counts().Links; links > maxClients*3/4 {
		t.Errorf("%d connections to the master", links)
	}
	publisher := connect(t, addr)
	hear := func(text string) {
		t.Helper()
		publisher.do("PUBLISH", "news", text)
		for _, s := range subscribers {
			s.expect("*3|$7|message|$4|news|$" + strconv.Itoa(len(text)) + "|" + text + "|")
		}
	}
	hear("one")

	s := subscribers[n-1]
	s.send("PSUBSCRIBE", "n*", "news")
	s.expect("*3|$10|psubscribe|$2|n*|:2|*3|$10|psubscribe|$4|news|:3|")
	s.send("PUNSUBSCRIBE", "news")
	s.expect("*3|$12|punsubscribe|$4|news|:2|")
	s.send("PING")
	s.expect("*2|$4|pong|$0||")
	s.send("GET", "k")
	s.expectPrefix("-ERR Can't execute 'get': only (P|S)SUBSCRIBE")
	s.send("UNSUBSCRIBE")
	s.expect("*3|$11|unsubscribe|$4|news|:1|")
	publisher.do("PUBLISH", "news", "two")
	s.expect("*4|$8|pmessage|$2|n*|$4|news|$3|two|")
	s.send("PUNSUBSCRIBE")
	s.expect("*3|$12|punsubscribe|$2|n*|:0|")
	s.send("GET", "k")
	s.expect("$-1|")
	subscribers = subscribers[:n-1]
	for _, s := range subscribers {
		s.expect("*3|$7|message|$4|news|$3|two|")
	}

	three := rawConnect(t, addr)
	three.send("HELLO", "3")
	three.skipReply()
	three.send("SUBSCRIBE", "news", "other")
	three.expect(">3|$9|subscribe|$4|news|:1|>3|$9|subscribe|$5|other|:2|")
	three.send("SET", "k", "v")
	three.expect("+OK|")
	publisher.do("PUBLISH", "other", "x")
	three.expect(">3|$7|message|$5|other|$1|x|")
	three.Close()
	direct := connect(t, r.Addr)
	testkit.Eventually(t, "the channel without clients is left", func() bool { return direct.do("PUBSUB", "NUMSUB", "other") == "[other 0]" })

	direct.do("CLIENT", "KILL", "TYPE", "pubsub")
	for i, s := range subscribers {
		if _, err := s.r.ReadByte(); err != io.EOF {
			t.Fatalf("subscriber %d after its connection to the master was killed: %v", i, err)
		}
	}
}

// CLIENT REPLY OFF leaves out replies. What SUBSCRIBE answers is a message.
func TestSubscriptionIsConfirmedWithRepliesOff(t *testing.T) {
	r := redistest.Start(t)
	_, addr := startProxy(t, "--master", r.Addr)
	c := rawConnect(t, addr)
	c.send("HELLO", "3")
	c.skipReply()
	c.send("CLIENT", "REPLY", "OFF")
	c.send("SUBSCRIBE", "news")
	c.expect(">3|$9|subscribe|$4|news|:1|")
	c.send("SET", "k", "v")
	c.send("UNSUBSCRIBE", "news")
	c.expect(">3|$11|unsubscribe|$4|news|:0|")
}
