package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/internal/backup/objectstore"
)

// guardedStore withholds some objects, and refuses to delete others.
type guardedStore struct {
	memoryStore
	withheld, locked []string
	cold             bool // the listing shows which objects are withheld
}

func (s guardedStore) Stat(ctx context.Context, name string) error {
	_, err := s.Get(ctx, name)
	return err
}

func (s guardedStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if slices.Contains(s.withheld, name) {
		return nil, fmt.Errorf("%s: %w", name, objectstore.ErrUnreadable)
	}
	return s.memoryStore.Get(ctx, name)
}

func (s guardedStore) List(ctx context.Context, dir string) ([]objectstore.Object, error) {
	if slices.Contains(s.withheld, dir+"/"+objectstore.Unlisted) {
		return nil, errors.New("permission denied")
	}
	objects, err := s.memoryStore.List(ctx, dir)
	for i, o := range objects {
		objects[i].Doubtful = s.cold && slices.Contains(s.withheld, o.Name)
	}
	return objects, err
}

func (s guardedStore) Delete(_ context.Context, names ...string) (err error) {
	for _, name := range names {
		if slices.Contains(s.locked, name) {
			err = errors.New("locked")
		} else {
			delete(s.memoryStore, name)
		}
	}
	return err
}

func (m *model) loadGuarded(s guardedStore) *Catalog {
	s.memoryStore = m.store
	c, err := Load(m.Context(), s, m.group)
	m.must(err)
	return c
}

func TestUnreadableObjectsLimitOnlyTheirTimes(t *testing.T) {
	for _, cold := range []bool{false, true} {
		m := newSimulation(t).newMaster(1)
		m.write(3)
		m.snapshot()
		early := m.now
		m.now += day
		m.write(3)
		old := guardedStore{withheld: m.store.names(), cold: cold}
		if _, ok := m.loadGuarded(old).Continuation(m.history, m.end()); ok == cold {
			t.Errorf("cold %v: only cold storage is a gap while nothing can be read", cold)
		}
		m = m.promote(m.end(), 2).attach()
		m.write(3)
		if _, ok := m.loadGuarded(old).Continuation(m.history, m.end()); ok {
			t.Error("the master continues on an unreadable snapshot")
		}
		m.snapshot()
		m.write(3)
		c := m.loadGuarded(old)
		m.expect(c, Target{}, m.data())
		m.expectError(c, atSecond(early), "cannot be read", "these times can be restored")
		if faults := c.Verify(t.Context(), nil); len(faults) != 1 || !errors.Is(faults[0], objectstore.ErrUnreadable) {
			t.Error(faults)
		}
		keep := Retention{Period: time.Hour, Now: utc(m.now), History: m.history}
		if got, want := c.Expired(keep), m.load().Expired(keep); len(got) == 0 || !slices.Equal(got, want) {
			t.Errorf("expired: %q, want %q", got, want)
		}
	}
}

func TestAnUnreadableGroupHidesNoOther(t *testing.T) {
	m, unlisted := newSimulation(t).newMaster(1), "other/"+objectstore.Unlisted
	m.write(3)
	m.store[unlisted] = storedObject{}
	groups, err := Open(t.Context(), guardedStore{memoryStore: m.store, withheld: []string{unlisted}, cold: true})
	if err != nil || len(groups) != 2 || groups[0].(*Catalog).Excluded() == nil {
		t.Fatal(groups, err)
	}
	m.expect(groups[1].(*Catalog), Target{}, m.data())
}

func TestAnUnreadableTermIsStillTheLatest(t *testing.T) {
	for _, epoch := range []uint64{1, 2} {
		m := newSimulation(t).newMaster(1)
		m.write(3)
		m.unit(0, "FLUSHALL")
		m.write(3)
		early := m.now - 1
		m = m.promote(m.end(), epoch).attach()
		m.write(3)
		check := func(s guardedStore) {
			for _, target := range []Target{{}, {LastFlush: true}, atSecond(m.now)} {
				m.expectError(m.loadGuarded(s), target, "cannot be read")
			}
			m.expect(m.loadGuarded(s), atSecond(early), m.dataAt(early))
		}
		own := slices.DeleteFunc(m.store.names(), func(name string) bool { return !strings.HasPrefix(name, m.term().Dir()) })
		check(guardedStore{withheld: own})

		unlisted := m.term().Dir() + "/" + objectstore.Unlisted
		m.must(m.store.Delete(t.Context(), own...))
		m.store[unlisted] = storedObject{modified: m.now}
		check(guardedStore{withheld: []string{unlisted}, cold: true})
	}
}

func TestLockedObjectsAreNoLoss(t *testing.T) {
	for locks := range 1 << 6 {
		m := newSimulation(t).newMaster(1)
		for range 2 {
			m.write(2)
			m.snapshot()
		}
		m.now += day
		m.write(2)
		m.upload()
		m.write(2)
		m.upload()
		needed := lastOf(m.store.names())
		m.write(2)
		m.snapshot()
		names := m.load().Expired(Retention{Period: time.Hour, Now: utc(m.now), History: m.history})
		var s guardedStore
		for i, name := range names {
			if locks>>(i%6)&1 == 1 {
				s.locked = append(s.locked, name)
			}
		}
		err := errors.Join(m.loadGuarded(s).Prune(t.Context(), names), m.loadGuarded(s).Prune(t.Context(), s.locked))
		if faults := m.load().Verify(t.Context(), nil); len(faults) > 0 || (err == nil) != (s.locked == nil) || len(names) < 4 {
			t.Fatalf("%q of %q locked: %v, %v", s.locked, names, err, faults)
		}
		if markers := m.load().view.markers; len(markers) > 1 || len(markers) > 0 && len(s.locked) == len(names) {
			t.Fatalf("%q locked: needless markers %v", s.locked, markers)
		}
		if delete(m.store, needed); len(m.load().Verify(t.Context(), nil)) == 0 {
			t.Fatalf("%q locked: a loss goes unnoticed", s.locked)
		}
	}
}

// A lifecycle rule moves only the larger objects, so cold ones are scattered.
func TestScatteredColdSegmentsCostFewRequests(t *testing.T) {
	m := newSimulation(t).newMaster(1)
	for range 2 {
		m.snapshot()
		for range 20 {
			m.write(2)
			m.upload()
		}
	}
	for step := 2; step < 6; step++ {
		s, intact := guardedStore{cold: true}, m.load()
		all := map[string]*damage{}
		for i, o := range intact.view.objects[m.history.ID] {
			if i%step == 1 && !o.snapshot {
				s.withheld, all[o.name] = append(s.withheld, o.name), &damage{o, objectstore.ErrUnreadable}
			}
		}
		c, want := m.loadGuarded(s), newView(intact.view.withDamage(all)).ranges()
		if !slices.Equal(c.Ranges(), want) || len(c.view.damaged) > 14 {
			t.Errorf("step %d: %v after %d refusals, want %v", step, c.Ranges(), len(c.view.damaged), want)
		}
	}
}
