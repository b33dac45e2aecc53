package memory

import (
	"math"
	"os"
	"strings"
)

// A limit on the address space (ulimit -v or -d) acts like a memory limit, with one difference:
// neither the store nor Go's heap ever unmaps memory, so address space that one of them has used is
// lost to the other. Go's runtime terminates the process when it cannot map more.

const limitsFile = "proc/self/limits"

// addressLimit is a ulimit on the address space. field is the index of the column of /proc/self/statm
// that shows the current usage.
type addressLimit struct {
	bytes int64
	field int
}

// addressLimits reads the current limits, which prlimit can change while the process runs.
func (s *System) addressLimits() (limits []addressLimit) {
	fields := map[string]int{"Max address space": 0, "Max data size": 5}
	for line := range strings.Lines(s.files.read(limitsFile)) { // each line has a name, a soft limit, a hard limit and a unit
		for name, field := range fields {
			rest, ok := strings.CutPrefix(line, name)
			if soft, _, _ := strings.Cut(strings.TrimSpace(rest), " "); ok && parse(soft) < math.MaxInt64 {
				limits = append(limits, addressLimit{parse(soft), field})
			}
		}
	}
	return limits
}

// freeAddresses returns how many more bytes the process may map. limited is false if there is no limit.
func (s *System) freeAddresses() (free int64, limited bool) {
	free = math.MaxInt64
	for _, l := range s.addressLimits() {
		if pages := strings.Fields(s.files.read("proc/self/statm")); l.field < len(pages) {
			free, limited = min(free, l.bytes-parse(pages[l.field])*int64(os.Getpagesize())), true
		}
	}
	return free, limited
}

// spareAddresses is the address space reserved for new threads and for Go's heap, which grows by 64 MiB
// at a time.
const spareAddresses = 96 << 20

// limitAddresses lowers the memory limits in l to two thirds of the usable address space, if ulimit
// restricts it. The last third allows for address ranges that stay mapped but are unused.
func (g *Guard) limitAddresses(l *Limits) {
	free, limited := g.system.freeAddresses()
	if !limited {
		return
	}
	l.addresses = max(free-spareAddresses, 0) + g.system.Mapped() + readHeap().addresses
	if most := l.addresses / 3 * 2; most < l.Most {
		l.Most, l.Source, l.Budget = most, "/"+limitsFile, min(l.Budget, most)
	}
}

// addressRoom returns how many more bytes fit within the address space limit, whether the store or
// Go's heap allocates them. It assumes that heap objects need twice their size in address space,
// because a large object does not fit into the gaps that smaller ones have left.
func (g *Guard) addressRoom(l *Limits, h *heap) int64 {
	if l.addresses == 0 {
		return math.MaxInt64
	}
	return min(l.addresses-h.addresses-g.outside(), (l.addresses-g.system.Mapped())/2-h.used())
}
