package memory

import (
	"math"
	"os"
	"strconv"
	"strings"
)

// System reads from the kernel how much memory this process may use.
type System struct {
	// Mapped returns the address space mapped for the data, in bytes. It may be set before NewGuard.
	Mapped func() int64

	files  *kernelFiles
	groups []cgroup // the process's control groups, the innermost first
}

// OpenSystem finds the control groups of this process. All files are below root: "/", except in
// tests.
func OpenSystem(root string) *System {
	files := newKernelFiles(root)
	return &System{Mapped: func() int64 { return 0 }, files: files, groups: findGroups(files)}
}

// Close closes the files that were read.
func (s *System) Close() { s.files.close() }

// Room is how much memory the kernel gives this process, in bytes.
type Room struct {
	Most   int64  // the most that the process may ever use: the machine's memory or the limit of a control group
	Source string // the kernel file from which the limit in the Most field was read
	Free   int64  // bytes still free under the memory limit; when none are left, the kernel kills one of the processes that share the limit
}

// Room reads the current memory limit and free memory.
func (s *System) Room() Room {
	machine := s.files.read("proc/meminfo")
	r := Room{Most: kilobytes(machine, "MemTotal:"), Source: "/proc/meminfo", Free: kilobytes(machine, "MemAvailable:")}
	for _, g := range s.groups {
		limit, file := g.limit()
		if limit < r.Most {
			r.Most, r.Source = limit, "/"+file
		}
		if limit < math.MaxInt64 {
			r.Free = min(r.Free, limit-g.taken())
		}
	}
	return r
}

// Resident returns the resident memory of this process in bytes. own is the part that is not backed by
// files, which the kernel cannot drop and read again. Both results are 0 if they are unknown.
func (s *System) Resident() (all, own int64) {
	fields := strings.Fields(s.files.read("proc/self/statm")) // size resident shared …, in pages
	if len(fields) < 3 {
		return 0, 0
	}
	page := int64(os.Getpagesize())
	return parse(fields[1]) * page, (parse(fields[1]) - parse(fields[2])) * page
}

// kilobytes returns a field of /proc/meminfo in bytes.
func kilobytes(text, field string) int64 {
	if kb, ok := lookup(text, field); ok {
		return kb << 10
	}
	return math.MaxInt64
}

// lookup returns the number after a name at the beginning of a line. ok is false if there is no
// such line.
func lookup(text, name string) (value int64, ok bool) {
	for line := range strings.Lines(text) {
		if f := strings.Fields(line); len(f) > 1 && f[0] == name {
			return parse(f[1]), true
		}
	}
	return math.MaxInt64, false
}

// parse reads a number of bytes. Anything else, such as the word max, means that there is no limit.
func parse(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return math.MaxInt64
	}
	return n
}
