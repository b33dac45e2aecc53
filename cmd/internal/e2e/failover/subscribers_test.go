package failover

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
)

var (
	subscriberRounds = flag.Int("subscribers.rounds", 0, "how often TestSubscribersMissNothing causes each event; 0: only the first and a reload")
	subscriberCrowd  = flag.Int("subscribers.crowd", 0, "idle subscribers in TestSubscribersMissNothing; 9,000 leave the master no room, so that the others share connections")
)

// publications lists the ways to publish. # stands for the payload.
var publications = [][][]string{
	{{"PUBLISH", "news", "#"}},
	{{"SPUBLISH", "news", "#"}},
	{{"MULTI"}, {"SET", "k", "#"}, {"PUBLISH", "news", "#"}, {"PUBLISH", "noise", "#"}, {"EXEC"}},
	{{"EVAL", "redis.call('publish', 'noise', 'x') return redis.call('publish', 'news', ARGV[1])", "0", "#"}},
}

const shardPublisher = 1 // index in publications

// broadcastScene has publishers that send rising numbers, and subscribers that check them.
type broadcastScene struct {
	t       *testing.T
	running sync.WaitGroup
	acked   [4]atomic.Int64 // by publisher, the last acknowledged number
	heard   []heardStream
}

// heardStream is what one subscription has received from one publisher.
type heardStream struct {
	publisher int
	last      *atomic.Int64
}

func (s *broadcastScene) publish(addr string, publisher int) {
	conn, ctx := dialMessageConn(s.t, addr), s.t.Context()
	s.running.Go(func() {
		for n := int64(1); ctx.Err() == nil; n++ {
			payload := fmt.Sprint(publisher, " ", n)
			for _, request := range publications[publisher] {
				conn.Send(strings.Split(strings.ReplaceAll(strings.Join(request, "|"), "#", payload), "|")...)
			}
			for range publications[publisher] {
				v, err := conn.Receive(ctx)
				if err = cmp.Or(err, v.Err()); err != nil && ctx.Err() == nil {
					s.t.Errorf("the publisher of %q got %v", payload, err)
					return
				}
			}
			s.acked[publisher].Store(n)
			time.Sleep(time.Millisecond) // the pace of the load
		}
	})
}

// subscribe runs the requests, and checks the messages of each subscription, named by its type and topic.
func (s *broadcastScene) subscribe(addr, requests string, subscriptions ...string) {
	last := map[string]*[4]atomic.Int64{}
	for _, name := range subscriptions {
		last[name] = new([4]atomic.Int64)
		for publisher := range publications {
			if strings.HasPrefix(name, "smessage") == (publisher == shardPublisher) {
				s.heard = append(s.heard, heardStream{publisher, &last[name][publisher]})
			}
		}
	}
	check := func(v resp.Value) {
		if !strings.HasSuffix(v.Elems[0].Text, "message") {
			return
		}
		var publisher int
		var n int64
		_, _ = fmt.Sscan(v.Elems[len(v.Elems)-1].Text, &publisher, &n)
		previous := last[v.Elems[0].Text+" "+v.Elems[1].Text][publisher].Swap(n)
		if n != previous+1 {
			s.t.Errorf("%s: %s came after number %d", requests, harness.Flatten(v), previous)
		}
	}
	ctx := s.t.Context()
	conn, err := client.Dial(ctx, addr, client.Options{OnPush: check, Timeout: time.Hour})
	if err != nil {
		s.t.Fatal(err)
	}
	for request := range strings.SplitSeq(requests+"|PING ready", "|") {
		conn.Send(strings.Fields(request)...)
	}
	for !strings.Contains(harness.Flatten(messageConn{conn, s.t}.next()), "ready") {
		continue
	}
	s.running.Go(func() {
		defer conn.Close()
		v, err := conn.Receive(ctx)
		for ; err == nil; v, err = conn.Receive(ctx) {
			check(v)
		}
		if ctx.Err() == nil {
			s.t.Errorf("%s: %v", requests, err)
		}
	})
}

// awaitMessages waits until every subscription has received new messages of each of its publishers.
func (s *broadcastScene) awaitMessages(after string) {
	var want [4]int64
	for i := range want {
		want[i] = s.acked[i].Load() + 20
	}
	harness.Await(s.t, time.Minute, "messages arrive after "+after, func() error {
		for _, h := range s.heard {
			if n := h.last.Load(); n < want[h.publisher] && !s.t.Failed() {
				return fmt.Errorf("publisher %d is heard up to %d of %d", h.publisher, n, want[h.publisher])
			}
		}
		return nil
	})
	if s.t.Failed() {
		s.t.Fatal("after " + after)
	}
}

