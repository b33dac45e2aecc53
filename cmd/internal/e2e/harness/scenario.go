package harness

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
)

// Scenario is a running group under a client load that records the outcome of every write. A test
// injects faults and then calls Verify to check the data against those records.
type Scenario struct {
	*Cluster
	Load     *load.Verified
	admins   []string
	baseline map[string]float64 // metrics of the proxies before the load
	Frozen   []up.Process
}

// LoadInterval returns the pause between the requests of a background client, which leaves CPU time
// for parallel tests. A thorough test, with -chaos.runs above 1, runs its load at full speed.
func LoadInterval() time.Duration {
	if *ChaosRuns > 1 {
		return 0
	}
	return 4 * time.Millisecond
}

// LoadID is a counter that gives each load generator in this process its own key prefix.
var LoadID atomic.Int64

// baselines maps each group's directory to its proxies' resource metrics from before its first
// scenario. All later scenarios compare against these values, so that small leaks accumulate until
// they are detected.
var baselines sync.Map

// ResetBaseline discards the proxy metrics that the leak check compares against, so that the next
// Scenario records new ones. Call it after restarting a proxy.
func (c *Cluster) ResetBaseline() { baselines.Delete(c.Opts.Dir) }

// NewScenario starts a load on a healthy group and waits for its first writes. admins are the
// admin addresses of the proxies, by default those that `up` assigned.
func NewScenario(c *Cluster, o load.VerifiedOptions, admins ...string) *Scenario {
	c.T.Helper()
	c.AwaitHealthy()
	for i := 0; i < c.Opts.Proxies && len(admins) < c.Opts.Proxies; i++ {
		admins = append(admins, Local(c.Opts.AdminPort+i))
	}
	s := &Scenario{Cluster: c, admins: admins}
	before, known := baselines.Load(c.Opts.Dir)
	if !known {
		before = leakBaseline(c.T, admins)
		baselines.Store(c.Opts.Dir, before)
	}
	s.baseline = before.(map[string]float64)
	o.Addrs, o.Prefix = AddressesOf(c.State().Proxies), fmt.Sprintf("chaos:%d", LoadID.Add(1))
	if o.Clients == 0 {
		o.Clients = 8
	}
	if o.Interval == 0 {
		o.Interval = LoadInterval() * time.Duration(1+o.Pipeline/16)
	}
	if o.Reads == 0 {
		o.Reads = 0.3
	}
	var err error
	if s.Load, err = load.StartVerified(c.T.Context(), o); err != nil {
		c.T.Fatal(err)
	}
	c.T.Cleanup(func() { s.Thaw(); s.Load.Stop() })
	s.AwaitWrites(50)
	return s
}

// leakBaseline returns the metrics that the leak check compares against. A scrape connects to every node and
// sentinel, for the verdicts, and may count the proxy's files before it has done so. One of two scrapes in a row
// finds these connections open.
func leakBaseline(t *testing.T, admins []string) map[string]float64 {
	const files = "process_open_fds"
	first, second := sumLeakMetrics(t, admins), sumLeakMetrics(t, admins)
	second[files] = max(first[files], second[files])
	return second
}

// AwaitWrites waits until n more writes are acknowledged.
func (s *Scenario) AwaitWrites(n int64) {
	s.T.Helper()
	want := s.Load.Written() + n
	Await(s.T, 40*time.Second, fmt.Sprintf("%d more writes are acknowledged", n), func() error {
		if have := s.Load.Written(); have < want {
			return fmt.Errorf("%d are missing; %s", want-have, s.status())
		}
		return nil
	})
}

// status describes the group's current state as the sentinels report it, to explain why a test is
// still waiting.
func (s *Scenario) status() string {
	t, err := s.Topology()
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("epoch %d, phase %s: %s", t.Epoch, t.Phase, t.Reason)
}

