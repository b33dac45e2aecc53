package engine

import (
	"cmp"
	"path/filepath"
	"strings"
	"testing"

	"holdfast/backend/command"
	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/proxy/internal/cluster"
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
			return r.proxy.sumLoops(func(l *loop) int {
				if l.cluster.order.publishers.knowsFunctions(l.cluster) {
					return 1
				}
				return 0
			}) == 1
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

// countsAsPublishing reports whether the proxy would keep the order of a request's messages.
func (r *routing) countsAsPublishing(request ...string) bool {
	args := argumentsOf(resp.AppendCommand(nil, request...))
	return 0 < r.proxy.sumLoops(func(l *loop) int {
		if l.cluster.order.publishers.include(l.cluster, command.Find(args), args) {
			return 1
		}
		return 0
	})
}

func TestUnknownCodeWaitsOnlyWhileThereAreSubscribers(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	nodes := clustertest.Start(t, 2, 0)
	home := nodes.Owner(16383)
	connect(t, home.Addr).do("SUBSCRIBE", cluster.MarkPrefix+"of another proxy")
	for _, subscribe := range []string{"SUBSCRIBE", "PSUBSCRIBE"} {
		for _, where := range []string{"this proxy", "elsewhere"} {
			t.Run(subscribe+" "+where, func(t *testing.T) {
				r := newRouting(t, nodes)
				await := func(want bool) {
					t.Helper()
					testkit.Eventually(t, "the proxy knows of the subscribers", func() bool {
						return r.countsAsPublishing("EVALSHA", incrDigest, "1", "k") == want && r.countsAsPublishing("FCALL", "unknown", "0") == want
					})
				}
				await(false)
				if !r.countsAsPublishing("EVAL", "redis.call('publish', 'ch', 'x')", "1", "k") {
					t.Error("a known publisher does not count")
				}
				sub := connect(t, map[string]string{"this proxy": r.addr, "elsewhere": home.Addr}[where])
				sub.do(subscribe, "ch")
				if where == "this proxy" && !r.countsAsPublishing("EVALSHA", incrDigest, "1", "k") {
					t.Error("the proxy overlooks its own subscriber")
				}
				await(true)
				sub.do(strings.Replace(subscribe, "SUB", "UNSUB", 1))
				if where == "this proxy" {
					await(false)
				}
			})
		}
	}
}

func TestNewerServersShowUnknownScripts(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, program := range redistest.Newer(t) {
		t.Run(filepath.Base(program), func(t *testing.T) {
			r := newRouting(t, clustertest.StartProgram(t, program, 2, 0))
			connect(t, r.addr).do("SUBSCRIBE", "ch")
			tag, shows := r.tag(t, r.a), !r.a.Do("COMMAND", "INFO", "script|show").Elems[0].Null
			quiet, loud := r.a.Do("SCRIPT", "LOAD", "return 1").Text, r.a.Do("SCRIPT", "LOAD", "redis.call('publish', 'ch', 'x')").Text
			r.countsAsPublishing("EVALSHA", loud, "1", tag)
			testkit.Eventually(t, "the proxy knows what the server can show", func() bool { return r.countsAsPublishing("EVALSHA", quiet, "1", tag) != shows })
			if !r.countsAsPublishing("EVALSHA", loud, "1", tag) {
				t.Error("a script that publishes does not count")
			}
		})
	}
}

// The proxy's queries share a connection with the clients of its user.
func TestRefusedCountOfSubscribersShiftsNoReply(t *testing.T) {
	t.Parallel()
	nodes := clustertest.Start(t, 1, 0)
	_, addr := startProxy(t, "--cluster", nodes.Seeds(), "--event-loops", "1")
	c := connect(t, addr)
	c.want("OK", "SET", "k", "v")
	nodes.Each("ACL", "SETUSER", "default", "-info")
	digest := nodes.Nodes[0].Do("SCRIPT", "LOAD", "return 7").Text
	c.wantPipeline("", "EVALSHA "+digest+" 1 k => 7", "GET k => v")
}
