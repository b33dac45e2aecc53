package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"holdfast/backend/internal/backup/objectstore"
	"holdfast/backend/internal/repl"
)

func (m *model) position() string { return m.term().position(m.end()) }

func TestOpenIgnoresForeignFiles(t *testing.T) {
	m := newSimulation(t).newMaster(1)
	m.write(3)
	m.now += 5
	rebuilt := &model{simulation: m.simulation, group: "a", history: repl.NewHistory(m.newID(), 1, 0)}
	rebuilt.snapshot()
	dir, snapshot := m.term().Dir(), m.term().Snapshot(1, origin)
	for _, name := range []string{"README", "g/dump.rdb", dir + "/dump.rdb", dir + "/1-20231114T221320Z.rdb", snapshot + ".tmp",
		"copy/" + snapshot, m.term().Segment(9, 8, origin), "g/1-short/0000000000000001-20231114T221320Z.rdb"} {
		m.store[name] = storedObject{[]byte("foreign"), origin - year}
	}
	all, err := Open(t.Context(), m.store)
	if err != nil || len(all) != 2 || all[0].Group() != "g" || all[1].Group() != "a" || len(all[0].Verify(t.Context(), nil)) > 0 {
		t.Fatal(all, err)
	}
	m.now += day
	m.snapshot()
	m.now += day
	m.snapshot()
	if names := m.prune(Retention{Period: time.Hour}); len(names) != 4 {
		t.Errorf("pruned %q, want the first snapshot and three segments", names)
	}
}

func TestIdleTimeAndGaps(t *testing.T) {
	m := newSimulation(t).newMaster(1)
	m.expectRanges(m.load(), "1..1")
	m.expect(m.load(), atSecond(origin+1), "")
	m.write(5)
	m.now += 95
	m.snapshot()
	m.expectRanges(m.load(), "1..100")
	m.mentions(m.expect(m.load(), Target{}, m.data()), "last write", formatSecond(origin+5))
	m.now += 10
	m.set()
	m.putEmptySegment() // its snapshot never arrives
	m.write(1)
	m.mentions(fmt.Sprint(m.load().Verify(t.Context(), nil)), "a snapshot is missing")
	m.now += 9
	m.skip()
	m.write(5)
	c := m.load()
	m.expectRanges(c, "1..100 121..125")
	m.expect(c, atSecond(origin+50), m.dataAt(origin+50))
	m.expectError(c, atSecond(origin+115), "gap", formatSecond(origin+100), formatSecond(origin+121))
	if faults := c.Verify(t.Context(), nil); len(faults) > 0 {
		t.Errorf("a gap is no damage: %v", faults)
	}
}

func TestLatestBeyondAHole(t *testing.T) {
	m := newSimulation(t).newMaster(1)
	m.write(5)
	m.set()
	m.uploaded = m.end()
	m.write(5)
	c := m.load()
	m.expectError(c, Target{}, "no snapshot follows", formatSecond(origin+5))
	m.expectError(c, atSecond(origin+20), "no snapshot follows")
	m.snapshot()
	m.expect(m.load(), Target{}, m.data())
	m.mentions(fmt.Sprint(m.load().Verify(t.Context(), nil)), "an object is missing")
}

// A snapshot at the end of the lost segment must not make the hole pass for a gap.
func TestALostSegmentBeforeASnapshot(t *testing.T) {
	for _, failover := range []bool{false, true} {
		m := newSimulation(t).newMaster(1)
		m.unit(0, "FLUSHALL")
		m.write(1)
		m.unit(0, "FLUSHALL")
		m.uploaded = m.end()
		if failover { // a new master's first segment may be empty
			fork := m.end()
			m = m.succeed(fork, 2)
			m.uploaded = fork
			m.store[m.term().Segment(fork, fork, m.now)] = m.segment(fork, fork)
			m.write(1)
		}
		m.snapshot()
		m.mentions(fmt.Sprint(m.load().Verify(t.Context(), nil)), "an object is missing", "can be restored")
		m.expectError(m.load(), Target{LastFlush: true}, "may hide the last flush", "can be restored")
	}
}

