package tables

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
)

var (
	seed = flag.Uint64("tables.seed", 1, "seed of the histories")
	size = flag.Int("tables.size", 10_000, "number of names in a history")
	idle = flag.Duration("tables.idle", testkit.Timeout, "time in which a server must clean up; 10s on an idle machine")
)

// Bytes of the heap that a history may leave beside the tables.
const (
	buffers = 256 << 10 // the servers' bounded buffers and statistics grow with their use

	// For each client at the peak: the arrays indexed by descriptor, and the names of senders that a node keeps for a
	// proxy's connection, up to protocol.MaxSenders.
	perFormerClient = 128
)

// trial is a history of one table.
type trial struct {
	table     table
	history   history
	withProxy bool
}

// trials iterates over the tables with every shape of history, or with one if few is true.
func trials(few bool) func(func(string, trial) bool) {
	return func(yield func(string, trial) bool) {
		random := rand.New(rand.NewPCG(*seed, 0))
		for _, table := range tables {
			for _, server := range []string{"node", "proxy"} {
				chosen := random.IntN(len(shapes))
				for i, shape := range shapes {
					x := trial{table, shape.generate(random, *size), server == "proxy"}
					if skip := few && i != chosen || x.withProxy && !table.inProxy; skip {
						continue
					}
					if !yield(server+"/"+table.name+"/"+shape.name, x) {
						return
					}
				}
			}
		}
	}
}

// usage is the memory of servers, in bytes.
type usage struct{ heap, reported int }

func (s *servers) usage() usage {
	return usage{reported: s.info("memory")["used_memory_overhead"], heap: liveHeap()}
}

func (u usage) since(start usage) usage {
	return usage{max(u.heap-start.heap, 0), max(u.reported-start.reported, 0)}
}

// allocations counts the work of a table's probe. It misses the work of visiting empty slots, which shows as memory. It
// returns the least of several runs, because the servers' periodic work allocates too.
func (s *servers) allocations(table table) float64 {
	least := math.Inf(1)
	for range 10 {
		least = min(least, testing.AllocsPerRun(1, func() { s.admin.do(table.probe) }))
	}
	return least
}

// play applies the history and the table's burst.
func (x trial) play(s *servers) {
	s.play(x.table, x.history)
	if x.table.burst == "" {
		return
	}
	for i, e := range x.history.fresh() {
		c := s.clients[x.table.connectionOf(e.holding)]
		if i == 0 {
			c.do(strings.ReplaceAll(x.table.burst, "SIZE", fmt.Sprint(*size)))
		}
		s.enter(x.table, c, e.holding)
	}
}

// outcome is what the tests compare.
type outcome struct {
	content     string
	usage       usage
	allocations float64
}

// freshOutcome takes the larger heap of two fresh copies. The previous trial's history may become garbage during one
// measurement, which then seems to need no memory.
func (x trial) freshOutcome(t testing.TB) outcome {
	first, second := x.playFresh(t), x.playFresh(t)
	first.usage.heap = max(first.usage.heap, second.usage.heap)
	return first
}

func (x trial) playFresh(t testing.TB) outcome {
	s := start(t, x.withProxy)
	defer s.close()
	empty := s.usage()
	s.play(x.table, x.history.fresh())
	defer runtime.KeepAlive(x.history)
	return outcome{s.content(x.table), s.usage().since(empty), s.allocations(x.table)}
}

func TestHistoryLeavesNoTrace(t *testing.T) {
	for name, x := range trials(!testkit.RunsLong()) {
		t.Run(name, func(t *testing.T) {
			fresh := x.freshOutcome(t)
			s := start(t, x.withProxy)
			defer s.close()
			empty := s.usage()
			x.play(s)
			testkit.Within(t, *idle, "the table is like a fresh one", func() error {
				if content := s.content(x.table); content != fresh.content {
					return fmt.Errorf("it holds\n%.2000s\nand a fresh one\n%.2000s", content, fresh.content)
				}
				got, want := s.usage().since(empty), fresh.usage
				if got.heap > 2*want.heap+buffers+perFormerClient*s.mostClients || got.reported > 2*want.reported+buffers {
					return fmt.Errorf("it takes %+v bytes, and a fresh one %+v", got, want)
				}
				return nil
			})
			runtime.KeepAlive(x.history) // it is part of the empty servers' heap
			if got := s.allocations(x.table); got > 3*fresh.allocations {
				t.Errorf("%q allocates %v times, and %v times with a fresh table", x.table.probe, got, fresh.allocations)
			}
		})
	}
}

// used_memory grows with a full table by between half and twice as much as the heap.
func TestUsedMemoryCountsTheTables(t *testing.T) {
	full := generate(rand.New(rand.NewPCG(*seed, 0)), plan{holdings: *size / 100, names: 100, clients: 1, atOnce: *size})[:*size/100]
	for _, table := range tables {
		t.Run(table.name, func(t *testing.T) {
			s := start(t, false)
			defer s.close()
			empty := s.usage()
			s.play(table, full)
			testkit.Within(t, *idle, "used_memory agrees with the heap", func() error {
				got := s.usage().since(empty)
				if got.heap > 2*got.reported+buffers || got.reported > 2*got.heap+buffers {
					return fmt.Errorf("they have grown by %+v bytes", got)
				}
				t.Logf("they have grown by %+v bytes", got)
				return nil
			})
			runtime.KeepAlive(full)
		})
	}
}

// BenchmarkProbe reports how many times as long a table's probe takes after a history as with a fresh table.
func BenchmarkProbe(b *testing.B) {
	for name, x := range trials(false) {
		b.Run(name, func(b *testing.B) {
			used, fresh := start(b, x.withProxy), start(b, x.withProxy)
			defer used.close()
			defer fresh.close()
			x.play(used)
			fresh.play(x.table, x.history.fresh())
			requests := strings.Repeat(x.table.probe+"\n", 16)
			timeOf := func(s *servers) time.Duration {
				began := time.Now()
				s.admin.do(requests)
				return time.Since(began)
			}
			var withHistory, without time.Duration
			for b.Loop() {
				withHistory += timeOf(used)
				without += timeOf(fresh)
			}
			b.ReportMetric(float64(withHistory)/float64(without), "x-fresh")
		})
	}
}
