package memory

import (
	"math"
	"path/filepath"
	"slices"
	"strings"
)

// cgroup is a control group that limits memory.
type cgroup struct {
	kernel *kernelFiles
	dir    string
	files  *cgroupFiles
}

// cgroupFiles holds the names of the files in which a version of control groups reports memory.
type cgroupFiles struct {
	limits []string // files that hold memory limits; the lowest limit applies
	taken  string
	cached []string // fields of memory.stat with cached files, which the kernel drops before it kills a process
	above  string   // field of memory.stat with the lowest limit of the group and its parents, even those that the process cannot see; "" if there is none
}

var (
	cgroup1 = cgroupFiles{limits: []string{"memory.limit_in_bytes"}, taken: "memory.usage_in_bytes",
		cached: []string{"total_active_file", "total_inactive_file"}, above: "hierarchical_memory_limit"}
	// The kernel does not kill a process above memory.high, but slows it down so much that it
	// hardly runs.
	cgroup2 = cgroupFiles{limits: []string{"memory.max", "memory.high"}, taken: "memory.current",
		cached: []string{"active_file", "inactive_file", "slab_reclaimable"}}
)

// findGroups returns the control groups of this process that it can see, the innermost first. In a
// container that is often only the container's own group.
func findGroups(kernel *kernelFiles) []cgroup {
	files, path := membership(kernel)
	mounted, shown := mountOf(kernel, files)
	if mounted == "" {
		return nil
	}
	below := filepath.Join("/", strings.TrimPrefix(path, strings.TrimSuffix(shown, "/")))
	var groups []cgroup
	for ; ; below = filepath.Dir(below) {
		g := cgroup{kernel: kernel, dir: strings.TrimPrefix(filepath.Join(mounted, below), "/"), files: files}
		if g.read(files.taken) != "" { // the root cgroup of version 2 has no memory usage file
			groups = append(groups, g)
		}
		if below == "/" {
			break
		}
	}
	return groups
}

// membership returns the version of control groups that counts this process's memory, and the path
// of the process's group.
func membership(kernel *kernelFiles) (files *cgroupFiles, path string) {
	for line := range strings.Lines(kernel.readOnce("proc/self/cgroup")) { // number:controllers:path
		parts := strings.SplitN(strings.TrimSuffix(line, "\n"), ":", 3)
		switch {
		case len(parts) < 3:
		case slices.Contains(strings.Split(parts[1], ","), "memory"):
			return &cgroup1, parts[2]
		case parts[1] == "":
			files, path = &cgroup2, parts[2]
		}
	}
	return files, path
}

// mountOf returns where the control groups are mounted, and the path of the group that is visible
// there. mounted is empty if they are not mounted.
func mountOf(kernel *kernelFiles, files *cgroupFiles) (mounted, shown string) {
	for line := range strings.Lines(kernel.readOnce("proc/self/mountinfo")) { // id parent device root mountpoint … - type source options
		mount, system, _ := strings.Cut(line, " - ")
		m, s := strings.Fields(mount), strings.Fields(system)
		if len(m) < 5 || len(s) < 3 {
			continue
		}
		if files == &cgroup2 && s[0] == "cgroup2" ||
			files == &cgroup1 && s[0] == "cgroup" && slices.Contains(strings.Split(s[2], ","), "memory") {
			return m[4], m[3]
		}
	}
	return "", ""
}

// limit returns how many bytes the processes of the group may use together, and the file with that
// limit.
func (g *cgroup) limit() (bytes int64, file string) {
	bytes, file = math.MaxInt64, "memory.stat"
	if g.files.above != "" {
		bytes, _ = lookup(g.read(file), g.files.above)
	}
	for _, name := range g.files.limits {
		if limit := parse(strings.TrimSpace(g.read(name))); limit <= bytes {
			bytes, file = limit, name
		}
	}
	return bytes, filepath.Join(g.dir, file)
}

// taken returns how many bytes the processes of the group use. Memory that the kernel can take back
// at any time does not count.
func (g *cgroup) taken() int64 {
	// Read the memory usage both before and after memory.stat, which gives the size of the page cache,
	// and use the lower value. Otherwise the cached pages of a large file that is written or deleted
	// between the reads would count as used memory.
	usage := func() int64 { return parse(strings.TrimSpace(g.read(g.files.taken))) }
	before, stat := usage(), g.read("memory.stat")
	bytes := min(before, usage())
	if bytes == math.MaxInt64 { // the file cannot be read
		return 0
	}
	for _, field := range g.files.cached {
		if cached, ok := lookup(stat, field); ok {
			bytes -= cached
		}
	}
	return max(bytes, 0)
}

// read returns the content of one of the group's files, or "" if it does not exist.
func (g *cgroup) read(name string) string { return g.kernel.read(filepath.Join(g.dir, name)) }
