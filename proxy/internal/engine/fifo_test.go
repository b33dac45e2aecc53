package engine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// TestFIFOAgainstASlice makes the same random changes to a fifo and to a plain slice.
func TestFIFOAgainstASlice(t *testing.T) {
	type item struct {
		c     *client
		frame string
		sent  bool
	}
	clients := []*client{{}, {}, {}}
	var q fifo
	var model []item
	steps := 20_000
	if testing.Short() {
		steps /= 10
	}
	rand := rand.New(rand.NewPCG(1, 1))
	for step := range steps {
		switch rand.IntN(6) {
		case 0, 1, 2:
			c, frame := clients[rand.IntN(3)], fmt.Sprint("frame", step)
			if rand.IntN(400) == 0 {
				frame += strings.Repeat("x", readSize)
			}
			q.push(entry{client: c, repliesLeft: 1}, []byte(frame))
			model = append(model, item{c: c, frame: frame})
		case 3:
			q.unmarkSent(q.markSent(rand.IntN(8)))
			from, want := q.inFlight(), ""
			b := q.markSent(rand.IntN(12))
			for i := from; i < from+b.entries; i++ {
				model[i].sent, want = true, want+model[i].frame
			}
			if b.large != nil {
				b.frames = b.large.frame
			}
			if string(b.frames) != want {
				t.Fatalf("step %d: sent %.80q, want %.80q", step, b.frames, want)
			}
		case 4:
			if len(model) > 0 && model[0].sent {
				q.pop()
				model = model[1:]
			}
		case 5:
			if rand.IntN(20) == 0 {
				gone := clients[rand.IntN(3)]
				q.forgetClient(gone)
				var rest []item
				for _, m := range model {
					switch {
					case m.c != gone:
						rest = append(rest, m)
					case m.sent:
						m.c = nil
						rest = append(rest, m)
					}
				}
				model = rest
			}
		}
		i, size, unsent := 0, 0, ""
		q.each(func(e *entry, frame []byte, sent bool) {
			if m := model[i]; m.c != e.client || m.frame != string(frame) || m.sent != sent {
				t.Fatalf("step %d, entry %d: %v %q %v, want %v", step, i, e.client, frame, sent, m)
			}
			if size += len(frame); !sent && len(frame) <= readSize {
				unsent += string(frame)
			}
			i++
		})
		if q.bytes() != size || q.hasUnsent() != slices.ContainsFunc(model, func(m item) bool { return !m.sent }) {
			t.Fatalf("step %d: %d bytes, want %d; hasUnsent is %v", step, q.bytes(), size, q.hasUnsent())
		}
		if i != len(model) || string(q.unsent()) != unsent {
			t.Fatalf("step %d: %d entries, want %d; unsent %q, want %q", step, i, len(model), q.unsent(), unsent)
		}
	}
}

// A request passes through the queue without allocations, once the queue has grown.
func TestFIFODoesNotAllocate(t *testing.T) {
	var q fifo
	c, frame := &client{}, []byte("*2\r\n$3\r\nGET\r\n$1\r\nk\r\n")
	round := func() {
		for range 50 {
			q.push(entry{client: c, repliesLeft: 1, kind: kindRead}, frame)
		}
		q.markSent(q.len())
		for range 50 {
			q.pop()
		}
	}
	round()
	if n := testing.AllocsPerRun(100, round); n != 0 {
		t.Errorf("%v allocations per 50 requests", n)
	}
}

// Each barrier costs a round trip, up to a limit for each hold that does not apply to blocking commands.
func TestBarriersAreLimited(t *testing.T) {
	var q fifo
	for _, hold := range []struct {
		barrier     entry
		pairs, want int
	}{
		{entry{barrier: true}, 10 * maxBarriers, maxBarriers + 1},
		{entry{barrier: true}, maxBarriers, maxBarriers + 1},
		{entry{barrier: true}, 1, 2},
		{entry{barrier: true, kind: kindBlocking}, 2 * maxBarriers, 2*maxBarriers + 1},
	} {
		for range hold.pairs {
			q.push(entry{}, pingRequest)
			q.push(hold.barrier, pingRequest)
		}
		trips := 0
		for ; q.hasUnsent(); trips++ {
			for range q.markSent(q.beforeBarrier()).entries {
				q.pop()
			}
		}
		if trips != hold.want {
			t.Errorf("%d barriers take %d round trips, want %d", hold.pairs, trips, hold.want)
		}
	}
}
