package archive

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
)

var histories = flag.Int("histories", 3, "number of random histories for each test of the catalog")

// scenario is a random history of a group.
type scenario struct {
	*model // the current master
	*rand.Rand
	undone []string // the data of masters whose last uploads did not survive
	gaps   int
}

func eachScenario(t *testing.T, count int, test func(s *scenario)) {
	for seed := range count {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := &scenario{Rand: rand.New(rand.NewPCG(uint64(seed), 0))}
			s.model = newSimulation(t).newMaster(uint64(min(seed%3, 1) * 8)) // every third has no group
			test(s)
		})
	}
}

func (s *scenario) run(steps int) {
	for range steps {
		s.now += int64(s.IntN(3))
		switch s.IntN(14) {
		case 0:
			s.snapshot()
		case 1:
			s.snapshotOnly() // in the middle of a segment
			s.write(1)
		case 2:
			s.failOver()
		case 3:
			s.fork()
		case 4:
			s.disturb()
		case 5:
			s.unit(s.IntN(3), "SET text FLUSHALL", "DEL k")
		case 6, 7, 8:
			s.upload()
		default:
			s.set()
		}
	}
	s.write(1)
}

func (s *scenario) nextEpoch() uint64 { return s.history.DataEpoch() + min(s.history.DataEpoch(), 1) }

// failOver may pass through a term without objects. The old master may upload after its successor.
func (s *scenario) failOver() {
	old := s.model
	s.model = old.succeed(old.end(), s.nextEpoch())
	if s.IntN(3) == 0 {
		s.set()
		s.model = s.succeed(s.end(), s.nextEpoch())
	}
	if s.attach(); s.IntN(2) == 0 {
		old.upload()
	}
}

// fork loses writes of which the store has some in the same segment as surviving ones.
func (s *scenario) fork() {
	s.set()
	offset := s.end()
	s.write(2)
	s.undone = append(s.undone, s.data())
	s.now++
	s.model = s.succeed(offset, s.nextEpoch()).attach()
}

func (s *scenario) disturb() {
	switch s.IntN(3) {
	case 0:
		s.upload()
		s.set()
		s.gaps++
		s.skip()
	case 1:
		s.stream = append(s.stream, "      "...)
		s.append("PING", "hf:gap")
	default:
		s.now += 10
	}
}

func TestEverySecondOfARangeIsExact(t *testing.T) {
	testkit.Long(t)
	eachScenario(t, *histories, func(s *scenario) {
		s.run(50)
		c := s.load()
		var undone []string
		surviving := 0
		for _, r := range c.Ranges() {
			if r.To.Before(r.From) {
				s.Fatalf("%+v is inverted", r)
			}
			if r.Undone {
				data, _, _ := restoreModel(s.Context(), c, Target{Position: r.End})
				undone = append(undone, data)
				continue
			}
			surviving++
			for second := r.From.Unix(); second <= r.To.Unix(); second++ {
				s.expect(c, atSecond(second), s.dataAt(second))
			}
		}
		slices.Sort(undone)
		if slices.Sort(s.undone); surviving == 0 || surviving > s.gaps+1 || !slices.Equal(undone, s.undone) {
			s.Errorf("%d gaps and %d forks, but %s", s.gaps, len(s.undone), s.describe(c))
		}
		s.mentions(s.expect(c, Target{}, s.data()), formatSecond(s.now))
		s.mentions(s.expect(c, atSecond(s.now+day), s.data()), formatSecond(s.now))
		s.expectError(c, atSecond(origin), "before the first snapshot", "can be restored")
		s.expectError(c, Target{LastFlush: true}, "no FLUSHALL")
		if faults := c.Verify(s.Context(), nil); len(faults) > 0 {
			s.Error(faults)
		}
	})
}

// damages are the ways in which an object is damaged. other is the content of another object.
var damages = []func(data, other []byte, r *rand.Rand) []byte{
	func(_, _ []byte, _ *rand.Rand) []byte { return nil }, // deleted
	func(_, other []byte, _ *rand.Rand) []byte { return other },
	func(data, _ []byte, r *rand.Rand) []byte { return data[:r.IntN(len(data))] },
	func(data, _ []byte, _ *rand.Rand) []byte { return append(slices.Clone(data), 0, 0, 0) },
	func(data, _ []byte, r *rand.Rand) []byte {
		data = slices.Clone(data)
		data[8+r.IntN(len(data)-8)] ^= 0x55
		return data
	},
}

