package engine

import (
	"errors"
	"io"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
	"holdfast/election/topology"
)

func TestSubscriberThatCannotResumeIsClosed(t *testing.T) {
	for name, change := range map[string]func(old, next *fakeNode){
		"old master of an earlier release": func(old, _ *fakeNode) { old.set(func() { old.noCursors = true }) },
		"new master of an earlier release": func(_, next *fakeNode) { next.set(func() { next.noCursors = true }) },
		"new master refuses":               func(_, next *fakeNode) { next.set(func() { next.resume = "-GAP too late" }) },
	} {
		t.Run(name, func(t *testing.T) {
			eachSubscriberConnection(t, func(t *testing.T, prepare func(*Proxy)) {
				g := startGroup(t, "--event-loops", "1")
				change(g.a, g.b)
				subscriber := connect(t, g.addr)
				subscriber.want("OK", "SET", "k", "v")
				prepare(g.p)
				subscriber.want("[subscribe c 1]", "SUBSCRIBE", "c")
				g.a.kill()
				g.promote()
				if v, err := subscriber.Receive(subscriber.ctx); !errors.Is(err, io.EOF) {
					t.Errorf("the subscriber got %s, %v", text(v), err)
				}
			})
		})
	}
}

func TestMissingEventsCloseOnlyTheirSubscribers(t *testing.T) {
	eachSubscriberConnection(t, func(t *testing.T, prepare func(*Proxy)) {
		g := startGroup(t, "--event-loops", "1")
		g.b.set(func() { g.b.resume = "+" + protocol.EventsMissing })
		events, news := connect(t, g.addr), connect(t, g.addr)
		news.want("OK", "SET", "k", "v")
		prepare(g.p)
		events.want("[subscribe __keyevent@0__:del 1]", "SUBSCRIBE", "__keyevent@0__:del")
		news.want("[subscribe news 1]", "SUBSCRIBE", "news")
		g.a.kill()
		g.promote()
		if v, err := events.Receive(events.ctx); !errors.Is(err, io.EOF) {
			t.Errorf("the subscriber of events got %s, %v", text(v), err)
		}
		news.want("[pong ]", "PING")
	})
}

// The reply of a lost transaction is recovered, but not the place in the messages at which it has subscribed.
func TestSubscriberOfALostTransactionIsClosedAfterItsReply(t *testing.T) {
	t.Parallel()
	g := startGroup(t)
	c := connect(t, g.addr)
	c.pipeline("HELLO 3|MULTI|SUBSCRIBE news|INCR n")
	g.a.set(func() { g.a.swallow = true })
	c.Send("EXEC")
	c.flush()
	testkit.Eventually(t, "executed", func() bool { return len(g.a.lines("INCR")) == 1 })
	g.b.takesOver(g.a)
	g.s.say(1, topology.Failover, g.a, g.b)
	g.a.kill()
	g.promote()
	c.hears("[[subscribe news 1] 1]")
	if v, err := c.Receive(c.ctx); !errors.Is(err, io.EOF) {
		t.Errorf("the subscriber got %s, %v", text(v), err)
	}
}