// awaitPublished waits for acknowledged messages, whether or not anybody receives them.
func (s *broadcastScene) awaitPublished() {
	want := s.acked[0].Load() + 20
	harness.Await(s.t, time.Minute, "messages are acknowledged", func() error {
		if n := s.acked[0].Load(); n < want {
			return fmt.Errorf("%d of %d", n, want)
		}
		return nil
	})
}

// Every publication succeeds, also one that is in flight at a crash, and every subscriber gets it once and in order.
func TestSubscribersMissNothing(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--proxies 2 --write-acks-policy strict --down-after-milliseconds 5000 --hold-timeout 60s")
	c.AwaitHealthy()
	from, to := c.State().Proxies[0], c.State().Proxies[1]
	for range *subscriberCrowd {
		dialMessageConn(t, to.Addr).run("SUBSCRIBE idle")
	}
	harness.MustDo(t, from.Addr, "ACL", "SETUSER", "reader", "on", ">p", "&news", "+subscribe", "+ping")
	s := &broadcastScene{t: t}
	t.Cleanup(s.running.Wait)
	s.subscribe(to.Addr, "SUBSCRIBE news|PSUBSCRIBE ne*|PSUBSCRIBE *s|SSUBSCRIBE news", "message news", "pmessage ne*", "pmessage *s", "smessage news")
	s.subscribe(to.Addr, "HELLO 3|MULTI|SUBSCRIBE news|EXEC", "message news")
	s.subscribe(to.Addr, "AUTH reader p|SUBSCRIBE news", "message news")
	s.subscribe(from.Addr, "HELLO 3|SSUBSCRIBE news", "smessage news")
	for publisher := range publications {
		s.publish(from.Addr, publisher)
	}
	kill := func() {
		old, epoch := c.Master(), c.Epoch()
		c.Kill(old)
		c.AwaitEpochPast(epoch)
		c.AwaitRestart(old)
	}
	reload := func() { harness.ReplaceProxy(t, to.PID, c.Opts.Dir+"/p2/log") }
	s.awaitMessages("the start")
	type event struct {
		name string
		run  func()
	}
	// This event comes first: after a reload, the process with the known PID serves no clients.
	events := []event{{"a switchover and a kill that a frozen proxy misses", func() {
		if err := harness.Signal(to.PID, syscall.SIGSTOP); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = harness.Signal(to.PID, syscall.SIGCONT) }()
		c.SwitchMaster()
		c.AwaitHolders(2)
		s.awaitPublished()
		kill()
		s.awaitPublished()
	}}, {"a reload", reload}}
	for range *subscriberRounds {
		events = append(events, event{"a switchover", c.SwitchMaster}, event{"a kill", kill}, event{"a reload", reload},
			event{"a reload during a failover", func() {
				old := c.Master()
				c.Kill(old)
				reload()
				c.AwaitRestart(old)
			}})
	}
	for _, e := range events {
		c.AwaitHealthy()
		e.run()
		s.awaitMessages(e.name)
	}
}

// wantClosed checks that a subscriber is disconnected without another message.
func (c messageConn) wantClosed(why string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), 30*time.Second)
	defer cancel()
	if v, err := c.Receive(ctx); err == nil || ctx.Err() != nil {
		c.t.Fatalf("%s: the subscriber got %s, %v", why, harness.Flatten(v), err)
	}
}

// Without acknowledgements, only a switchover proves that nothing is missing.
func TestSubscribersAreClosedOnlyWithoutProof(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--write-acks 0 --down-after-milliseconds 5000 --hold-timeout 60s")
	c.AwaitHealthy()
	writer, events, news := dialMessageConn(t, c.Proxy()), dialMessageConn(t, c.Proxy()), dialMessageConn(t, c.Proxy())
	writer.run("CONFIG SET notify-keyspace-events E$")
	events.run("SUBSCRIBE __keyevent@0__:set")
	news.run("SUBSCRIBE news")
	writer.run("SET before v")
	c.SwitchMaster()
	writer.run("SET after v|PUBLISH news after")
	if got := events.next().Elems[2].Text + " " + events.next().Elems[2].Text + " " + news.next().Elems[2].Text; got != "before after after" {
		t.Fatalf("around a switchover, the subscribers got %q", got)
	}
	harness.MustDo(t, c.Master().Addr, "CLIENT", "KILL", "TYPE", "pubsub")
	news.wantClosed("CLIENT KILL")

	news = dialMessageConn(t, c.Proxy())
	news.run("SUBSCRIBE news")
	c.AwaitHealthy()
	c.Kill(c.Master())
	news.wantClosed("a crash")
}
