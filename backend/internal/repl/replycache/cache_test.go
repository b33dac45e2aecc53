package replycache

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/protocol"
)

func at(offset uint64) protocol.Position { return protocol.Position{Epoch: 1, Offset: offset} }

func keep(c *Cache, link string, seq, end uint64, reply string) {
	c.put(&Request{Link: link, Seq: seq, Reply: []byte(reply)}, at(end))
}

type outcome int

const (
	notExecuted outcome = iota // or changed nothing
	executed
	notKnown
)

// outcome returns the conclusion that a proxy draws from the answer about a link.
func (c *Cache) outcome(link string, seq uint64, since protocol.Position) (string, outcome) {
	replies, missing, known := c.After(link, 0, since)
	if !known || seq <= missing {
		return "", notKnown
	}
	for _, r := range replies {
		if r.Seq == seq {
			return string(r.Text), executed
		}
	}
	return "", notExecuted
}

func (c *Cache) is(t *testing.T, link string, seq, since uint64, wantReply string, want outcome) {
	t.Helper()
	if reply, got := c.outcome(link, seq, at(since)); got != want || reply != wantReply {
		t.Errorf("%s %d at %d: %d %q, want %d %q", link, seq, since, got, reply, want, wantReply)
	}
}

func TestOutcomesOfRequests(t *testing.T) {
	var c Cache
	c.is(t, "a", 1, 0, "", notExecuted)
	keep(&c, "a", 2, 10, "two")
	c.is(t, "a", 1, 0, "", notExecuted)
	c.is(t, "a", 2, 0, "two", executed)
	c.is(t, "a", 3, 0, "", notExecuted)
	keep(&c, "a", 3, 20, "three")
	c.is(t, "a", 2, 0, "two", executed)
	c.is(t, "a", 3, 0, "three", executed)
	keep(&c, "b", 1, 30, "")
	c.is(t, "b", 1, 0, "", executed)

	// Many other links push them out. Of older requests nothing is known then.
	for i := range maxLinks - 2 {
		keep(&c, fmt.Sprint("x", i), 1, 40, "x")
	}
	c.is(t, "c", 1, 0, "", notExecuted)
	keep(&c, "y", 1, 50, "y")
	c.is(t, "a", 3, 5, "", notKnown)
	c.is(t, "c", 1, 20, "", notKnown)
	c.is(t, "c", 1, 21, "", notExecuted)
	c.is(t, "b", 1, 0, "", executed)
	c.is(t, "b", 2, 0, "", notExecuted)

	var same, blind Cache
	same.restore(c.String())
	if same.String() != c.String() || same.bytes != c.bytes {
		t.Error("a restored cache differs")
	}
	same.is(t, "b", 1, 0, "", executed)
	same.is(t, "c", 1, 20, "", notKnown)
	for i := range 1000 { // both continue alike
		for _, both := range []*Cache{&c, &same} {
			keep(both, fmt.Sprint("x", i), 2, 60, "again")
			keep(both, fmt.Sprint("new", i%7), uint64(i), 60, "new")
		}
	}
	if same.String() != c.String() || same.bytes != c.bytes || same.order.Len() != len(same.links) || c.order.Len() != len(c.links) {
		t.Error("a restored cache continues otherwise")
	}
	for _, text := range []string{"", "nonsense", c.String()[:100]} {
		blind.restore(text)
		blind.is(t, "c", 1, 1000, "", notKnown)
	}
	keep(&blind, "z", 1, 60, "z")
	blind.is(t, "c", 1, 60, "", notKnown)
	blind.is(t, "c", 1, 61, "", notExecuted)
}

func TestCacheIsBounded(t *testing.T) {
	var c Cache
	large := strings.Repeat("x", maxReply)
	for i := range 3 * maxBytes / maxReply {
		keep(&c, fmt.Sprint(i), 1, uint64(i), large)
	}
	var one replyLog
	one.add(1, []byte(large))
	each := one.size()
	if c.bytes > maxBytes || c.bytes < maxBytes/4*3-each || c.bytes%each != 0 {
		t.Errorf("%d bytes of %d links", c.bytes, len(c.links))
	}
	keep(&c, "a", 1, 1, strings.Repeat("x", maxReply+1))
	c.is(t, "a", 1, 0, "", executed)
	for seq := uint64(2); seq < 100; seq++ {
		keep(&c, "a", seq, 1, large)
	}
	if n := c.links["a"].Value.(*link).replies.size(); n > maxLinkBytes || n < maxLinkBytes-each {
		t.Errorf("%d bytes of one link", n)
	}
}

// The room grows with the links, so that each keeps its share, but not without end.
func TestCrowdIsBounded(t *testing.T) {
	var c Cache
	const served = maxRooms * linksPerRoom
	job := strings.Repeat("x", linkShare-10)
	for i := range uint64(3 * served) {
		if i == served {
			c.is(t, "0", 1, 0, job, executed)
		}
		if keep(&c, fmt.Sprint(i), 1, i+1, job); c.bytes > maxRooms*maxBytes {
			t.Fatalf("%d bytes of %d links", c.bytes, len(c.links))
		}
	}
	c.is(t, "0", 1, 0, "", notKnown)
}

