package memory

import (
	"math"
	"os"
	"strings"
)

// A limit on the address space (ulimit -v or -d) is a limit on memory with one difference: neither
// the data nor Go's heap ever returns addresses, so what one of them has used once is lost to the
// other. Go's runtime ends the process when it gets none.

const limitsFile = "proc/self/limits"

// addressLimit is a limit on one field of /proc/self/statm.
type addressLimit struct {
	bytes int64
	field int
}

func findAddressLimits(kernel *kernelFiles) (limits []addressLimit) {
	fields := map[string]int{"Max address space": 0, "Max data size": 5}
	for line := range strings.Lines(kernel.readOnce(limitsFile)) { // name soft hard unit
		for name, field := range fields {
			rest, ok := strings.CutPrefix(line, name)
			if soft, _, _ := strings.Cut(strings.TrimSpace(rest), " "); ok && parse(soft) < math.MaxInt64 {
				limits = append(limits, addressLimit{parse(soft), field})
			}
		}
	}
	return limits
}

// freeAddresses returns how many more bytes the process may map. limited is false if any number.
func (s *System) freeAddresses() (free int64, limited bool) {
	free = math.MaxInt64
	for _, l := range s.addressLimits {
		if pages := strings.Fields(s.files.read("proc/self/statm")); l.field < len(pages) {
			free, limited = min(free, l.bytes-parse(pages[l.field])*int64(os.Getpagesize())), true
		}
	}
	return free, limited
}

// spareAddresses stay free for new threads, and because Go's heap grows by 64 MiB at a time.
const spareAddresses = 96 << 20

// limitAddresses lowers l to what the address space allows. A third of it is left for addresses
// that are mapped and hold nothing.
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

// addressRoom returns how many more bytes both the data and Go's heap have addresses for. Objects
// count twice, because a large one does not fit into the gaps that smaller ones have left.
func (g *Guard) addressRoom(l *Limits, h *heap) int64 {
	if l.addresses == 0 {
		return math.MaxInt64
	}
	return min(l.addresses-h.addresses-g.outside(), (l.addresses-g.system.Mapped())/2-h.used())
}
