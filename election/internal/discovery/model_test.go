package discovery

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"holdfast/backend/netio/testkit"
)

var histories = flag.Uint64("histories", 200, "random histories for each number of sentinels and quorum")

// modelSentinel asks the others one at a time, so its answers are arbitrarily old when it decides.
type modelSentinel struct {
	Status           // on disk
	answers []Status // of the current round
	next    int      // the sentinel to ask next
	cluster Ballot   // the cluster that lists it as a member
}

type world struct {
	r         *rand.Rand
	decide    func(view) decision
	quorum    int
	sentinels []*modelSentinel
	cut       map[[2]int]bool
	clusters  int
	shared    bool // two clusters list the same sentinel
}

// play runs a history with one-way cuts and restarts, and then without faults.
func play(seed uint64, size, quorum int, decide func(view) decision) *world {
	w := &world{r: rand.New(rand.NewPCG(seed, 0)), decide: decide, quorum: quorum, cut: map[[2]int]bool{}}
	for i := range size {
		w.sentinels = append(w.sentinels, &modelSentinel{Status: Status{Addr: fmt.Sprint(i)}})
	}
	for n := range 60 * size {
		i := w.r.IntN(size)
		switch event := w.r.IntN(20); {
		case n < 2*size*size || event < 2:
			w.cut[[2]int{i, w.r.IntN(size)}] = w.r.IntN(2) == 0
		case event == 2:
			w.sentinels[i].answers, w.sentinels[i].next = nil, 0
		default:
			for range w.r.IntN(2 * size) {
				w.step(i)
			}
		}
	}
	clear(w.cut)
	for range 50 * size * size {
		w.step(w.r.IntN(size))
	}
	return w
}

func (w *world) step(i int) {
	s := w.sentinels[i]
	if s.Member {
		return
	}
	if s.next < len(w.sentinels) {
		if s.next != i && !w.cut[[2]int{i, s.next}] {
			s.answers = append(s.answers, w.sentinels[s.next].Status)
		}
		s.next++
		return
	}
	d := w.decide(view{self: s.Status, peers: s.answers, needed: needed(w.quorum, 0), settled: true, nonce: fmt.Sprint(w.r.Uint64())})
	s.Vote, s.answers, s.next = d.vote, nil, 0
	s.Member = len(d.bootstrap)+len(d.join) > 0
	if len(d.bootstrap) > 0 {
		w.clusters++
	}
	for _, p := range d.bootstrap {
		w.enlist(w.at(p.Addr), s.Ballot)
	}
	for _, p := range d.join {
		w.enlist(s, w.at(p.Addr).cluster)
	}
}

func (w *world) at(addr string) *modelSentinel { return w.sentinels[addr[0]-'0'] }

func (w *world) enlist(s *modelSentinel, cluster Ballot) {
	w.shared = w.shared || s.cluster != Ballot{} && s.cluster != cluster
	s.cluster = cluster
}

func TestModel(t *testing.T) {
	for _, c := range []struct{ size, quorum int }{{2, 1}, {3, 1}, {3, 3}, {4, 3}, {5, 3}, {4, 2}, {5, 2}} {
		for seed := range testkit.Histories(*histories) {
			w := play(seed, c.size, c.quorum, decide)
			left := slices.ContainsFunc(w.sentinels, func(s *modelSentinel) bool { return !s.Member })
			if w.shared || left || w.clusters > c.size/max(2, c.quorum) {
				t.Fatalf("%+v, seed %d: %d clusters; a sentinel in two: %v, in none: %v", c, seed, w.clusters, w.shared, left)
			}
		}
	}
}

func TestModelDetectsBrokenRules(t *testing.T) {
	testkit.Long(t)
	for name, breakRule := range map[string]func(*view){
		"a minority bootstraps": func(v *view) { v.needed-- },
		"a vote expires while its candidate is silent": func(v *view) {
			if !v.self.Candidate && len(v.where(func(p Status) bool { return p.Addr == v.self.Ballot.Addr })) == 0 {
				v.self.Vote = Vote{}
			}
		},
	} {
		broken := func(v view) decision { breakRule(&v); return decide(v) }
		for seed := uint64(0); play(seed, 5, 3, broken).clusters < 2; seed++ {
			if seed == 50_000 {
				t.Fatalf("%s: no history has two clusters", name)
			}
		}
	}
}