func TestALostObjectGivesTheRightDataOrAnError(t *testing.T) {
	testkit.Long(t)
	eachScenario(t, *histories/3, func(s *scenario) {
		s.run(20)
		s.unit(1, "flushdb async")
		flushed := strings.TrimSuffix(s.data(), "1 flushdb async;")
		s.write(1)
		s.write(1)
		s.write(1)
		intact, names := s.store, s.store.names()
		for i, name := range names {
			for _, change := range damages {
				s.store = maps.Clone(intact)
				o := intact[name]
				o.modified = s.now + 5
				if o.data = change(o.data, intact[names[(i+2)%len(names)]].data, s.Rand); o.data != nil {
					s.store[name] = o
				} else if delete(s.store, name); intact[name].modified == s.now {
					continue // nothing shows that the newest object is missing
				}
				if !sameContent(o.data, intact[name].data) {
					s.checkDamaged(name, flushed)
				}
			}
		}
	})
}

// sameContent reports whether two segments decompress alike. A changed byte may only point to an equal match.
func sameContent(a, b []byte) bool {
	x, errA := decompress(bytes.NewReader(a), 2*maxHeader)
	y, errB := decompress(bytes.NewReader(b), 2*maxHeader)
	return errA == nil && errB == nil && len(x) <= 2*maxHeader && len(a) == len(b) && bytes.Equal(x, y)
}

func (s *scenario) checkDamaged(name, flushed string) {
	_, damaged := s.store[name]
	second := origin + 1 + s.Int64N(s.now-origin)
	for target, want := range map[Target]string{{}: s.data(), {LastFlush: true}: flushed, atSecond(second): s.dataAt(second)} {
		c := s.load()
		got, p, err := restoreModel(s.Context(), c, target)
		if err == nil && got != want {
			s.Fatalf("without %s, %+v gives %+v\n got %s\nwant %s\n%s", name, target, p, got, want, s.describe(c))
		}
		if err != nil && damaged && target.Time.IsZero() {
			s.mentions(err.Error(), name, describeRanges(c.Ranges()))
		}
	}
	c := s.load()
	if faults := c.Verify(s.Context(), nil); damaged {
		s.mentions(fmt.Sprint(faults), name)
	}
	for _, r := range c.Ranges() {
		if !r.Undone {
			s.expect(c, Target{Time: r.To}, s.dataAt(r.To.Unix()))
		}
	}
}

func TestTrueTimesAroundAWrongClock(t *testing.T) {
	testkit.Long(t)
	eachScenario(t, *histories*4, func(s *scenario) {
		s.write(5)
		s.run(10)
		s.write(2)
		s.set()
		began := s.now
		if s.IntN(2) == 0 {
			s.upload()
		}
		s.clockError = []int64{10 * year, -10 * year, hour, -hour, -8}[s.IntN(5)]
		for range 1 + s.IntN(12) {
			s.now++
			if s.set(); s.IntN(3) == 0 {
				s.upload()
			} else if s.IntN(8) == 0 {
				s.snapshot()
			}
		}
		copied := s.clockError != -8 && s.IntN(2) == 0
		s.now, s.clockError = s.now+1, 0
		ended := s.now
		s.set()
		s.write(2)
		s.write(5)
		for name, o := range s.store {
			if copied {
				s.store[name] = storedObject{o.data, s.now + day}
			}
		}
		c := s.load()
		for second := int64(origin + 1); second <= s.now+2; second++ {
			if second > began && second <= ended || s.gaps > 0 && second <= began && second > origin+5 {
				continue
			}
			s.expect(c, atSecond(second), s.dataAt(second))
		}
		for _, r := range c.Ranges() {
			for _, end := range []time.Time{r.From, r.To} {
				if _, err := c.Resolve(s.Context(), Target{Time: end}); err != nil && !r.Undone {
					s.Errorf("%+v: %v", r, err)
				}
			}
			if r.To.Sub(r.From) > 10*time.Minute && !copied {
				s.Errorf("a range claims the seconds that the clock skipped: %s", s.describe(c))
			}
		}
	})
}

func TestPruningKeepsTheRetentionPeriod(t *testing.T) {
	testkit.Long(t)
	eachScenario(t, *histories, func(s *scenario) {
		const period = 30
		for range 6 {
			s.run(20)
			s.snapshot()
			before := s.load()
			s.prune(Retention{Period: period * time.Second, SnapshotInterval: period * time.Second})
			after := s.load()
			for second := s.now - period; second <= s.now; second += 3 {
				if want, _, err := restoreModel(s.Context(), before, atSecond(second)); err == nil {
					s.expect(after, atSecond(second), want)
				}
			}
			if faults := after.Verify(s.Context(), nil); len(faults) > 0 {
				s.Fatal(faults)
			}
		}
		if c := s.load(); c.Ranges()[0].From.Unix() <= origin+1 {
			s.Errorf("nothing was pruned: %s", s.describe(c))
		}
	})
}

// prune deletes what has expired, and returns the names.
func (m *model) prune(p Retention) []string {
	p.Now, p.History = utc(m.now+m.clockError), m.history
	names := m.load().Expired(p)
	m.store = maps.Clone(m.store) // for catalogs that were loaded before
	_ = m.store.Delete(m.Context(), names...)
	return names
}
