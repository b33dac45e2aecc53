package netio

import (
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// idleCores tells whether the cores that the process may use have time to spare.
type idleCores struct {
	sampled time.Time
	idle    time.Duration // since the machine started
	busy    bool
}

const (
	idleSampling = 500 * time.Millisecond // the kernel reports idle time only in steps of statTick
	statTick     = 10 * time.Millisecond
)

// allBusy reports whether the cores were hardly idle between the last two samples. It is false if the kernel does not
// say, as in a service with ProcSubset=pid.
func (c *idleCores) allBusy(now time.Time) bool {
	if now.Sub(c.sampled) >= idleSampling {
		var allowed unix.CPUSet
		if stat, err := os.ReadFile("/proc/stat"); err == nil && unix.SchedGetaffinity(os.Getpid(), &allowed) == nil {
			c.note(now, idleTime(string(stat), &allowed))
		}
		c.sampled = now
	}
	return c.busy
}

// note counts the cores as busy if together they were idle for less than 1 % of the time since the last sample.
func (c *idleCores) note(now time.Time, idle time.Duration) {
	c.busy = c.idle > 0 && idle-c.idle < now.Sub(c.sampled)/100
	c.idle = idle
}

// idleTime adds up the idle time of some cores in the text of /proc/stat.
func idleTime(stat string, cores *unix.CPUSet) (sum time.Duration) {
	_, stat, _ = strings.Cut(stat, "\n") // the first line has the totals
	for line := range strings.Lines(stat) {
		var core int
		var other, idle, iowait time.Duration
		if _, err := fmt.Sscanf(line, "cpu%d %d %d %d %d %d", &core, &other, &other, &other, &idle, &iowait); err != nil {
			break
		}
		if cores.IsSet(core) {
			sum += (idle + iowait) * statTick
		}
	}
	return sum
}