func TestUndoneWrites(t *testing.T) {
	old := newSimulation(t).newMaster(1)
	old.write(5)
	fork := old.end()
	old.write(3)
	old.now += 10
	m := old.succeed(fork, 2).attach()
	m.mentions(m.expect(m.load(), Target{}, m.data()), old.position())
	m.write(5)
	c := m.load()
	m.expectRanges(c, "1..23 6..8(undone)")
	m.mentions(m.expect(c, atSecond(origin+12), m.dataAt(origin+12)), old.position())
	m.expect(c, Target{Position: old.position()}, old.data())
	for _, second := range []int64{origin + 3, origin + 6, origin + 22} {
		if warnings := m.expect(c, atSecond(second), m.dataAt(second)); warnings != "" {
			t.Errorf("second %d: %s", second-origin, warnings)
		}
	}
	m.expectError(c, Target{Position: old.term().position(fork + 1)}, "within a command")
	m.expectError(c, Target{Position: old.term().position(old.end() + 1)}, "cannot be restored")
	m.expectError(c, Target{Position: "yesterday"}, "not a position")
}

func TestVerifyFindsAHoleInUndoneWrites(t *testing.T) {
	old := newSimulation(t).newMaster(1)
	old.write(5)
	fork := old.end()
	var undone []string
	for range 3 {
		from := old.end()
		old.write(1)
		undone = append(undone, old.term().Segment(from, old.end(), old.recorded))
	}
	m := old.succeed(fork, 2).attach()
	m.write(5)
	if faults := m.load().Verify(t.Context(), nil); len(faults) > 0 {
		t.Fatal(faults)
	}
	whole := m.store
	for _, name := range undone[:2] {
		m.store = maps.Clone(whole)
		delete(m.store, name)
		m.mentions(fmt.Sprint(m.load().Verify(t.Context(), nil)), "an object is missing")
	}
}

func TestUndoneRecordsNeedNoWarning(t *testing.T) {
	old := newSimulation(t).newMaster(0)
	old.write(5)
	fork := old.end()
	old.now += 5
	old.snapshot()
	m := old.succeed(fork, 0).attach()
	if warnings := m.expect(m.load(), Target{}, m.data()); strings.Contains(warnings, "undone") {
		t.Error(warnings)
	}
}

func TestAnUnrelatedHistoryStaysRestorable(t *testing.T) {
	for _, epochs := range [][2]uint64{{0, 0}, {9, 10}, {9, 9}, {9, 1}} {
		old := newSimulation(t).newMaster(epochs[0])
		old.write(10)
		old.now += 10
		m := old.newMaster(epochs[1])
		m.write(3)
		c := m.load()
		m.expectRanges(c, "1..10 21..23")
		m.expect(c, Target{}, m.data())
		m.expect(c, atSecond(origin+7), old.dataAt(origin+7))
		m.expectError(c, atSecond(origin+15), "gap")
		old.set()
		old.uploaded = old.end() // as if a segment were lost
		old.write(1)
		m.mentions(fmt.Sprint(m.load().Verify(t.Context(), nil)), "an object is missing", old.term().Dir())
	}
}

func TestModificationTimesDoNotReviveAnOldHistory(t *testing.T) {
	for _, epochs := range [][2]uint64{{0, 0}, {9, 1}} {
		old := newSimulation(t).newMaster(epochs[0])
		old.write(3)
		old.snapshot()
		oldNames := old.store.names()
		old.now += 5
		m := old.newMaster(epochs[1])
		m.write(3)
		original := m.store
		touch := func(at int64, names ...string) {
			for _, name := range names {
				m.store[name] = storedObject{m.store[name].data, at}
			}
		}
		for _, name := range oldNames {
			m.store = maps.Clone(original)
			touch(m.now+5, name)
			m.expect(m.load(), Target{}, m.data())
		}
		touch(m.now+10, m.store.names()...) // a copy that takes the old history last
		touch(m.now+15, oldNames...)
		m.expect(m.load(), Target{}, m.data())
	}
}

func TestANewIDWithinOneSecond(t *testing.T) {
	m := newSimulation(t).newMaster(0)
	for range 4 {
		m.history = repl.NewHistory(m.newID(), 0, m.end())
		m.skip()
		m.set()
		m.upload()
		m.expect(m.load(), Target{}, m.data())
	}
}

