package pubsub

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"holdfast/backend/protocol"
)

// follower is a subscriber that resumes. want has the frames that it would have received live.
type follower struct {
	subs      Subscriptions
	replay    *Replay
	got, want []byte
}

// Subscribers with any subscriptions and cursors replay side by side while messages arrive. Each gets what Hub.Publish
// would have sent it.
func TestReplaysEqualLiveDelivery(t *testing.T) {
	for seed := range uint64(25) {
		r, hub, l := rand.New(rand.NewPCG(seed, 0)), NewHub[*follower](), new(Log)
		l.Begin(at(0))
		longest, largeEvery := 1+r.IntN(6), 1+r.IntN(5000)
		name := func(parts ...string) string {
			s := []string{"", "", "", "__keyspace@0__:"}[r.IntN(4)]
			for range r.IntN(longest + 1) {
				s += parts[r.IntN(len(parts))]
			}
			return s
		}
		channel := func() string { return name("a", "b", "c", "*", "\xff") }
		publish := func(n int) {
			for range n {
				m := Message{At: at(l.appended), Shard: r.IntN(4) == 0, Channel: []byte(channel()), Payload: fmt.Append(nil, l.appended)}
				if r.IntN(largeEvery) == 0 && l.End() < LogSize/8 {
					m.Payload = append(m.Payload, make([]byte, r.IntN(2*chunkSize))...)
				}
				l.Append(m)
				hub.Publish(m.Channel, m.Shard, func(f *follower, k Kind, pattern string) {
					f.want = AppendMessage(f.want, 2, k, pattern, m.Channel, m.Payload)
				})
			}
		}
		var running []*follower
		for range 6 {
			f := new(follower)
			for k := range kinds {
				for range []int{0, 1, 3, 12}[r.IntN(4)] {
					if k == Patterns {
						hub.Subscribe(f, &f.subs, k, name("a", "b", "\xff", "*", "?", "[ab]", "[^a]", `\*`, `\a`, "["))
					} else {
						hub.Subscribe(f, &f.subs, k, channel())
					}
				}
			}
			f.replay, _ = l.Replay(protocol.Cursor{Position: at(l.appended), Log: l.ID() * r.Uint64N(2), Index: l.End()})
			running = append(running, f)
			publish(r.IntN([]int{40, 3000}[r.IntN(2)]))
		}
		for len(running) > 0 {
			i := r.IntN(len(running))
			f := running[i]
			out, done, err := f.replay.Step(f.got, 2, &f.subs)
			if f.got = out; done {
				if err != nil || !bytes.Equal(f.got, f.want) {
					t.Fatalf("seed %d: %d bytes instead of %d for %v: %v", seed, len(f.got), len(f.want), f.subs.names, err)
				}
				running = append(running[:i], running[i+1:]...)
			}
			publish(r.IntN(2) * r.IntN(2*fewMessages))
		}
	}
}

// subscriptionsOf subscribes to each format, with the subscriber's number in place of %d.
func subscriptionsOf(subscriber int, k Kind, formats ...string) *Subscriptions {
	hub, s := NewHub[int](), new(Subscriptions)
	for _, format := range formats {
		hub.Subscribe(0, s, k, numbered(format, subscriber))
	}
	return s
}

func numbered(format string, n int) string {
	if !strings.Contains(format, "%") {
		return format
	}
	return fmt.Sprintf(format, n)
}

func many(n int, format string) (names []string) {
	for i := range n {
		names = append(names, numbered(format, i))
	}
	return names
}

