package types

import (
	"fmt"
	"testing"
)

func TestStreamMemoryIsEstimatedClosely(t *testing.T) {
	for _, c := range []struct{ groups, consumers, owners, pending int }{
		{1, 3000, 1, 0}, {1, 3000, 1, 20_000}, {1, 3000, 3000, 3000}, {1, 1, 1, 20_000}, {500, 8, 3, 10},
	} {
		sp := newTestSpace(t)
		before := sp.Arena.Allocated()
		s := sp.NewStream()
		for i := range c.groups {
			g, _ := s.AddGroup(fmt.Append(nil, i), StreamID{}, 0)
			for i := range c.consumers {
				g.AddConsumer(fmt.Append(nil, i), 0)
			}
			for i := range c.pending {
				g.Deliver(Pending{ID: StreamID{1, uint64(i)}, Consumer: g.consumer(i % c.owners)})
			}
		}
		want := int(sp.Arena.Allocated() - before)
		for samples, margin := range map[int]int{0: 0, 1: want / 5, 5: want / 5} {
			if got := s.MemoryUsage(samples); got < want-margin || got > want+margin {
				t.Errorf("%+v, %d samples: %d bytes, want %d", c, samples, got, want)
			}
		}
		visits := 0
		if n := s.groups().sum(1, func(Ref) int { visits++; return 1 }); n != c.groups || visits != 1 {
			t.Errorf("%+v: counted %d groups in %d visits", c, n, visits)
		}
	}
}