func TestClonesAreNeverJoined(t *testing.T) {
	root := newSimulation(t).newMaster(1)
	root.write(3)
	silent, clone := root.succeed(root.end(), 2), root.succeed(root.end(), 2).attach()
	clone.write(4)
	silent.set()
	m := silent.succeed(silent.end(), 3)
	if c, ok := m.load().Continuation(m.history, m.end()); !ok || c.End != root.end() {
		t.Fatalf("continues at %+v, want %d", c, root.end())
	}
	m.attach().write(2)
	clone.write(2)
	m.branch(Contested) // by the clocks alone
	m.expect(m.load(), Target{Position: clone.position()}, clone.data())

	for range 5 { // the clone takes no snapshot, so it needs the first one
		m.now += day
		clone.write(1)
		m.snapshot()
		m.prune(Retention{Period: time.Hour, SnapshotInterval: 24 * time.Hour})
		m.expect(m.load(), Target{Position: clone.position()}, clone.data())
	}
	m.must(clone.branch(Contested).Dismiss(t.Context()))
	for range 4 {
		m.now += day
		m.snapshot()
		m.prune(Retention{Period: time.Hour, SnapshotInterval: 24 * time.Hour})
	}
	if len(m.store) != 4 { // with the marker
		t.Errorf("after the clone has gone: %s", m.describe(m.load()))
	}
}

func TestManyTerms(t *testing.T) {
	m := newSimulation(t).newMaster(1)
	for epoch := range uint64(70) {
		m.write(1)
		uploaded := m.uploaded
		m = m.succeed(m.end(), epoch+2)
		m.uploaded = uploaded
	}
	m.write(1)
	m.expectRanges(m.load(), "1..71")
	m.expect(m.load(), Target{}, m.data())
}

func TestRangesWithAWrongClock(t *testing.T) {
	for _, test := range []struct {
		node, store int64
		want        string
	}{
		{year, 0, "1..10 31536016..31536020 26..30"},
		{year, year, "1..10 31536016..31536020 26..30"},
		{-year, 0, "1..10 -31535984..-31535980 26..30"},
		{-year, -year, "1..10 -31535984..-31535980 26..30"},
		{-7, 0, "1..30"},
	} {
		m := newSimulation(t).newMaster(1)
		for _, wrong := range []int64{0, 0, 1, 1, 0, 0} {
			m.clockError, m.storeError = wrong*test.node, wrong*test.store
			m.write(5)
		}
		c := m.load()
		m.expectRanges(c, test.want)
		for _, second := range []int64{origin + 3, origin + 10, origin + 22, origin + 28, origin + 40} {
			m.expect(c, atSecond(second), m.dataAt(second))
		}
		if test.node == -7 {
			m.mentions(m.expect(c, atSecond(origin+5), m.dataAt(origin+5)), "more than once")
		} else if test.store == 0 {
			m.mentions(m.expect(c, atSecond(origin+16), m.dataAt(origin+16)), "clock was wrong")
		}
	}
}

// A correction is a jump even if it leaves the clock before the time at which it stepped back, which was itself
// ahead. Otherwise a range would claim the seconds of an earlier gap, and restore later writes for them.
func TestACorrectionThatEndsBeforeTheStepBack(t *testing.T) {
	for _, ahead := range []int64{0, 8, 50} {
		for _, behind := range []int64{3 * 60, hour, year} {
			m := newSimulation(t).newMaster(1)
			m.write(5)
			m.now += 10
			m.set()
			m.skip()
			for _, clockError := range []int64{0, ahead, -behind, 0} {
				m.clockError = clockError
				m.write(2)
			}
			m.expectError(m.load(), atSecond(origin+10), "in a gap")
		}
	}
}

// The correction of the clock must not pass for an idle period that covers the times before the snapshot.
func TestASnapshotWithAClockThatIsBehind(t *testing.T) {
	for _, afterGap := range []bool{false, true} {
		for _, behind := range []int64{3 * 60, hour, year} {
			m := newSimulation(t).newMaster(1)
			first := m.term().Snapshot(m.end(), m.now)
			m.write(5)
			m.now += 10
			m.set()
			m.clockError = -behind
			if afterGap {
				m.skip()
			} else {
				m.write(2)
				m.snapshot()
				delete(m.store, first)
			}
			m.write(2)
			m.clockError = 0
			m.write(3)
			m.expectError(m.load(), atSecond(origin+10), "cannot be restored")
			m.expect(m.load(), atSecond(m.now), m.dataAt(m.now))
		}
	}
}

