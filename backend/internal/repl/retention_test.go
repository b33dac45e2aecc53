package repl

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/protocol"
)

func TestRetention(t *testing.T) {
	const step, here, unknown, resync = 1 << 20, -9, protocol.NeedUnknown, protocol.NeedResync
	for name, c := range map[string]struct {
		reports [][]int64 // the members' offsets, after each step of the stream
		from    uint64    // the backlog begins shortly before this position
	}{
		"all are up to date":                   {[][]int64{{here}, {here}, {here}}, 3 * step},
		"one has stopped":                      {[][]int64{{here, here}, {here, step}, {here, step}}, step},
		"a new leader has not heard it":        {[][]int64{{here}, {unknown}, {unknown}}, step},
		"it is back":                           {[][]int64{{here}, {unknown}, {here}}, 3 * step},
		"it was removed":                       {[][]int64{{here, here}, {here, step}, {here}}, 3 * step},
		"it came back empty":                   {[][]int64{{here}, {unknown}, {0}}, 3 * step},
		"it is in a full resync":               {[][]int64{{here}, {0}, {resync}, {resync}}, 2 * step},
		"it is beyond the bound":               {[][]int64{{here}, {step}, {step}, {step}, {step}}, 5 * step},
		"one is beyond it, and another not":    {[][]int64{{here}, {step}, {step, here}, {step, unknown}, {step, unknown}}, 3 * step},
		"it is ahead, as an old master may be": {[][]int64{{here}, {9 * step}}, 2 * step},
	} {
		b := NewBacklog(minChunk, 0)
		b.BoundRetention(3 * step)
		for _, offsets := range c.reports {
			b.Append(make([]byte, step))
			b.Publish()
			var needs []protocol.Need
			for i, offset := range offsets {
				if offset == here {
					offset = int64(b.End())
				}
				needs = append(needs, protocol.Need{Member: fmt.Sprint(i), Offset: offset})
			}
			b.Retain(needs)
		}
		if first, _ := b.Window(); first > c.from-minChunk || first < c.from-3*minChunk {
			t.Errorf("%s: the backlog begins at %d, want shortly before %d", name, first, c.from)
		}
		if b.BoundRetention(0); b.Memory() > 5*minChunk {
			t.Errorf("%s: %d bytes are left without retention", name, b.Memory())
		}
	}
}

func TestMemberMayLagUpToTheBound(t *testing.T) {
	b := NewBacklog(minChunk, 0)
	b.SetLimits(Limits{Hard: 2 * minChunk})
	b.BoundRetention(10 * minChunk)
	member, other := b.newReader(0, true, nil), b.Reader(0, nil)
	if b.Append(make([]byte, 8*minChunk)); member.Err() != nil || other.Err() == nil {
		t.Errorf("within the bound: the member has %v, another replica %v", member.Err(), other.Err())
	}
	if b.Append(make([]byte, 8*minChunk)); member.Err() == nil {
		t.Error("a member beyond the bound was not dropped")
	}
}

func TestMemberContinuesAfterSeveralMasters(t *testing.T) {
	for _, c := range []struct {
		leadsAt, asksAt uint64
		want            bool
	}{{300, 150, true}, {300, 200, true}, {300, 201, false}, {140, 140, true}, {140, 150, false}} {
		s := NewStream(DefaultBacklog)
		s.Reset(NewHistory("first", 1, 0), 100, 0)
		s.Continue("second")
		s.LearnFormerID(&History{ID: "second", ID2: "first", Second: 200})
		h := s.History().shift("third", c.leadsAt).shift("fourth", 400)
		if ok, why := h.Match(Request{ID: "first", Pos: c.asksAt, Native: true, Epoch: 1}, 100, 500); ok != c.want {
			t.Errorf("%+v: %v %s", c, ok, why)
		}
	}
}

// More is written during a full resync than a replica may lag. The first attempt succeeds all the same.
func TestWritesDuringFullResyncGoToDisk(t *testing.T) {
	m, r := newNode(t), newNode(t)
	m.feeds.cfg.Dir = "." // the temporary directory may be a tmpfs, and the file has no name
	m.slow = make(chan struct{})
	m.stream.Backlog().SetLimits(Limits{Hard: 2 * spillAbove})
	r.follow(m.addr())
	testkit.Eventually(t, "the snapshot begins", func() bool { return m.count(&m.snapshots) == 1 })
	for i := range 20 {
		m.write(fmt.Sprint("SET k ", i, strings.Repeat("x", 1<<20)))
		testkit.Eventually(t, "the stream leaves the memory", func() bool { return m.feeds.Behind() <= spillAbove })
		if i == 15 {
			close(m.slow)
		}
	}
	same(t, m, r)
	if full := m.feeds.Stats().Full; full != 1 {
		t.Errorf("%d full resyncs", full)
	}
}

// The node sets the bound many times a second. That must not turn a steady stream into garbage.
func TestRetainedChunksAreUsedAgain(t *testing.T) {
	b, burst := NewBacklog(minChunk, 0), make([]byte, 50*minChunk)
	for range 3 {
		b.Append(burst)
		b.Publish()
		b.Retain([]protocol.Need{{Member: "a", Offset: int64(b.End())}})
		if b.BoundRetention(1 << 30) {
			t.Fatal("the spare chunks of a busy stream were released")
		}
	}
	b.Decay()
	if b.Decay(); b.Memory() > 5*minChunk {
		t.Errorf("an idle stream keeps %d bytes", b.Memory())
	}
}
