package commands

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
	"holdfast/backend/netio/testkit"
)

// Data with a history must behave like a fresh copy of the same content, once the node has been idle.
const (
	maxWorkRatio   = 3
	maxMemoryRatio = 2
	usualSize      = 1000 // elements at the peak of a history
)

func TestHistories(t *testing.T) {
	seed, sizes := newSeed(t), []int{usualSize}
	if testkit.RunsLong() && !testing.Short() {
		sizes = append(sizes, 10*usualSize)
	}
	eachHistory(sizes, func(name string, s *subject, h history, to shape) {
		t.Run(name, func(t *testing.T) {
			aged := play(t, s, h, to, seed)
			before := aged.content()
			aged.idle()
			if after := aged.content(); after != before {
				t.Fatalf("the replies changed while the node was idle:\n%.500s\n%.500s", after, before)
			}
			fresh := aged.freshCopy()
			if got, want := aged.content(), fresh.content(); got != want {
				t.Fatalf("the replies differ from those of a fresh copy:\n%.500s\n%.500s", got, want)
			}
			if got, want := aged.Store.UsedMemory(), fresh.Store.UsedMemory(); got > maxMemoryRatio*want {
				t.Errorf("memory: %d bytes, and %d for a fresh copy", got, want)
			}
			got, want := aged.work(), fresh.work()
			if got.lookup > maxWorkRatio*want.lookup || got.walk > maxWorkRatio*want.walk {
				t.Errorf("work: %+v, and %+v for a fresh copy", got, want)
			}
			if got, want := aged.DB.Len(), fresh.DB.Len(); got != want {
				t.Errorf("%d keys, and %d in a fresh copy", got, want)
			}
			aged.checkScan()
			aged.checkDraws()
		})
	})
}

// BenchmarkHistories reports the highest ratio of a command's time after a history to its time on a fresh copy. The
// last line has the highest ratios of all histories. Run it with -benchtime 1x.
func BenchmarkHistories(b *testing.B) {
	var highestTime, highestMemory float64
	eachHistory([]int{usualSize, 10 * usualSize}, func(name string, s *subject, h history, to shape) {
		b.Run(name, func(b *testing.B) {
			aged := play(b, s, h, to, *seedFlag)
			aged.idle()
			fresh := aged.freshCopy()
			memory := float64(aged.Store.UsedMemory()) / float64(fresh.Store.UsedMemory())
			names := fresh.names()
			worst, command := 0.0, ""
			for _, probe := range s.probes {
				if ratio := timeRatio(aged, fresh, probe, names); ratio > worst {
					worst, command = ratio, probe
				}
			}
			highestTime, highestMemory = max(highestTime, worst), max(highestMemory, memory)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(worst, "x-time-of-"+words(command)[0])
			b.ReportMetric(memory, "x-memory")
		})
	})
	b.Run("highest", func(b *testing.B) {
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(highestTime, "x-time")
		b.ReportMetric(highestMemory, "x-memory")
	})
}

// timeRatio compares the time of a probe on two stores, for a sample of names. The stores take turns, and the fastest
// round of each counts.
func timeRatio(aged, fresh *player, probe string, names []string) float64 {
	const rounds = 15
	samples := 50
	if fresh.time(fresh.expand(probe, names[0])) > 50*time.Microsecond { // it reads all elements
		samples = 3
	}
	var requests [][]string
	for i := range samples {
		requests = append(requests, aged.expand(probe, names[i*len(names)/samples])...)
	}
	aged.time(aged.expand(probe, names[0]))
	agedTime, freshTime := time.Hour, time.Hour
	for range rounds {
		agedTime = min(agedTime, aged.time(requests))
		freshTime = min(freshTime, fresh.time(requests))
	}
	return float64(agedTime) / float64(freshTime)
}

// shape is the number of elements at the peak of a history, and whether "few" or "many" are left at its end.
type shape struct {
	size int
	left string
}

func eachHistory(sizes []int, run func(name string, s *subject, h history, to shape)) {
	var shapes []shape
	for _, size := range sizes {
		shapes = append(shapes, shape{size, "few"}, shape{size, "many"})
	}
	for _, s := range subjects {
		for _, h := range slices.Concat(commonHistories, s.histories) {
			if h.scans && s.scan == "" {
				continue
			}
			for _, to := range shapes {
				run(fmt.Sprintf("%s/%s/%d/%s", s.name, h.name, to.size, to.left), s, h, to)
			}
		}
	}
}

// play returns a store that has gone through history h.
func play(t testing.TB, s *subject, h history, to shape, seed uint64) *player {
	size := to.size
	p := &player{rig: newRig(t), subject: s, size: size, key: "k"}
	p.Rand = rand.New(rand.NewPCG(seed, uint64(size)+checksum(s.name+h.name+to.left)))
	p.drawScanOrder()
	p.Store.RepackStreams(true)
	p.left = []int{5 + p.IntN(50), 130 + p.IntN(100)}[p.IntN(2)] // within the compact encodings, or just beyond
	if to.left == "many" {
		p.left = size/10 + p.IntN(size*4/10)
	}
	p.run(s.create, "")
	h.play(p)
	return p
}