func TestAClockThatIsStillWrong(t *testing.T) {
	for _, clockError := range []int64{20 * year, hour, -hour, -20 * year} {
		m := newSimulation(t).newMaster(1)
		m.write(5)
		m.clockError = clockError
		m.write(5)
		m.write(5)
		c := m.load()
		for _, second := range []int64{origin + 3, origin + 11, origin + 20} {
			m.expect(c, atSecond(second), m.dataAt(second))
		}
		m.expect(c, atSecond(origin+13+clockError), m.dataAt(origin+13))
		m.expectError(c, atSecond(origin-10), "cannot be restored")
	}
}

func TestAWrongClockOfTheStore(t *testing.T) {
	for _, modified := range []func(int64) int64{
		func(at int64) int64 { return at - 500 },
		func(at int64) int64 { return at + year },
		func(int64) int64 { return 0 },
	} {
		m := newSimulation(t).newMaster(1)
		m.write(5)
		m.now += 400
		m.write(5)
		m.now += 100
		m.skip()
		m.write(5)
		for name, o := range m.store {
			m.store[name] = storedObject{o.data, modified(o.modified)}
		}
		c := m.load()
		m.expectRanges(c, "1..410 511..515")
		for _, second := range []int64{origin + 3, origin + 200, origin + 513, origin + 600} {
			m.expect(c, atSecond(second), m.dataAt(second))
		}
		for _, second := range []int64{origin - 200, origin, origin + 450} {
			m.expectError(c, atSecond(second), "cannot be restored")
		}
	}
}

func TestLastFlush(t *testing.T) {
	for want, unit := range map[string][]string{
		"FLUSHALL":              {"flushall SYNC"},
		"FLUSHDB in database 2": {"SET a b", "FlushDB ASYNC", "SET c d"},
	} {
		m := newSimulation(t).newMaster(1)
		m.write(2)
		m.unit(2, "FLUSHDB")
		first := m.now
		m.now += 3
		m.unit(2, "SET a b")
		m.upload() // the flush's own segment has no SELECT
		before, position := m.data(), m.position()
		m.append("PING", "hf:mark:1:1")
		m.unit(2, unit...)
		m.unit(2, RestoreFlush)
		m.unit(2, "SET text *1\r\n$8\r\nFLUSHALL\r\n")
		m = m.succeed(m.end(), 2).attach()
		m.write(2)
		m.mentions(m.expect(m.load(), Target{LastFlush: true}, before), "earlier FLUSHDB", formatSecond(first))
		m.skip()
		_, p, _ := restoreModel(t.Context(), m.load(), Target{LastFlush: true})
		if p.Flush != want || p.FlushTime.Unix() != first+3 || !strings.HasSuffix(p.Position, position[strings.Index(position, "@"):]) {
			t.Errorf("got %+v, want %s at %s", p, want, position)
		}
		m.mentions(fmt.Sprint(p.Warnings), "could hide a later flush")
		for _, name := range m.store.names() {
			if strings.HasPrefix(name, "g/1-") && strings.HasSuffix(name, ".rdb") {
				delete(m.store, name)
			}
		}
		m.expectError(m.load(), Target{LastFlush: true}, "older than the first snapshot")
	}
}

// The flush of a database is found behind hours of other flushes, whose segments do not name their database.
func TestLastFlushOfADatabase(t *testing.T) {
	m := newSimulation(t).newMaster(1)
	m.write(2)
	m.unit(2, "SET a b")
	before := m.data()
	m.unit(2, "FLUSHDB")
	for range 10 {
		m.now += 3600
		m.unit(1, "FLUSHDB")
		m.upload()
	}
	m.expect(m.load(), Target{LastFlush: true, Of: &Selection{OneDB: true, DB: 2}}, before)
	m.expectError(m.load(), Target{LastFlush: true, Of: &Selection{OneDB: true, DB: 3}}, "no FLUSHALL")
}

func TestReadAvoidsADamagedSnapshot(t *testing.T) {
	m := newSimulation(t).newMaster(1)
	m.write(3)
	m.snapshot()
	name := m.term().Snapshot(m.end(), m.now)
	m.write(3)
	data := m.store[name].data
	data[len(data)-20] ^= 1
	m.expect(m.load(), Target{}, m.data())
}

