package main

import (
	"fmt"
	"slices"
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
				t, err := familySum(pid, cpuTime)
				if err != nil {
					return nil, fmt.Errorf("CPU time of process %d: %w", pid, err)
				}
				used[i][r] += t.Seconds()
			}
		}
	}
	return used, nil
}

// processTimes is the CPU time of each process by its ID, without that of its children.
type processTimes map[int]time.Duration

func (d *deployment) processTimes() processTimes {
	times := processTimes{}
	for _, p := range d.procs {
		for _, pid := range family(p.PID) {
			times[pid], _ = child.CPU(pid) // the child of a rewrite may have exited
		}
	}
	return times
}

// mostSince returns the most time that one process has used since an earlier reading.
func (t processTimes) mostSince(earlier processTimes) (most time.Duration) {
	for pid, used := range t {
		most = max(most, used-earlier[pid])
	}
	return most
}
