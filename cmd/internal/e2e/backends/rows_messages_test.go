package backends

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"holdfast/cmd/internal/testonly/sessions"
)

// subscription is a way to subscribe, and to cause messages for the subscriber.
type subscription struct {
	subscribe []string
	cause     string   // %s is the message's name
	messages  []string // what each cause sends, in order
}

var subscriptions = []subscription{
	{[]string{"SUBSCRIBE #channel", "PSUBSCRIBE #chan*"}, "PUBLISH #channel %s",
		[]string{"*[$message $#channel $%s]", "*[$pmessage $#chan* $#channel $%s]"}},
	{[]string{"SSUBSCRIBE #shard"}, "SPUBLISH #shard %s", []string{"*[$smessage $#shard $%s]"}},
	{[]string{"PSUBSCRIBE __keyspace@0__:#*"}, "SET #%s v", []string{"*[$pmessage $__keyspace@0__:#* $__keyspace@0__:#%s $set]"}},
}

// subscribers checks that every kind of subscription continues, and delivers each message once and in order.
func subscribers(c *cell, p *proxy) {
	publisher := c.dial(p.addr)
	var clients []*caller
	deliver := func(i int, names ...string) {
		s := subscriptions[i]
		for _, name := range names {
			publisher.do(fmt.Sprintf(s.cause, name))
		}
		for _, name := range names {
			for _, message := range s.messages {
				got := clients[i].next()
				for strings.Contains(got, "probe") {
					got = clients[i].next()
				}
				if want := c.expand(fmt.Sprintf(message, name)); got != want {
					c.Fatalf("got %q, want %q", got, want)
				}
			}
		}
	}
	for i, s := range subscriptions {
		clients = append(clients, c.dial(p.addr))
		for _, request := range s.subscribe {
			clients[i].call("*[$"+strings.ToLower(strings.Fields(request)[0])+" ", request)
		}
		deliver(i, "before")
	}
	c.awaitEvent()
	for i, s := range subscriptions {
		switch {
		case c.event.is(steady):
		case c.servers != sessions.Group:
			s.awaitMove(publisher, clients[i])
		case strings.Contains(s.subscribe[0], "__key") && !c.event.is(planned):
			continue // it is closed if another cell has written just before the crash
		}
		deliver(i, "first", "second")
	}
}

// subscriberAtGap checks whether a subscriber outlasts its master at a proxy with default settings.
func subscriberAtGap(c *cell) {
	subscriber := c.dial(c.own.addr).call("*[$ssubscribe ", "SSUBSCRIBE #shard")
	c.awaitEvent()
	if c.documented != "are closed" { // otherwise the message could precede the end of the connection
		c.dial(c.own.addr).do("SPUBLISH #shard after")
	}
	switch v, err := subscriber.conn.ReadFrame(*patience); {
	case err == nil:
		c.classify(sessions.Format(v), "*[$smessage $#shard $after]", "continue")
	case !errors.Is(err, os.ErrDeadlineExceeded):
		c.outcome = "are closed"
	}
}

// awaitMove sends probes until the subscriber receives them again. Outside a group, it may miss
// messages until it has moved.
func (s subscription) awaitMove(publisher, subscriber *caller) {
	c, seen := subscriber.cell, map[string]bool{}
	c.eventually(s.subscribe[0]+" receives messages again", func() bool {
		publisher.do(fmt.Sprintf(s.cause, "probe"))
		for len(seen) < len(s.messages) {
			v, ok := subscriber.poll(50 * time.Millisecond)
			if !ok {
				return false
			}
			if got := sessions.Format(v); !strings.Contains(got, "probe") {
				c.Fatalf("got %q, want a probe", got)
			}
			seen[v.Elems[0].Text] = true
		}
		return true
	})
}

// trackedKey checks that a key which was read before the event is invalidated, and that tracking continues.
func trackedKey(c *cell) {
	writer := c.connect().call(":1", "INCR #n")
	client := c.connect().call("%[$server ", "HELLO 3").call("+OK", "CLIENT TRACKING ON")
	read := func(want string) {
		got := client.do("GET #n")
		for strings.HasPrefix(got, ">[$invalidate ") {
			got = client.next()
		}
		if got != want {
			c.Fatalf("GET got %q, want %q", got, want)
		}
	}
	change := func() {
		writer.do("INCR #n")
		if got := client.next(); got != c.expand(">[$invalidate *[$#n]]") && got != ">[$invalidate _nil]" {
			c.Fatalf("got %q, want an invalidation", got)
		}
	}
	read("$1")
	c.awaitEvent()
	change()
	read("$2")
	change()
	read("$3")
}

func redirectedTracking(c *cell) {
	listener, client := c.connect(), c.connect()
	id := strings.TrimPrefix(listener.do("CLIENT ID"), ":")
	listener.call("*[$subscribe ", "SUBSCRIBE __redis__:invalidate")
	c.classify(client.do("CLIENT TRACKING ON REDIRECT", id), "+OK", "works", "-ERR CLIENT TRACKING with REDIRECT needs RESP3", "refused")
	if c.outcome == "works" {
		client.call("$nil", "GET #k")
		c.connect().call("+OK", "SET #k v")
		listener.expect("*[$message $__redis__:invalidate ")
	}
}
