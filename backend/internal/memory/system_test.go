package memory

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"testing"
)

// files makes a root of files that say what a kernel would.
func files(t *testing.T, content map[string]string) (root string) {
	t.Helper()
	root = t.TempDir()
	for name, text := range content {
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

const (
	machine = "MemTotal:       1000 kB\nMemFree:          10 kB\nMemAvailable:    600 kB\n"
	kb      = 1 << 10
)

func TestLimits(t *testing.T) {
	const (
		v1mount = "32 31 0:29 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n35 31 0:32 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n"
		v2mount = "30 23 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw\n"
		none    = "9223372036854771712\n"
		v1      = "sys/fs/cgroup/memory/"
		v2      = "sys/fs/cgroup/"
	)
	for _, c := range []struct {
		name        string
		files       map[string]string
		limit, free int64
		source      string
	}{
		{"no groups", nil, 1000 * kb, 600 * kb, "/proc/meminfo"},
		{"version 1, whose page cache is free", map[string]string{
			"proc/self/cgroup": "8:pids:/\n4:cpu,memory:/app\n0::/\n", "proc/self/mountinfo": v1mount,
			v1 + "app/memory.limit_in_bytes": "307200\n", v1 + "app/memory.usage_in_bytes": "204800\n",
			v1 + "app/memory.stat":        "cache 1\ntotal_inactive_file 51200\ntotal_active_file 51200\nhierarchical_memory_limit 307200\n",
			v1 + "memory.limit_in_bytes":  none,
			v1 + "memory.usage_in_bytes":  "0\n",
			v1 + "app/other.limit":        "1\n",
			"sys/fs/cgroup/cpu/app/tasks": "",
		}, 300 * kb, 200 * kb, "/" + v1 + "app/memory.limit_in_bytes"},
		{"version 1, a limit above what a container sees", map[string]string{
			"proc/self/cgroup":           "4:memory:/docker/abc\n",
			"proc/self/mountinfo":        "35 31 0:32 /docker/abc /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n",
			v1 + "memory.limit_in_bytes": none,
			v1 + "memory.usage_in_bytes": "102400\n",
			v1 + "memory.stat":           "hierarchical_memory_limit 409600\ntotal_inactive_file 0\ntotal_active_file 0\n",
		}, 400 * kb, 300 * kb, "/" + v1 + "memory.stat"},
		{"version 2, a lower limit above", map[string]string{
			"proc/self/cgroup": "0::/system.slice/holdfast.service\n", "proc/self/mountinfo": v2mount,
			v2 + "system.slice/holdfast.service/memory.max":     "max\n",
			v2 + "system.slice/holdfast.service/memory.high":    "819200\n",
			v2 + "system.slice/holdfast.service/memory.current": "102400\n",
			v2 + "system.slice/holdfast.service/memory.stat":    "anon 1\n",
			v2 + "system.slice/memory.max":                      "512000\n",
			v2 + "system.slice/memory.high":                     "max\n",
			v2 + "system.slice/memory.current":                  "460800\n",
			v2 + "system.slice/memory.stat":                     "active_file 0\ninactive_file 92160\nslab_reclaimable 10240\n",
		}, 500 * kb, 150 * kb, "/" + v2 + "system.slice/memory.max"},
		{"groups that are not mounted", map[string]string{"proc/self/cgroup": "0::/x\n"}, 1000 * kb, 600 * kb, "/proc/meminfo"},
	} {
		t.Run(c.name, func(t *testing.T) {
			all := map[string]string{"proc/meminfo": machine}
			for name, text := range c.files {
				all[name] = text
			}
			s := OpenSystem(files(t, all))
			defer s.Close()
			if got, want := s.Room(), (Room{c.limit, c.source, c.free}); got != want {
				t.Errorf("%+v, want %+v", got, want)
			}
		})
	}
}

func TestChangedLimitIsNoticed(t *testing.T) {
	const v1, v2 = "cgroup cgroup rw,memory", "cgroup2 cgroup2 rw"
	for name, c := range map[string]struct {
		member, system string
		limits         []string // the files in which the kernel shows the limit
	}{
		"version 1":                  {"4:memory:/a/b", v1, []string{"a/b/memory.limit_in_bytes", "a/b/memory.stat"}},
		"version 1, a parent":        {"4:memory:/a/b", v1, []string{"a/memory.limit_in_bytes", "a/memory.stat", "a/b/memory.stat"}},
		"version 1, a hidden parent": {"4:memory:/", v1, []string{"memory.stat"}},
		"version 2":                  {"0::/a/b", v2, []string{"a/b/memory.max"}},
		"version 2, memory.high":     {"0::/a/b", v2, []string{"a/b/memory.high"}},
		"version 2, a parent":        {"0::/a/b", v2, []string{"a/memory.max"}},
	} {
		all := map[string]string{"proc/meminfo": machine, "proc/self/cgroup": c.member, "proc/self/mountinfo": "35 31 0:32 / /g rw - " + c.system}
		for _, dir := range []string{"g/", "g/a/", "g/a/b/"} {
			all[dir+"memory.usage_in_bytes"], all[dir+"memory.current"] = "0\n", "0\n"
		}
		root := files(t, all)
		var s *System
		for _, limit := range []int64{200 * kb, 500 * kb, 100 * kb} {
			for _, file := range c.limits {
				text := fmt.Sprintln(limit)
				if filepath.Base(file) == "memory.stat" {
					text = "hierarchical_memory_limit " + text
				}
				if err := os.WriteFile(filepath.Join(root, "g", file), []byte(text), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			if s == nil {
				s = OpenSystem(root)
			}
			if got := s.Room(); got.Most != limit || got.Free != limit {
				t.Errorf("%s: %+v, want a limit of %d", name, got, limit)
			}
		}
		s.Close()
	}
}

func TestChangedAddressLimitIsNoticed(t *testing.T) {
	root := files(t, map[string]string{"proc/self/statm": "0 0 0 0 0 0 0\n"})
	s := OpenSystem(root)
	defer s.Close()
	for _, limit := range []int64{200 * kb, 500 * kb, 100 * kb} {
		if err := os.WriteFile(filepath.Join(root, limitsFile), fmt.Appendf(nil, "Max address space %d unlimited bytes\n", limit), 0o644); err != nil {
			t.Fatal(err)
		}
		if free, _ := s.freeAddresses(); free != limit {
			t.Errorf("%d bytes are free, want %d", free, limit)
		}
	}
}

// What says nothing limits nothing: a node on a strange system must serve all the same.
func TestNothingKnownIsNoLimit(t *testing.T) {
	s := OpenSystem(t.TempDir())
	defer s.Close()
	room := s.Room()
	if all, own := s.Resident(); room.Most != math.MaxInt64 || room.Free != math.MaxInt64 || all != 0 || own != 0 {
		t.Errorf("%+v, resident %d, of its own %d", room, all, own)
	}
}

// The machine that runs the test has some memory, of which this process has a part.
func TestThisMachine(t *testing.T) {
	s := OpenSystem("/")
	defer s.Close()
	if room := s.Room(); room.Most < 64<<20 || room.Source == "" {
		t.Errorf("%+v", room)
	}
	if all, own := s.Resident(); own < 1<<20 || all < own || all > 8<<30 {
		t.Errorf("this process occupies %d bytes, %d of them alone", all, own)
	}
}
