package memory

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
)

const mb = 1 << 20

// guarded returns a Guard that has room for so many bytes more than the test has taken.
func guarded(t *testing.T, room int64) *Guard {
	t.Helper()
	runtime.GC()
	budget := (readHeap().used() + room) * 16 / 13 // what is kept free is three sixteenths
	text := fmt.Sprintf("MemTotal: %d kB\nMemAvailable: %d kB\n", budget>>10, budget>>10)
	g := NewGuard(OpenSystem(files(t, map[string]string{"proc/meminfo": text})), func() int64 { return 0 })
	t.Cleanup(g.Close)
	return g
}

// held keeps what a test takes from being garbage.
var held [][]byte

// Somebody who takes and drops gets all that he asks for; who keeps it does not.
func TestGuardTellsGarbageFromData(t *testing.T) {
	g := guarded(t, 64*mb)
	take := func() []byte { return make([]byte, 8*mb) }
	fits := func() bool {
		g.spent = 0 // on a busy machine, slow collections would reach their rate limit
		return g.Fits(8 * mb)
	}
	for i := range 40 {
		if !fits() {
			t.Fatalf("refused after %d MB of garbage, with room for %d MB", 8*i, g.Room()/mb)
		}
		held = append(held[:0], take())
	}
	held = nil
	given := 0
	for ; given < 40 && fits(); given++ {
		held = append(held, take())
	}
	held = nil
	if given < 5 || given > 8 {
		t.Errorf("%d MB were given of 64", 8*given)
	}
	if err := g.Demand(1 << 40); err == nil || !strings.Contains(err.Error(), "/proc/meminfo") {
		t.Errorf("a terabyte: %v", err)
	}
	g.Dropped()
	if !g.Fits(40 * mb) {
		t.Errorf("what was dropped is not free: room for %d MB", g.Room()/mb)
	}
}

// What must be done may use some of what is kept for everyday work, and no more.
func TestGuardKeepsSomethingForWhatMustBeDone(t *testing.T) {
	g := guarded(t, 32*mb)
	over := g.Room() + g.Limits().Everyday()/2
	if g.Fits(over) || !g.Bears(over) || g.Bears(over+g.Limits().Everyday()) {
		t.Errorf("%d MB: fits %v, bears %v, twice the reserve %v", over/mb, g.Fits(over), g.Bears(over), g.Bears(over+g.Limits().Everyday()))
	}
}

// The collector keeps Go's heap below the limit, also as the rest of the process grows.
func TestGuardLimitsTheCollector(t *testing.T) {
	before := debug.SetMemoryLimit(-1)
	outside := int64(0)
	g := guarded(t, 256*mb)
	g.outside = func() int64 { return outside }
	g.Refresh()
	first := debug.SetMemoryLimit(-1)
	outside = 128 * mb
	g.Refresh()
	if second := debug.SetMemoryLimit(-1); first-second != outside || first > g.Limits().Budget {
		t.Errorf("the limit went from %d to %d MB under a budget of %d", first/mb, second/mb, g.Limits().Budget/mb)
	}
	outside = 1 << 40
	g.Refresh()
	if least := debug.SetMemoryLimit(-1); least < readHeap().live {
		t.Errorf("with %d MB in use the collector would never rest below %d", readHeap().live/mb, least/mb)
	}
	g.Close()
	if after := debug.SetMemoryLimit(-1); after != before {
		t.Errorf("the limit was %d and stays %d", before, after)
	}
}

// What large things have left behind is given back to the system without another
// allocation, which is what the runtime would wait for.
func TestLeftoversAreGivenBack(t *testing.T) {
	g := guarded(t, 1<<30)
	g.Tidy(0)
	small := readHeap().mapped
	for range 10 {
		held = append(held, make([]byte, 20*mb))
	}
	g.Tidy(200 * mb)
	large := readHeap().mapped
	held = nil
	testkit.Within(t, 20*time.Second, "the heap shrinks", func() error {
		g.Tidy(0)
		if now := readHeap().mapped; now > small+2*little {
			return fmt.Errorf("%d of %d MB remain; before there were %d", now/mb, large/mb, small/mb)
		}
		return nil
	})
}

// A heap that holds what it holds is not collected again and again for nothing.
func TestLeftoverWaitsLongerWhenThereIsNothing(t *testing.T) {
	var o leftover
	now, runs := time.Now(), 0
	h := &heap{mapped: 1 << 30}
	for range 600 { // seconds
		now = now.Add(time.Second)
		if o.due(h, 1<<30, now) {
			runs++
			o.collected(h, 1<<30, now)
		}
	}
	if runs < 5 || runs > 12 {
		t.Errorf("%d collections in ten minutes", runs)
	}
	if now = now.Add(time.Second); !o.due(h, 1<<29, now) {
		t.Error("half a gigabyte of replies was read, and nobody looks for what that left")
	}
}
