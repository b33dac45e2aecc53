package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/internal/child"
)

// usage is CPU time in seconds, indexed by the role of the processes: proxy, master, replica or
// sentinel.
type usage [roleCount]float64

func (u usage) total() (sum float64) {
	for _, seconds := range u {
		sum += seconds
	}
	return sum
}

// usageDuring returns the CPU time that each deployment uses while f runs.
func usageDuring(ds []*deployment, f func() error) ([]usage, error) {
	before, err := usageOf(ds)
	if err != nil {
		return nil, err
	}
	if err := f(); err != nil {
		return nil, err
	}
	used, err := usageOf(ds)
	for i := range used {
		for r := range roleCount {
			used[i][r] -= before[i][r]
		}
	}
	return used, err
}

// busyDuring runs f and reports whether any deployment used, on average, more than the fraction
// busyShare of one CPU meanwhile.
func busyDuring(ds []*deployment, f func() error) (bool, error) {
	began := time.Now()
	used, err := usageDuring(ds, f)
	limit := busyShare * time.Since(began).Seconds()
	return slices.ContainsFunc(used, func(u usage) bool { return u.total() > limit }), err
}

func usageOf(ds []*deployment) ([]usage, error) {
	used := make([]usage, len(ds))
	for i, d := range ds {
		for r, pids := range d.pids {
			for _, pid := range pids {
				t, err := familyCPU(pid)
				if err != nil {
					return nil, fmt.Errorf("CPU time of process %d: %w", pid, err)
				}
				used[i][r] += t.Seconds()
			}
		}
	}
	return used, nil
}

// familyCPU returns the CPU time of a process and of its children that have exited, such as the one
// that Redis forks for a rewrite. The kernel reports the children's time only in ticks.
func familyCPU(pid int) (time.Duration, error) {
	const tick, cutime = 10 * time.Millisecond, 13 // cutime is an index into the fields of /proc/PID/stat that follow the process name
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	var user, system int64
	if _, err := fmt.Sscan(strings.Join(fields[cutime:], " "), &user, &system); err != nil {
		return 0, err
	}
	own, err := child.CPU(pid)
	return own + time.Duration(user+system)*tick, err
}