// Verify ends the scenario. It waits for the group to recover, stops the load, audits its writes and
// reads, and checks that all nodes hold the same data and that the proxies have leaked no resources.
func (s *Scenario) Verify() *load.VerifiedResult {
	s.T.Helper()
	s.Thaw()
	s.AwaitHealthy()
	s.AwaitWrites(50)
	res := s.Load.Stop()
	ctx, cancel := context.WithTimeout(s.T.Context(), time.Minute)
	defer cancel()
	audit, err := s.Load.Audit(ctx)
	if err != nil {
		s.T.Fatalf("reading everything back: %v", err)
	}
	s.T.Logf("%d writes, %d reads, pause %v, errors %v; %v", res.Writes, res.Reads, res.WritePause.Round(time.Millisecond), res.Errors, audit)
	if !audit.Clean() {
		s.T.Errorf("a promise was broken: %v\nlosses announced: %v", audit, s.announced())
	}
	s.compareNodes()
	if !s.T.Failed() {
		if err := s.Load.Clean(ctx); err != nil {
			s.T.Error(err)
		}
	}
	s.checkNoLeak()
	return res
}

// OnlyErrors fails the test if the clients saw an error that is not listed.
func (s *Scenario) OnlyErrors(res *load.VerifiedResult, more []string) {
	s.T.Helper()
	for kind, n := range res.Errors {
		if !slices.Contains(more, kind) {
			s.T.Errorf("clients saw %d %s", n, kind)
		}
	}
}

// announced returns the +possible-loss lines in the sentinels' logs, which warn that acknowledged
// writes may have been lost.
func (s *Scenario) announced() (lines []string) {
	logs, _ := filepath.Glob(filepath.Join(s.Opts.Dir, "s*", "log"))
	for _, file := range logs {
		b, _ := os.ReadFile(file)
		for line := range strings.Lines(string(b)) {
			if strings.Contains(line, "+possible-loss") {
				lines = append(lines, strings.TrimSpace(line))
			}
		}
	}
	return lines
}

// compareNodes checks that all nodes have the same epoch, offset and data.
func (s *Scenario) compareNodes() {
	s.T.Helper()
	nodes := s.State().Nodes
	Await(s.T, 20*time.Second, "all nodes are in the same place", func() error {
		first := view.AskNode(s.T.Context(), nodes[0].Addr)
		for _, p := range nodes[1:] {
			n := view.AskNode(s.T.Context(), p.Addr)
			if n.Epoch != first.Epoch || n.Offset != first.Offset || n.Err != nil {
				return fmt.Errorf("%s is at %d:%d and %s at %d:%d", first.Addr, first.Epoch, first.Offset, n.Addr, n.Epoch, n.Offset)
			}
		}
		return nil
	})
	want := contentsOf(s.T, nodes[0].Addr)
	for _, p := range nodes[1:] {
		have, now := contentsOf(s.T, p.Addr), time.Now()
		want.dropExpired(now)
		have.dropExpired(now)
		for _, key := range slices.Sorted(maps.Keys(want)) {
			if have[key] != want[key] {
				s.T.Errorf("%s differs: %v at %s, %v at %s", key, want[key], nodes[0].Addr, have[key], p.Addr)
			}
		}
		if len(have) != len(want) {
			s.T.Errorf("%d keys at %s, %d at %s", len(want), nodes[0].Addr, len(have), p.Addr)
		}
	}
}

// checkNoLeak checks that the proxies use no more resources than before the first load. It
// allows for a few node connections, which are opened on demand.
func (s *Scenario) checkNoLeak() {
	s.T.Helper()
	slack := 10 * len(s.admins)
	Await(s.T, 20*time.Second, "the proxies hold what they held before", func() error {
		now := sumLeakMetrics(s.T, s.admins)
		for _, name := range leakMetrics {
			room := float64(slack)
			if strings.Contains(name, "proxy_clients") || strings.Contains(name, "held") {
				room = 0
			}
			if now[name] > s.baseline[name]+room {
				return fmt.Errorf("%s is %v, and was %v", name, now[name], s.baseline[name])
			}
		}
		return nil
	})
}

// CheckOpenFiles checks that no node or sentinel leaks file descriptors.
func (s *Scenario) CheckOpenFiles() {
	s.T.Helper()
	const plenty = 80
	st := s.State()
	for _, p := range slices.Concat(st.Nodes, st.Sentinels) {
		Await(s.T, 20*time.Second, p.Addr+" holds few files open", func() error {
			files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", p.PID))
			if err == nil && len(files) > plenty {
				err = fmt.Errorf("%d are open", len(files))
			}
			return err
		})
	}
}