func (p *player) drawScanOrder() {
	order, err := store.ParseScanOrder(fmt.Sprintf("%016x%016x%016x%016x", p.Uint64(), p.Uint64(), p.Uint64(), p.Uint64()))
	if err != nil {
		p.t.Fatal(err)
	}
	p.Store.SetScanOrder(order)
}

func checksum(text string) (sum uint64) {
	for _, c := range text {
		sum = 31*sum + uint64(c)
	}
	return sum
}

// idle does what a node does in 10 s without clients. It does not defragment, which a node does only for large amounts.
func (p *player) idle() {
	for range 10 {
		p.Now += 1000
		p.Store.SetNow(p.Now)
		for p.Store.Tidy(100) || p.Store.Rehash(100) {
		}
	}
}

// freshCopy builds the same content in a new store, with ordinary commands and in an order that hides the history.
func (p *player) freshCopy() *player {
	fresh := &player{rig: newRig(p.t), Rand: p.Rand, subject: p.subject, key: p.key}
	fresh.Now = p.Now
	fresh.Store.SetNow(p.Now)
	fresh.drawScanOrder() // in the same order, the content of a partial scan would have adjacent hashes here too
	p.copy(p, fresh)
	fresh.idle()
	return fresh
}

// content returns the replies that describe the data.
func (p *player) content() string {
	var replies []string
	for _, read := range p.reads {
		elements := p.list(read)
		if p.unordered {
			slices.Sort(elements)
		}
		replies = append(replies, elements...)
	}
	return strings.Join(replies, " ")
}

// work is what commands must read, as the structure implies it. Units are entries of a table, or elements of a listpack.
type work struct {
	lookup float64 // to find one element
	walk   float64 // to visit all
}

func (p *player) work() work {
	v, ok := p.DB.Look([]byte(p.key))
	if !ok {
		return tableWork(p.DB.Tables())
	}
	n := float64(v.Len())
	switch large := v.Root.Large.(type) {
	case interface{ Tables() []types.TableStats }:
		return tableWork(large.Tables())
	case *types.Quicklist:
		return work{lookup: float64(large.Nodes()), walk: n + float64(large.Nodes())}
	}
	if v.Type != store.Stream {
		return work{lookup: n / 2, walk: n}
	}
	var w work
	s := v.Stream()
	s.EachNode(func(_ types.StreamID, lp []byte) bool {
		w.walk += float64(types.Listpack(lp).Len())
		return true
	})
	nodes, _ := s.Nodes()
	w.lookup = w.walk / float64(nodes)
	return w
}

// tableWork counts a lookup in the chain of the average entry. A walk reads buckets in sequence, four in the time of an entry.
func tableWork(tables []types.TableStats) (w work) {
	entries := 0
	for _, t := range tables {
		entries += t.Used
		w.walk += float64(t.Used) + float64(t.Size)/4
		for length, chains := range t.Chains {
			w.lookup += float64(chains * length * (length + 1) / 2)
		}
	}
	w.lookup = 1 + w.lookup/float64(entries) // the bucket, and the entries
	w.lookup = max(w.lookup, 2.25)           // the average of a half-full table; a tiny one can be lucky
	return w
}

// checkScan checks that a scan returns every element once, in pages of about the requested size.
func (p *player) checkScan() {
	if p.scan == "" {
		return
	}
	var all []string
	pages, longest := 0, 0
	p.eachPage(10, func(page []string) bool {
		all = append(all, page...)
		pages++
		longest = max(longest, len(page))
		return true
	})
	slices.Sort(all)
	if want := slices.Sorted(slices.Values(p.names())); !slices.Equal(all, want) {
		p.t.Errorf("scan: %d elements of %d", len(all), len(want))
	}
	tooLong := pages > 1 && longest > maxWorkRatio*10 // a compact encoding is one page
	if tooLong || pages > maxWorkRatio*(len(all)/10+1) {
		p.t.Errorf("scan: %d elements in %d pages of up to %d", len(all), pages, longest)
	}
}

// checkDraws checks that all elements are drawn equally often, and then that distinct ones are found.
func (p *player) checkDraws() {
	if p.draw == "" {
		return
	}
	const each = 20
	names, hits := p.names(), map[string]float64{}
	for range each * len(names) {
		hits[string(p.run(p.draw, ""))]++
	}
	chi := float64(len(names)-len(hits)) * each
	for _, n := range hits {
		chi += (n - each) * (n - each) / each
	}
	// Chance exceeds this limit less than once in a billion runs (Laurent and Massart's bound).
	if k := float64(len(names)); chi > k+10*math.Sqrt(k)+50 {
		p.t.Fatalf("draws: chi square is %.0f, and %d of %d elements were drawn", chi, len(hits), len(names))
	}
	if p.draw == "RANDOMKEY" {
		return
	}
	wanted := len(names) / 4
	drawn := p.list(p.draw + " " + strconv.Itoa(wanted))
	slices.Sort(drawn)
	if distinct := len(slices.Compact(drawn)); distinct != wanted {
		p.t.Errorf("draws: %d distinct elements instead of %d", distinct, wanted)
	}
}
