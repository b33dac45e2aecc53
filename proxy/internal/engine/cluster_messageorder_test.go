package engine

import (
	"cmp"
	"strings"
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/testkit"
)

func TestClusterMessagesKeepTheirOrder(t *testing.T) {
	t.Parallel()
	nodes := clustertest.Start(t, 3, 0)
	r := newRouting(t, nodes)
	home := nodes.Owner(16383)
	c, sub := connect(t, r.addr), connect(t, r.addr)
	sub.want("[psubscribe * 1]", "PSUBSCRIBE", "*")

	const publish = "return redis.call('Publish', 'ch', ARGV[1])"
	known := c.do("SCRIPT", "LOAD", publish)
	nodes.Each("SCRIPT", "LOAD", publish+" ")
	unknown := home.Do("SCRIPT", "LOAD", publish+" ").Text
	c.want("f", "FUNCTION", "LOAD", library("f", "return 1"))
	marks := func() int { return r.proxy.sumLoops(func(l *loop) int { return len(l.cluster.order.paths) }) }

	t.Run("other scripts send no marks", func(t *testing.T) {
		c.want("1", "FCALL", "f", "0")
		testkit.Eventually(t, "the functions are listed", func() bool {
			return 1 == r.proxy.sumLoops(func(l *loop) int {
				if l.cluster.order.knowsFunctions() {
					return 1
				}
				return 0
			})
		})
		c.wantPipeline(r.tag(t, r.a), "FCALL F 1 # => 1", "EVAL "+incrScript+" 1 # => 1", "EVALSHA "+incrDigest+" 1 # => 2",
			"MULTI => OK", "SPUBLISH # x => QUEUED", "EXEC => [0]")
		if n := marks(); n != 0 {
			t.Errorf("marks are sent on %d paths", n)
		}
	})
	c.want("f", "FUNCTION", "LOAD", "REPLACE", library("f", publish))

	// In the requests, K stands for a key and M for the message.
	for name, requests := range map[string][][]string{
		"transaction":            {{"MULTI"}, {"INCR", "K"}, {"PUBLISH", "ch", "M"}, {"EXEC"}},
		"watched transaction":    {{"WATCH", "K"}, {"MULTI"}, {"PUBLISH", "ch", "M"}, {"CLIENT", "GETNAME"}, {"EXEC"}},
		"script in transaction":  {{"MULTI"}, {"EVALSHA", known, "1", "K", "M"}, {"EXEC"}},
		"PUBLISH during WATCH":   {{"WATCH", "K"}, {"PUBLISH", "ch", "M"}, {"UNWATCH"}},
		"script during WATCH":    {{"WATCH", "K"}, {"EVAL", publish, "0", "M"}, {"UNWATCH"}},
		"EVAL":                   {{"EVAL", publish, "1", "K", "M"}},
		"command as an argument": {{"EVAL", "return redis.call(ARGV[1], 'ch', ARGV[2])", "1", "K", "PUBLISH", "M"}},
		"EVALSHA":                {{"EVALSHA", known, "1", "K", "M"}},
		"unknown script":         {{"EVALSHA", unknown, "1", "K", "M"}},
		"replaced function":      {{"FCALL", "f", "1", "K", "M"}},
	} {
		t.Run(name, func(t *testing.T) {
			// A large message is slow on the bus, and the PUBLISH behind it does not need the bus.
			var want []string
			for i, n := range append(nodes.Masters(), nodes.Masters()...) {
				fill := map[string]string{"K": r.tag(t, n), "M": itoa(i) + strings.Repeat(" ", 200<<10)}
				for _, request := range requests {
					var args []string
					for _, arg := range request {
						args = append(args, cmp.Or(fill[arg], arg))
					}
					c.Send(args...)
				}
				c.Send("PUBLISH", "ch", "after")
				want = append(want, itoa(i), "after")
			}
			for c.Pending() > 0 {
				if reply := c.receive(); reply[0] == '-' {
					t.Fatal(reply)
				}
			}
			for _, message := range want {
				if got := strings.Fields(strings.TrimSuffix(sub.receive(), "]")); got[2] != "ch" || got[3] != message {
					t.Fatalf("got %v, want message %s", got, message)
				}
			}
		})
	}
	c.want("[]", "PUBSUB", "CHANNELS")

	t.Run("a silent home shard does not stop the others", func(t *testing.T) {
		tag := r.tag(t, r.a)
		home.Freeze()
		defer home.Thaw()
		for range 100 { // if each waited for its mark, the connection's deadline would pass
			c.want("0", "EVAL", "redis.call('publish', 'ch', 'x') return 0", "1", tag)
		}
	})
}
