package route

import (
	"cmp"
	"slices"
	"time"
)

// Place says where a node is, as seen from the proxy.
type Place struct {
	Local  bool // on the proxy's machine
	InZone bool // in the proxy's zone

	roundTrip time.Duration // the shortest so far, since load only adds to it; 0 if unknown
}

// NoteRoundTrip records how long the node has taken to answer.
func (p *Place) NoteRoundTrip(d time.Duration) { p.roundTrip = min(cmp.Or(p.roundTrip, d), d) }

// sameDistance is the difference in round-trip time below which two nodes count as equally near.
const sameDistance = 1500 * time.Microsecond

// Order returns the indexes of the places in the order in which their nodes should get reads. The last place is the
// master's. A node on the proxy's machine comes first, and then the nearest. Among equally near ones, the replicas precede
// the master, and those in the proxy's zone the others.
func Order(places []Place) []int {
	var nearest Place
	order := make([]int, len(places))
	for i, p := range places {
		if order[i] = i; p.roundTrip > 0 && !p.Local {
			nearest.NoteRoundTrip(p.roundTrip)
		}
	}
	distance := func(p Place) time.Duration {
		if p.Local {
			return -1
		}
		return max(p.roundTrip-nearest.roundTrip, 0) / sameDistance
	}
	rank := func(i int) int {
		switch {
		case i == len(places)-1:
			return 2
		case places[i].InZone:
			return 0
		}
		return 1
	}
	slices.SortStableFunc(order, func(a, b int) int {
		return cmp.Or(cmp.Compare(distance(places[a]), distance(places[b])), rank(a)-rank(b))
	})
	return order
}