// Many subscribers have each missed one message among many. Together they make a few passes over the log, not one each.
func TestReplaysShareTheirWork(t *testing.T) {
	const subscribers, messages = 100, 20_000
	for name, c := range map[string]struct {
		kind          Kind
		subscriptions []string
		wanted, other string // channels
		otherIsShard  bool
		payload       int
		passes        int
	}{
		"channels":                  {Channels, []string{"all", "user:%d"}, "all", "other", false, 1, 2},
		"distinct channels":         {Channels, []string{"all", "user:%d"}, "all", "other:%d", false, 1, 2},
		"many channels":             {Channels, many(2000, "user:%d"), "user:1", "other", false, 1, 2},
		"larger messages":           {Channels, []string{"all"}, "all", "other:%d", false, 700, 4},
		"shard channels":            {Shards, []string{"all"}, "all", "all", false, 1, 2},
		"own patterns":              {Patterns, []string{"all", "user:%d:*"}, "all", "user:x%d:", false, 1, 2},
		"own suffixes":              {Patterns, []string{"all", "*:%d"}, "all", "other", false, 1, 2},
		"many patterns":             {Patterns, many(50, "room:%d:*"), "room:1:", "room:x%d", false, 1, 5},
		"shared suffixes":           {Patterns, []string{"*:alerts", "user:%d:*"}, "a:alerts", "other:%d", false, 1, 3},
		"patterns and shard":        {Patterns, []string{"*"}, "all", "other:%d", true, 1, 2},
		"events of a key":           {Channels, []string{"__keyspace@0__:k"}, "__keyspace@0__:k", "__keyspace@0__:k%d", false, 1, 2},
		"events of a key in any db": {Patterns, []string{"__keyspace@*__:k"}, "__keyspace@0__:k", "__keyspace@0__:k%d", false, 1, 3},
	} {
		var l Log
		l.Begin(at(0))
		for i := range messages {
			if i == messages*3/4 {
				l.Append(Message{At: at(i), Shard: c.kind == Shards, Channel: []byte(c.wanted), Payload: []byte("wanted")})
			}
			l.Append(Message{At: at(i), Shard: c.otherIsShard, Channel: []byte(numbered(c.other, i)), Payload: make([]byte, c.payload)})
		}
		for _, chunk := range l.chunks {
			if chunk.directory != nil {
				t.Fatalf("%s: a directory without a replay", name)
			}
		}
		work := 0
		for i := range subscribers {
			r, err := l.Replay(protocol.Cursor{Position: at(i * 37)})
			s, out := subscriptionsOf(i, c.kind, c.subscriptions...), []byte(nil)
			for done := err != nil; !done; {
				out, done, err = r.Step(out, 2, s)
			}
			if err != nil || bytes.Count(out, []byte("wanted")) != 1 {
				t.Fatalf("%s: subscriber %d got %q, %v", name, i, out, err)
			}
			work += r.work
		}
		if work > c.passes*messages {
			t.Errorf("%s: %d comparisons for %d messages", name, work, messages)
		}
	}
}

// A step is short however many patterns there are, and what they leave in the cache is bounded.
func TestStepsAndCacheAreBounded(t *testing.T) {
	var l Log
	l.Begin(at(0))
	for i := range 3 * chunkMessages {
		l.Append(Message{Channel: fmt.Append(nil, i%50)})
	}
	s := subscriptionsOf(0, Patterns, append(many(400, "?x%010000d"), "*")...)
	r, _ := l.Replay(protocol.Cursor{Log: l.ID()})
	for done := false; !done; {
		before, out, cached := r.work, []byte(nil), 0
		out, done, _ = r.Step(nil, 2, s)
		for key := range l.matches.sets {
			cached += len(key.pattern)
		}
		if r.work-before > stepWork+2*chunkMessages || len(out) > stepBytes+100 || cached > matchCacheSize {
			t.Fatalf("a step made %d comparisons and %d bytes, and left %d bytes in the cache", r.work-before, len(out), cached)
		}
	}
}

// A replay reaches the end of the log although more is published between two steps than an ordinary step reads.
func TestReplayOvertakesPublishers(t *testing.T) {
	for name, s := range map[string]*Subscriptions{
		"output":      subscriptionsOf(0, Patterns, "*", "n*"),
		"comparisons": subscriptionsOf(0, Patterns, many(30, "*:x%d")...),
	} {
		var l Log
		l.Begin(at(0))
		publish := func(n int) {
			for range n {
				l.Append(Message{Channel: fmt.Append(nil, "news:", l.appended)})
			}
		}
		publish(10_000)
		r, err := l.Replay(protocol.Cursor{Log: l.ID()})
		if err != nil {
			t.Fatal(err)
		}
		for steps, done := 0, false; !done; steps++ {
			if _, done, err = r.Step(nil, 2, s); err != nil || steps > 50 {
				t.Fatalf("%s: %d bytes are left after %d steps: %v", name, l.End()-r.index, steps, err)
			}
			publish(2000)
		}
	}
}

// The room behind a large message may hold more small ones than a directory can number.
func TestSmallMessagesBehindALargeOne(t *testing.T) {
	var l Log
	l.Begin(at(0))
	l.Append(Message{Channel: []byte("large"), Payload: make([]byte, 4<<20)})
	for range 3 * chunkMessages {
		l.Append(Message{Channel: []byte("c")})
	}
	got, err := replayAll(&l, protocol.Cursor{Log: l.ID()}, subscriptionsOf(0, Channels, "c"))
	if want := bytes.Repeat(AppendMessage(nil, 2, Channels, "", []byte("c"), nil), 3*chunkMessages); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%d bytes instead of %d: %v", len(got), len(want), err)
	}
}
