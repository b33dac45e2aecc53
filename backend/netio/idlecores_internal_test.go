package netio

import (
	"fmt"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestOnlyAllowedCoresCountAsIdle(t *testing.T) {
	var allowed unix.CPUSet
	allowed.Set(1)
	allowed.Set(12)
	var c idleCores
	for _, step := range []struct {
		what                  string
		after                 time.Duration
		foreign, idle, iowait int
		busy                  bool
	}{
		{"the kernel counts nothing", time.Second, 0, 0, 0, false},
		{"first sample", time.Second, 100, 100, 100, false},
		{"only another core is idle", time.Second, 200, 100, 100, true},
		{"one core is idle at times", time.Second, 200, 105, 100, false},
		{"as much in a minute", time.Minute, 200, 110, 100, true},
		{"one core waits for a disk", time.Second, 200, 110, 150, false},
		{"both are 99 % busy", time.Second, 200, 111, 151, true},
	} {
		stat := fmt.Sprintf("cpu  1 9 9 9 %d 9\ncpu0 9 9 9 %[1]d 0 9\ncpu1 9 9 9 %d 0 9\ncpu12 9 9 9 0 %d 9\nintr 1 2 3\n", step.foreign, step.idle, step.iowait)
		now := c.sampled.Add(step.after)
		c.note(now, idleTime(stat, &allowed), allowed.Count())
		if c.sampled = now; c.allBusy(now) != step.busy {
			t.Errorf("%s: busy is %v", step.what, !step.busy)
		}
	}
}
