package archive

import (
	"maps"
	"slices"
	"testing"
	"time"

	"holdfast/backend/internal/repl"
	"holdfast/backend/netio/testkit"
)

// promote is succeed on a replica that has followed m. succeed alone is a start from a disk.
func (m *model) promote(offset, epoch uint64) *model {
	next := m.succeed(offset, epoch)
	next.seen, next.clockError = append(slices.Clone(m.seen), m.history.ID), m.clockError
	return next
}

// look is a master's periodic check of the store.
func (m *model) look() {
	appeared := slices.DeleteFunc(m.strangers(), func(id string) bool { return slices.Contains(m.known, id) })
	if len(appeared) > 0 {
		m.append("PING")
		m.tick()
		m.upload()
		m.must(m.load().Mark(m.Context(), Meetings(m.history.ID, appeared)...))
	}
	m.known = append(m.known, appeared...)
}

func (m *model) strangers() []string {
	return m.load().Strangers(append(slices.Clone(m.seen), m.history.ID))
}

func (m *model) introduce(copied bool) {
	c := m.load()
	m.must(c.Mark(m.Context(), c.Introduction(m.history, copied)...))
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
		if found = append(found, c.Branch()); c.Branch().ID == m.history.ID && c.Branch().State == state && (state == Original || c.BranchOf(m.history).State == state) {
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
	testkit.Long(t)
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

// In a full store, the backup would otherwise fail for two more snapshot intervals.
func TestUndoneWritesExpireWithTheRetention(t *testing.T) {
	eachScenario(t, 2, func(s *scenario) {
		old := s.model
		s.model = old.promote(old.end(), s.nextEpoch())
		old.write(2)
		old.upload()
		s.attach()
		for range 3 {
			s.now += 5
			s.snapshot()
		}
		s.prune(Retention{Period: time.Second, SnapshotInterval: 24 * time.Hour})
		if s.load().HasTerm(old.history.ID) {
			s.Errorf("the undone branch remains:\n%s", s.describe(s.load()))
		}
	})
}

func TestTwoWritersKeepEachOthersData(t *testing.T) {
	testkit.Long(t)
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
	testkit.Long(t)
	eachScenario(t, *histories*2, func(s *scenario) {
		s.run(10)
		original := s.model
		s.model = s.succeed(s.end(), s.nextEpoch())
		grown := s.IntN(2) == 0
		if grown {
			original.write(2)
		}
		original.upload()
		s.now += 5
		s.introduce(true)
		s.attach()
		if s.run(15); s.prunes() {
			s.Fatal("a copy prunes")
		}
		if all, _ := Open(s.Context(), s.store); !grown && len(all) != 1 {
			s.Fatal("a copy that continues the whole backup has another branch beside it")
		}
		if grown && original.branch(Original).Dismiss(s.Context()) == nil {
			s.Fatal("the original can be dismissed, and its copy with it")
		}
		if s.IntN(2) == 0 {
			s.must(s.branch(Copied).Dismiss(s.Context()))
			ended := original.branch("")
			if o := ended.Compare(lastOf(ended.Ranges()).End, map[string]string{"master_replid": s.history.ID}); o.Reach > original.end() {
				s.Fatalf("the original passes for the copy's latest state: %+v", o)
			}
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

func TestDismissalOutlastsTheClonesObjectsAndMemory(t *testing.T) {
	m := newSimulation(t).newMaster(1)
	clone := m.succeed(m.end(), 2).attach()
	m.look()
	m.must(clone.branch(Contested).Dismiss(t.Context()))
	m.now += day
	if !m.prunes() || m.load().HasTerm(clone.history.ID) {
		t.Fatal("the dismissed branch does not expire")
	}
	for epoch := range uint64(12) { // the markers' numbers get a second digit
		clone.history = repl.NewHistory(clone.history.ID, epoch+2, 0) // as after loading a snapshot
		clone = clone.succeed(clone.end(), epoch+3)
		clone.introduce(false)
		if b := m.load().BranchOf(clone.history); b.State != Dismissed {
			t.Fatalf("after %d restarts the clone is %+v", epoch+1, b)
		}
	}
	m.branch("")
}

func TestMasterWithoutASnapshotPrunesTheHistoryBeforeIt(t *testing.T) {
	old := newSimulation(t).newMaster(1)
	for range 3 {
		old.write(2)
		old.snapshot()
	}
	old.write(2)
	old.now += day
	m := &model{simulation: old.simulation, group: old.group, history: repl.NewHistory(old.newID(), 2, 0)}
	m.prune(Retention{Period: time.Hour, Idle: 24 * time.Hour})
	old.expectRanges(old.load(), "7..8")
	old.expect(old.load(), Target{}, old.data())
}

// Each start from a disk undoes a write, as in a crash loop without an append-only file.
func TestManyUndoneBranchesHaveOneWriter(t *testing.T) {
	m := newSimulation(t).newMaster(1)
	for epoch := range uint64(100) {
		m.write(1)
		saved := m.end()
		m.write(1)
		m = m.succeed(saved, epoch+2)
		m.uploaded = saved
	}
	m.write(1)
	m.branch("")
}
