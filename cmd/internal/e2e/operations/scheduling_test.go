package operations

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// By default all threads of a proxy use a scheduling policy that does not preempt other
// processes. cpu-scheduling can select the normal policy.
func TestProxyIsScheduledAsConfigured(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		flags string
		want  uint32
	}{{"", unix.SCHED_BATCH}, {"batch", unix.SCHED_BATCH}, {"normal", unix.SCHED_NORMAL}} {
		t.Run("cpu-scheduling "+tc.flags, func(t *testing.T) {
			port := freeport.Port(t)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			args := []string{"proxy", "--port", strconv.Itoa(port), "--admin", "", "--master", freeport.Addr(t)}
			if tc.flags != "" {
				args = append(args, "--cpu-scheduling", tc.flags)
			}
			cmd := exec.CommandContext(ctx, harness.Program(), args...)
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			defer cmd.Wait()
			defer cmd.Process.Kill()
			harness.Await(t, 20*time.Second, "the proxy answers", func() error {
				_, err := harness.Do(t, time.Second, harness.Local(port), "PING")
				return err
			})
			harness.Await(t, 10*time.Second, "all threads have the policy", func() error { return scheduledAs(cmd.Process.Pid, tc.want) })
		})
	}
}

// A node has the proxy's policy only while many commands arrive at a time.
func TestNodeIsScheduledByItsLoad(t *testing.T) {
	t.Parallel()
	for setting, loaded := range map[string]uint32{"yes": unix.SCHED_BATCH, "no": unix.SCHED_NORMAL} {
		t.Run(setting, func(t *testing.T) {
			port := freeport.Port(t)
			cmd := exec.Command(harness.Program(), "node", "--port", strconv.Itoa(port), "--dir", t.TempDir(), "--adaptive-scheduling", setting)
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			defer cmd.Wait()
			defer cmd.Process.Kill()
			harness.Await(t, 20*time.Second, "the node answers", func() error {
				_, err := harness.Do(t, time.Second, harness.Local(port), "DBSIZE")
				return err
			})
			c, began := testkit.DialRaw(t, harness.Local(port)), time.Now()
			testkit.Eventually(t, "the node has had its load for three cron ticks, and has the policy", func() bool {
				const depth = 10_000
				c.Send(strings.Repeat("PING\r\n", depth))
				c.Expect(strings.Repeat("+PONG\r\n", depth))
				return time.Since(began) > 300*time.Millisecond && scheduledAs(cmd.Process.Pid, loaded) == nil
			})
			harness.Await(t, 10*time.Second, "the idle node has the normal policy", func() error { return scheduledAs(cmd.Process.Pid, unix.SCHED_NORMAL) })
		})
	}
}

// scheduledAs returns an error if a thread of the process has a different policy.
func scheduledAs(pid int, want uint32) error {
	tasks, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		return err
	}
	for _, task := range tasks {
		tid, err := strconv.Atoi(task.Name())
		if err != nil {
			return err
		}
		attr, err := unix.SchedGetAttr(tid, 0)
		if err == nil && attr.Policy != want {
			err = fmt.Errorf("thread %d of %d has the policy %d, not %d", tid, len(tasks), attr.Policy, want)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
