package harness

import (
	"fmt"
	"maps"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
)

// maxQueue is the number of runnable threads per processor above which no further test begins.
const maxQueue = 4

// Parallel is t.Parallel, but the test also waits until the machine has room for it.
//
// Even an idle group uses processor time. On a slow machine, a fixed number of groups can use all of it, so that
// their heartbeats and handshakes time out and no test makes progress.
func Parallel(t *testing.T) {
	parallelTests.leaveParents(t.Name()) // before t.Parallel, which can wait behind tests that wait for the parents
	t.Parallel()
	parallelTests.admit(t.Name())
	t.Cleanup(func() { parallelTests.leave(t.Name()) })
}

var parallelTests = &admission{hasRoom: machineHasRoom, running: map[string]bool{}}

// admission lets the parallel tests of this process begin one at a time.
type admission struct {
	hasRoom func() bool // takes a while, so that it sees the load of the test that began last

	turn    sync.Mutex // held by the test that is next
	mu      sync.Mutex
	running map[string]bool
}

// admit waits until there is room. It lets one test run in any case, so the wait ends when the other tests do.
func (a *admission) admit(name string) {
	a.turn.Lock()
	defer a.turn.Unlock()
	for !a.isEmpty() && !a.hasRoom() {
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.running[name] = true
}

// leaveParents stops counting the parents of a subtest, which will only wait for it.
func (a *admission) leaveParents(name string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.running, func(other string, _ bool) bool { return strings.HasPrefix(name, other+"/") })
}

func (a *admission) leave(name string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.running, name)
}

func (a *admission) isEmpty() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.running) == 0
}

// machineHasRoom samples the run queue for a quarter of a second. The kernel's own averages lag by a minute.
func machineHasRoom() bool {
	const samples = 25
	total := 0
	for range samples {
		time.Sleep(10 * time.Millisecond)
		total += runnableThreads()
	}
	return total <= samples*maxQueue*runtime.NumCPU()
}

// runnableThreads returns the number of threads that run or wait for a processor, or 0 if the system does not tell.
func runnableThreads() (n int) {
	text, _ := os.ReadFile("/proc/loadavg")
	var average float64
	fmt.Sscanf(string(text), "%f %f %f %d/", &average, &average, &average, &n)
	return n
}
