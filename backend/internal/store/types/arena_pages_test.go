package types

import (
	"fmt"
	"os"
	"slices"
	"testing"
)

// useKernelPage gives new arenas the layout that they have on a kernel with pages of this size. The
// test must not run in parallel.
func useKernelPage(t *testing.T, size int) {
	set := func(size int) {
		pageShift = pageShiftFor(size)
		pageSize = 1 << pageShift
		maxSmall = 2 * pageSize
		classes = makeClasses()
	}
	set(max(size, os.Getpagesize()))
	t.Cleanup(func() { set(os.Getpagesize()) })
}

// The kernel rounds a range that it releases up to its own pages. Whatever their size, that must
// reach no live block, and memory must come back.
func TestKernelPagesOfAnySize(t *testing.T) {
	for _, kernelPage := range []int{4 << 10, 16 << 10, 64 << 10} {
		t.Run(fmt.Sprint(kernelPage), func(t *testing.T) {
			useKernelPage(t, kernelPage)
			TestClassesHoldWhatTheyAreAskedFor(t)
			a := newTestArena(t)
			var live []block
			for i := range 1200 {
				b := block{n: []int{100, 3000, 20_000, 56_000, 140_000}[i%5], fill: byte(i) | 1}
				b.r = a.Alloc(b.n)
				copy(a.Bytes(b.r, b.n), slices.Repeat([]byte{b.fill}, b.n))
				live = append(live, b)
			}
			live = slices.DeleteFunc(live, func(b block) bool {
				if b.fill%8 == 1 {
					return false
				}
				a.Free(b.r)
				return true
			})
			for i := range live {
				NewCompactor(a, 1).Move(&live[i].r)
			}
			a.Trim(1 << 40)
			for p := uint32(1); p < a.top; p += a.spans[p].pages {
				if run := a.pageBytes(p, a.spans[p].pages); (cap(a.mem)-cap(run))%kernelPage != 0 || len(run)%kernelPage != 0 {
					t.Fatalf("the run at page %d shares a page of the kernel with another one", p)
				}
			}
			for _, b := range live {
				b.check(t, a)
			}
			if a.Fragmented() != 0 || a.Resident() > a.Allocated()*11/10 {
				t.Errorf("%d bytes occupy %d, of which %d are fragmented", a.Allocated(), a.Resident(), a.Fragmented())
			}
		})
	}
}

// A free run at the end of the used range is split like any other, even if the search has missed it.
// Otherwise its rest would count as never used, and so as zeroes.
func TestFreeTailThatTheSearchMisses(t *testing.T) {
	a := newTestArena(t)
	var short []Ref
	for range 10 {
		short = append(short, a.Alloc(32*pageSize))
		a.Alloc(3 * pageSize)
	}
	tail := a.Alloc(35 * pageSize)
	a.Bytes(tail, 35*pageSize)[34*pageSize] = 1
	a.Free(tail)
	for _, r := range short {
		a.Free(r)
	}
	a.Alloc(33 * pageSize)
	block{r: a.AllocZero(40 * pageSize), n: 40 * pageSize}.check(t, a)
}

func TestArenasWithoutReservationKeepApart(t *testing.T) {
	before := Mapped()
	var arenas [3]Arena
	for i := range arenas {
		a := &arenas[i]
		if !a.place(1<<30) || a.mapSpans() != nil || !a.makeReady(pagesFor(4<<20)) {
			t.Fatalf("arena %d got no addresses", i)
		}
		a.mem[3<<20] = byte(i)
	}
	if got := Mapped() - before; got != 3*4<<20 {
		t.Errorf("%d bytes are mapped", got)
	}
	for i := range arenas {
		if arenas[i].mem[3<<20] != byte(i) {
			t.Errorf("arena %d was overwritten", i)
		}
		arenas[i].Close()
	}
	if Mapped() != before {
		t.Errorf("%d bytes stay mapped", Mapped()-before)
	}
}