// flakyStore breaks off downloads.
type flakyStore struct {
	objectstore.Store
	failures atomic.Int32
}

func (f *flakyStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	body, err := f.Store.Get(ctx, name)
	if err == nil && f.failures.Add(-1) >= 0 {
		body = io.NopCloser(io.MultiReader(io.LimitReader(body, 30), iotest.ErrReader(io.ErrUnexpectedEOF)))
	}
	return body, err
}

func TestAFailingStoreIsNoDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newSimulation(t).newMaster(1)
		m.write(3)
		store := &flakyStore{Store: m.store}
		c, err := Load(t.Context(), store, "g")
		if err != nil {
			t.Fatal(err)
		}
		store.failures.Store(1000)
		m.expectError(c, Target{}, "cannot read")
		store.failures.Store(0)
		m.expect(c, Target{}, m.data())
	})
}

type byteCount int64

func (n *byteCount) Write(p []byte) (int, error) { *n += byteCount(len(p)); return len(p), nil }

func TestReadReportsProgressAndEndsWithItsContext(t *testing.T) {
	m := newSimulation(t).newMaster(1)
	for range 3 * maxRequests {
		m.write(1)
	}
	c := m.load()
	p, _ := c.Resolve(t.Context(), Target{})
	var progress byteCount
	r, _ := c.Read(t.Context(), p, &progress)
	if _, err := io.Copy(io.Discard, r); err != nil || r.Close() != nil || int64(progress) != p.Bytes {
		t.Errorf("read %d of %d bytes: %v", progress, p.Bytes, err)
	}
	if r, _ = c.Read(t.Context(), p, nil); r.Close() != nil {
		t.Error("closing early is an error")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	r, _ = c.Read(ctx, p, nil)
	if _, err := io.Copy(io.Discard, r); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestAWrongClockPrunesNothing(t *testing.T) {
	week := Retention{Period: 7 * 24 * time.Hour, Snapshots: 8}
	for _, clocks := range [][2]int64{{year, 0}, {0, year}, {year, year}, {-year, 0}, {0, -year}, {-year, -year}} {
		for _, wrongDays := range [][]int{{0}, {0, 1, 2}, {3}, {5, 6}, {6}} {
			m := newSimulation(t).newMaster(1)
			p := week
			if clocks[0] != clocks[1] {
				p.Snapshots = 0
			}
			for d := range 7 {
				if m.clockError, m.storeError = 0, 0; slices.Contains(wrongDays, d) {
					m.clockError, m.storeError = clocks[0], clocks[1]
				}
				m.now += day - 60
				m.write(2)
				m.snapshot()
				if names := m.prune(p); len(names) > 0 {
					t.Fatalf("errors %v on days %v: day %d prunes %q", clocks, wrongDays, d, names)
				}
			}
			m.clockError, m.storeError = 0, 0
			for range 16 {
				m.now += day
				m.snapshot()
			}
			if names := m.prune(Retention{}); len(names) > 0 {
				t.Errorf("a retention of 0 prunes %q", names)
			}
			if names := m.prune(p); len(names) < 20 {
				t.Errorf("errors %v on days %v hold back pruning: %q", clocks, wrongDays, names)
			}
			m.expect(m.load(), atSecond(m.now-7*day), m.data())
		}
	}
}

func TestPruningLeavesNoHoleAfterAnUndoneBranch(t *testing.T) {
	old := newSimulation(t).newMaster(1)
	old.write(3)
	fork := old.end()
	old.write(3)
	m := old.succeed(fork, 2).attach()
	for range 6 {
		m.now += day
		m.write(1)
		m.snapshotOnly()
		m.write(1)
		m.prune(Retention{Period: time.Hour, SnapshotInterval: 36 * time.Hour})
		if faults := m.load().Verify(t.Context(), nil); len(faults) > 0 {
			t.Fatal(faults)
		}
	}
	m.expectRanges(m.load(), fmt.Sprintf("%d..%d", m.now-origin-day-2, m.now-origin))
}

func TestVerifyTellsAnInterruptedPruningFromALostSnapshot(t *testing.T) {
	m := newSimulation(t).newMaster(1)
	first := m.term().Snapshot(m.end(), m.now)
	for _, next := range []func(){m.snapshot, m.skip, m.snapshot, m.skip, m.snapshot} {
		m.write(1)
		m.now += day
		next()
	}
	whole := maps.Clone(m.store)
	for _, name := range m.load().Expired(Retention{Period: time.Hour, Now: utc(m.now), History: m.history}) {
		delete(m.store, name)
		if faults := m.load().Verify(t.Context(), nil); len(faults) > 0 {
			t.Fatalf("after deleting %s: %v", name, faults)
		}
	}
	m.store = whole
	delete(m.store, first)
	m.mentions(fmt.Sprint(m.load().Verify(t.Context(), nil)), "an object is missing")
}

func TestPruningDuringAReadIsNoDamage(t *testing.T) {
	m := newSimulation(t).newMaster(1)
	for range 3 {
		m.write(3)
		m.now += day
		m.snapshot()
	}
	verifying, resolving, reading := m.load(), m.load(), m.load()
	p, _ := reading.Resolve(t.Context(), atSecond(origin+2))
	_ = m.store.Delete(t.Context(), m.load().Expired(Retention{Period: time.Hour, Now: utc(m.now), History: m.history})...)
	remains := describeRanges(m.load().Ranges())
	if faults := verifying.Verify(t.Context(), nil); len(faults) > 0 {
		t.Error(faults)
	}
	m.expectError(resolving, atSecond(origin+2), "before the first snapshot", remains)
	r, _ := reading.Read(t.Context(), p, nil)
	m.mentions(fmt.Sprint(r.Close()), "is missing", remains)
}

// racingStore leaves an object out of its first listing, as a directory may while files are added.
type racingStore struct {
	memoryStore
	skip string
}

func (s *racingStore) List(ctx context.Context, dir string) ([]objectstore.Object, error) {
	objects, err := s.memoryStore.List(ctx, dir)
	objects = slices.DeleteFunc(objects, func(o objectstore.Object) bool { return o.Name == s.skip })
	s.skip = ""
	return objects, err
}

func TestAnIncompleteListingIsRepeated(t *testing.T) {
	m := newSimulation(t).newMaster(1)
	m.write(1)
	skip := lastOf(m.store.names())
	m.write(1)
	all, err := Open(t.Context(), &racingStore{m.store, skip})
	if err != nil {
		t.Fatal(err)
	}
	m.expect(all[0].(*Catalog), Target{}, m.data())
}

// listedStore answers List without the cost of sorting.
type listedStore struct {
	memoryStore
	listing []objectstore.Object
}

func (s listedStore) List(context.Context, string) ([]objectstore.Object, error) {
	return s.listing, nil
}

// BenchmarkCatalog shows that the cost grows linearly with the number of segments.
func BenchmarkCatalog(b *testing.B) {
	for _, segments := range []int{6_000, 60_000} {
		m := newSimulation(b).newMaster(1)
		for i := range segments {
			if m.write(1); i%1000 == 500 {
				fork := m.end()
				m.write(1)
				m = m.succeed(fork, m.history.DataEpoch()+1)
				m.uploaded = fork
			}
		}
		listing, _ := m.store.List(b.Context(), "")
		c, store := m.load(), listedStore{m.store, listing}
		p, _ := c.Resolve(b.Context(), Target{})
		for _, op := range []struct {
			name string
			run  func()
		}{
			{"Load", func() { _, _ = Load(b.Context(), store, "g") }},
			{"Ranges", func() { newView(c.view.inventory).ranges() }},
			{"Resolve", func() { _, _ = c.Resolve(b.Context(), atSecond(m.now-100)) }},
			{"LastFlush", func() { _, _ = c.Resolve(b.Context(), Target{LastFlush: true}) }},
			{"Read", func() { r, _ := c.Read(b.Context(), p, nil); _, _ = io.Copy(io.Discard, r) }},
			{"Expired", func() { c.Expired(Retention{Period: time.Hour, Now: utc(m.now), History: m.history}) }},
		} {
			b.Run(fmt.Sprint(op.name, "/", segments), func(b *testing.B) {
				for b.Loop() {
					op.run()
				}
			})
		}
	}
}
