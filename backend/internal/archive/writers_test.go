package archive

import (
	"maps"
	"slices"
	"testing"
	"time"
)

// promote is succeed on a replica that has followed m. succeed alone is a start from a disk.
func (m *model) promote(offset, epoch uint64) *model {
	next := m.succeed(offset, epoch)
	next.seen, next.clockError = append(slices.Clone(m.seen), m.history.ID), m.clockError
	return next
}

// look is a master's periodic check of the store.
func (m *model) look() {
	c := m.load()
	if markers := c.Meetings(m.history.ID, m.known); len(markers) > 0 {
		m.append("PING")
		m.tick()
		m.upload()
		m.must(c.Mark(m.Context(), markers...))
	}
	m.known = c.Terms()
}

func (w *simulation) must(err error) {
	if w.Helper(); err != nil {
		w.Fatal(err)
	}
}

// branch checks that m has a branch of its own in the given state, and returns it.
func (m *model) branch(state string) *Catalog {
	m.Helper()
	m.upload()
	all, err := Open(m.Context(), m.store)
	m.must(err)
	var found []Branch
	for _, t := range all {
		c := t.(*Catalog)
		if found = append(found, c.Branch()); c.Branch().ID == m.history.ID && c.Branch().State == state && c.BranchOf(m.history).State == state {
			m.expect(c, Target{}, m.data())
			return c
		}
	}
	m.Fatalf("%s is not %q: %+v\n%s", m.history.ID, state, found, m.describe(m.load()))
	return nil
}

// prunes reports whether m deletes anything with the shortest retention.
func (m *model) prunes() bool {
	for range 2 {
		m.now += 5
		m.snapshot()
	}
	return len(m.prune(Retention{Period: time.Second})) > 0
}

// inCopy runs check on a copy of the store, whose modification times are meaningless.
func (s *scenario) inCopy(check func()) {
	original := s.store
	s.store = maps.Clone(original)
	for _, name := range original.names() {
		s.store[name] = storedObject{original[name].data, s.now + day + s.Int64N(9)}
	}
	check()
	s.store = original
}

func TestAFailoverIsNoSecondWriter(t *testing.T) {
	eachScenario(t, *histories*2, func(s *scenario) {
		for range 3 {
			s.run(10)
			old := s.model
			s.model = old.promote(old.end(), s.nextEpoch()).attach()
			for range s.IntN(3) { // the old master needs no acknowledgement, and has not heard of the new one
				s.write(1)
				old.write(2)
				old.look()
				s.look()
			}
			s.branch("")
		}
		s.inCopy(func() { s.branch("") })
		if s.branch("").Dismiss(s.Context()) == nil || s.branch("").Keep(s.Context()) == nil || !s.prunes() {
			s.Error("the only writer can be dismissed or kept, or does not prune")
		}
	})
}

func TestTwoWritersKeepEachOthersData(t *testing.T) {
	eachScenario(t, *histories*4, func(s *scenario) {
		s.run(10)
		clone := &scenario{Rand: s.Rand, model: s.succeed(s.end(), s.nextEpoch())}
		s.run(s.IntN(2) * 8) // the copy may be old
		if s.IntN(4) == 0 {
			s.prunes() // and so old that the store has lost the fork
		}
		clone.clockError = []int64{0, 0, hour, -hour}[s.IntN(4)]
		clone.attach()
		s.look()
		for range s.IntN(4) { // either may be idle, or fail over more often
			side := []*scenario{s, clone}[s.IntN(2)]
			side.run(6)
			s.look()
			clone.look()
			if side.prunes() {
				s.Fatal("one of two writers prunes")
			}
		}
		s.inCopy(func() { s.branch(Contested); clone.branch(Contested) })

		s.must(s.branch(Contested).Dismiss(s.Context())) // by mistake
		clone.branch("")
		s.must(s.branch(Dismissed).Keep(s.Context()))
		s.must(clone.branch(Contested).Dismiss(s.Context()))
		clone.failOver()
		clone.branch(Dismissed)
		if clone.prunes() {
			s.Fatal("a dismissed clone prunes")
		}
		s.branch("")
		s.now += day
		if !s.prunes() || len(s.load().view.terms) > 1 {
			s.Fatal("the dismissed branch does not expire: ", s.describe(s.load()))
		}
		s.branch("")
	})
}

func TestCopiedDisksPruneNothingUntilDeclared(t *testing.T) {
	eachScenario(t, *histories*2, func(s *scenario) {
		s.run(10)
		original := s.model
		s.model = s.succeed(s.end(), s.nextEpoch())
		s.must(s.load().Mark(s.Context(), CopyMarker(s.history.ID, s.history.Second)))
		s.attach()
		if s.run(15); s.prunes() {
			s.Fatal("a copy prunes")
		}
		if s.IntN(2) == 0 {
			s.must(s.branch(Copied).Dismiss(s.Context()))
			original.branch("")
			s.must(s.branch(Dismissed).Keep(s.Context()))
		} else {
			s.must(s.branch(Copied).Keep(s.Context()))
		}
		if s.run(5); !s.prunes() {
			s.Fatal("a rebuilt group does not prune")
		}
		s.branch("")
	})
}