// The cache has the newest replies of a link, and knows which ones it lacks.
func TestNewestRepliesOfALink(t *testing.T) {
	var c Cache
	keep(&c, "a", 2, 10, "two")
	keep(&c, "a", 5, 20, "")
	c.is(t, "a", 1, 0, "", notExecuted)
	c.is(t, "a", 2, 0, "two", executed)
	c.is(t, "a", 4, 0, "", notExecuted)
	c.is(t, "a", 5, 0, "", executed)
	c.is(t, "a", 6, 0, "", notExecuted)
	for seq := uint64(6); seq < 6+MaxReplies; seq++ {
		keep(&c, "a", seq, 30, fmt.Sprint(seq))
	}
	c.is(t, "a", 5, 0, "", notKnown)
	c.is(t, "a", 6, 0, "6", executed)
	c.is(t, "a", 5+MaxReplies, 0, fmt.Sprint(5+MaxReplies), executed)
	c.is(t, "a", 6+MaxReplies, 0, "", notExecuted)
	if replies, _, _ := c.After("a", 4+MaxReplies, at(0)); len(replies) != 1 || replies[0].Seq != 5+MaxReplies {
		t.Errorf("after the last but one: %v", replies)
	}

	// A link that was evicted and comes back does not look like a new one.
	for i := range maxLinks {
		keep(&c, fmt.Sprint("x", i), 1, 40, "x")
	}
	c.is(t, "a", 9000, 30, "", notKnown)
	c.is(t, "a", 9000, 31, "", notExecuted)
	keep(&c, "a", 9000, 50, "back")
	c.is(t, "a", 8999, 31, "", notKnown)
	c.is(t, "a", 9000, 31, "back", executed)
	var same Cache
	same.restore(c.String())
	same.is(t, "a", 9000, 31, "back", executed)
	same.is(t, "a", 8999, 31, "", notKnown)
	if same.String() != c.String() || same.bytes != c.bytes {
		t.Error("a restored cache differs")
	}
}

// A node that reads the stream comes to the same cache, with marks or without.
func TestMarksAttributeUnits(t *testing.T) {
	var here, there Cache
	end := uint64(0)
	unit := func(link string, seq uint64, asReceived bool, reply, wantMark string) {
		t.Helper()
		end++
		r := Request{Link: link, Seq: seq, Reply: []byte(reply)}
		mark := slices.Clone(here.Mark(&r, asReceived))
		if string(mark) != wantMark {
			t.Errorf("%s %d is marked %q, want %q", link, seq, mark, wantMark)
		}
		here.Add(&r, at(end))
		there.Replay(mark, []byte(reply), at(end))
		if here.String() != there.String() {
			t.Errorf("%s %d: %q is %q there", link, seq, here.String(), there.String())
		}
		var loaded Cache
		loaded.restore(there.String())
		there = loaded
	}
	unit("", 0, true, "+OK\r\n", "")
	unit("a", 3, true, "+OK\r\n", "hf:mark:a:3")
	unit("a", 4, true, ":1\r\n", "")
	unit("a", 6, true, "$1\r\nx\r\n", "hf:mark:a:6")
	unit("a", 7, true, "$-1\r\n", "hf:mark:a:7:$-1\r\n")
	unit("a", 8, true, "_\r\n", "hf:mark:a:8:_\r\n")
	unit("a", 9, false, "+OK\r\n", "hf:mark:a:9:+OK\r\n")
	unit("b", 10, true, "+OK\r\n", "hf:mark:b:10")
	unit("b", 11, true, "+OK\r\n", "")
	unit("", 0, true, "+OK\r\n", "hf:mark:")
	unit("", 0, true, "+OK\r\n", "")
	unit("b", 12, true, "+OK\r\n", "hf:mark:b:12")

	// Released nodes read and write this text in snapshots: it must not change.
	const text = "*5\r\n$1\r\n0\r\n$1\r\n0\r\n$1\r\n0\r\n$1\r\nb\r\n$2\r\n12\r\n" +
		"*5\r\n$1\r\na\r\n$1\r\n1\r\n$1\r\n7\r\n$1\r\n0\r\n$41\r\n" +
		"\x03\x05+OK\r\n\x04\x04:1\r\n\x06\x07$1\r\nx\r\n\x07\x05$-1\r\n\x08\x03_\r\n\x09\x05+OK\r\n\r\n" +
		"*5\r\n$1\r\nb\r\n$1\r\n1\r\n$2\r\n12\r\n$1\r\n0\r\n$21\r\n" +
		"\x0a\x05+OK\r\n\x0b\x05+OK\r\n\x0c\x05+OK\r\n\r\n"
	if got := here.String(); got != text {
		t.Errorf("in a snapshot it is\n%q, want\n%q", got, text)
	}

	// A replica that got no cache attributes no unit before the first mark.
	var joined Cache
	joined.Forget()
	joined.ExpectMarks()
	joined.Replay(nil, []byte("+OK\r\n"), at(100))
	if len(joined.links) > 0 {
		t.Error("attributed a unit to a link that no mark has named")
	}
	if got := joined.Mark(&Request{}, true); string(got) != "hf:mark:" {
		t.Errorf("a master that cannot attribute the last unit marks its own %q", got)
	}
}
