package operations

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// All threads of a proxy have the policy of cpu-scheduling, even if a reload inherits another.
func TestProxyIsScheduledAsConfigured(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	master := harness.NewService(t, "node", t.TempDir(), freeport.Port(t))
	master.Start(t)
	const batch = "cpu-scheduling batch\n"
	policies := map[string]uint32{"": unix.SCHED_NORMAL, batch: unix.SCHED_BATCH}
	for name, lines := range map[string][2]string{"to batch": {"", batch}, "to the default": {batch, ""}} {
		t.Run(name, func(t *testing.T) {
			proxy := harness.NewService(t, "proxy", t.TempDir(), freeport.Port(t), `admin ""`, "master "+harness.Local(master.Port), lines[0])
			proxy.Start(t)
			proxy.AwaitLog(t, "proxy ready")
			first := proxy.Process.PID
			harness.Await(t, 10*time.Second, "all threads have the policy", func() error { return scheduledAs(first, policies[lines[0]]) })

			text, err := os.ReadFile(proxy.File)
			if err == nil {
				err = os.WriteFile(proxy.File, []byte(lines[1]+strings.ReplaceAll(string(text), batch, "")), 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
			if said := harness.MustRun(t, harness.Program(), "reload", strconv.Itoa(first)); strings.Contains(said, "restart") {
				t.Errorf("the reload said: %s", said)
			}
			harness.Await(t, 10*time.Second, "the new process has the new policy", func() error {
				var children []byte
				lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", first))
				for _, list := range lists {
					text, _ := os.ReadFile(list)
					children = append(children, text...)
				}
				pid, err := strconv.Atoi(strings.TrimSpace(string(children)))
				return cmp.Or(err, scheduledAs(pid, policies[lines[1]]))
			})
		})
	}
}

// What a process logs at the level debug. Other tests may keep all cores busy, and it then leaves the batch policy
// too soon for a test to see it at the threads.
const enteredBatch, leftBatch = "scheduling policy batch=true", "scheduling policy batch=false"

// A node has the batch policy only while many commands arrive at a time, and its cores have time to spare.
func TestNodeIsScheduledByItsLoad(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	start := func(t *testing.T, adaptive string) (node *harness.Service, loadUntil func(what string, done func() bool)) {
		node = harness.NewService(t, "node", t.TempDir(), freeport.Port(t), "loglevel debug", "adaptive-scheduling "+adaptive)
		node.Start(t)
		harness.AwaitDo(t, 20*time.Second, harness.Local(node.Port), "DBSIZE")
		c := testkit.DialRaw(t, harness.Local(node.Port))
		return node, func(what string, done func() bool) {
			testkit.Eventually(t, what, func() bool {
				const depth = 10_000
				c.Send(strings.Repeat("PING\r\n", depth))
				c.Expect(strings.Repeat("+PONG\r\n", depth))
				return done()
			})
		}
	}
	t.Run("turned off", func(t *testing.T) {
		node, loadUntil := start(t, "no")
		began := time.Now()
		loadUntil("three cron ticks have passed", func() bool { return time.Since(began) > 300*time.Millisecond })
		if err := scheduledAs(node.Process.PID, unix.SCHED_NORMAL); err != nil || harness.CheckContains(node.Log, enteredBatch) == nil {
			t.Errorf("the node has changed its policy: %v", err)
		}
	})
	t.Run("the load ends", func(t *testing.T) {
		node, loadUntil := start(t, "yes")
		loadUntil("the node has the batch policy", func() bool { return harness.CheckContains(node.Log, enteredBatch) == nil })
		harness.Await(t, 10*time.Second, "the idle node has the normal policy", func() error { return scheduledAs(node.Process.PID, unix.SCHED_NORMAL) })
	})
	t.Run("its only core is busy", func(t *testing.T) {
		node, loadUntil := start(t, "yes")
		var allowed unix.CPUSet
		if err := unix.SchedGetaffinity(0, &allowed); err != nil {
			t.Fatal(err)
		}
		core := 0
		for !allowed.IsSet(core) {
			core++
		}
		harness.Spawn(t, exec.Command("taskset", "-c", strconv.Itoa(core), "sh", "-c", "while :; do :; done"))
		harness.MustRun(t, "taskset", "-a", "-p", "-c", strconv.Itoa(core), strconv.Itoa(node.Process.PID))
		loadUntil("the loaded node is back at the normal policy", func() bool {
			return harness.CheckContains(node.Log, leftBatch) == nil && scheduledAs(node.Process.PID, unix.SCHED_NORMAL) == nil
		})
	})
}

// By default a proxy has the batch policy only while many clients send at a time.
func TestProxyIsScheduledByItsLoad(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	proxy := harness.NewService(t, "proxy", t.TempDir(), freeport.Port(t), `admin ""`, "master "+freeport.Addr(t), "loglevel debug", "event-loops 1")
	proxy.Start(t)
	proxy.AwaitLog(t, "proxy ready")
	var clients []*testkit.Raw
	for range 2000 {
		clients = append(clients, testkit.DialRaw(t, harness.Local(proxy.Port)))
	}
	testkit.Eventually(t, "the proxy has the batch policy", func() bool {
		proxy.Freeze(t) // all connections are then ready at once, however slow the machine is
		for _, c := range clients {
			c.Send("\n") // an empty request
		}
		proxy.Thaw()
		time.Sleep(100 * time.Millisecond) // a freeze would lower the rate that the proxy is measuring
		return harness.CheckContains(proxy.Log, enteredBatch) == nil
	})
	harness.Await(t, 10*time.Second, "the idle proxy has the normal policy", func() error { return scheduledAs(proxy.Process.PID, unix.SCHED_NORMAL) })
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
