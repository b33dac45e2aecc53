// Package tables tests that the tables which nodes and proxies keep about their clients behave, after any history, like
// fresh ones with the same content. The servers run in the test's process, whose heap the tests measure, so no test
// here is parallel.
package tables

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// holding is a set of names, such as channels or keys, that a client enters in a table at once.
type holding struct {
	client int
	names  []string
	shared int // so many of the first names are in every holding
}

// event is the beginning or the end of a holding.
type event struct {
	*holding
	begins bool
}

type history []event

// shape generates a history with about so many names.
type shape struct {
	name     string
	generate func(random *rand.Rand, size int) history
}

var shapes = []shape{
	{"a burst", func(random *rand.Rand, size int) history {
		return generate(random, plan{holdings: size / 100, names: 100, clients: 1 + random.IntN(3), atOnce: size})
	}},
	{"many clients", func(random *rand.Rand, size int) history {
		return generate(random, plan{holdings: size / 25, names: 25, shared: 1 + random.IntN(10), clients: size, atOnce: size})
	}},
	{"churn", func(random *rand.Rand, size int) history {
		return generate(random, plan{holdings: size / 100, names: 100, shared: random.IntN(10), clients: size, atOnce: 5 + random.IntN(20)})
	}},
}

// plan describes a history.
type plan struct {
	holdings int
	names    int // of each holding
	shared   int // how many of those all holdings have
	clients  int // among which the holdings are divided
	atOnce   int // the most holdings at a time
}

// generate returns a history at whose end a few holdings remain. They end from the oldest, from the newest, or at random.
func generate(random *rand.Rand, p plan) (h history) {
	var held []*holding
	order := random.IntN(3)
	endAllBut := func(few int) {
		for len(held) > few {
			i := [...]int{0, len(held) - 1, random.IntN(len(held))}[order]
			h = append(h, event{held[i], false})
			held = slices.Delete(held, i, i+1)
		}
	}
	for i := range p.holdings {
		next := &holding{client: i % p.clients, shared: p.shared}
		for j := range p.names {
			owner := i + 1
			if j < p.shared {
				owner = 0
			}
			next.names = append(next.names, fmt.Sprintf("name_%06d_%03d", owner, j))
		}
		endAllBut(p.atOnce - 1)
		held = append(held, next)
		h = append(h, event{next, true})
	}
	endAllBut(1 + random.IntN(3))
	return h
}

// fresh returns the shortest history with the same result.
func (h history) fresh() history {
	ended := map[*holding]bool{}
	for _, e := range h {
		ended[e.holding] = !e.begins
	}
	return slices.DeleteFunc(slices.Clone(h), func(e event) bool { return ended[e.holding] })
}
