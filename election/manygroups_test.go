package election

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/conf"
	"holdfast/election/topology"
)

var (
	groups = flag.Int("groups", 12, "how many groups TestManyGroups has three sentinels watch")
	rounds = flag.Int("groups.rounds", 2, "how many masters it freezes")
)

// nodesOf is set for the process that simulates the nodes.
const nodesOf = "HOLDFAST_SIMULATED_GROUPS"

// Three sentinels watch many groups, and replace the master of each as soon as that of a single one. The
// nodes are simulated by a process of their own, so that the time which this one takes is the sentinels'.
func TestManyGroups(t *testing.T) {
	testkit.Long(t)
	if os.Getenv(nodesOf) != "" {
		simulateNodes(t)
		return
	}
	for _, count := range slices.Compact([]int{1, *groups}) {
		t.Run(fmt.Sprint(count), func(t *testing.T) {
			nodes := startNodes(t, count)
			c := newCluster(t, 1, func(c *cluster) { c.adjust = func(cfg *conf.SentinelConfig) { cfg.Monitors = monitorsOf(nodes.addrs) } })
			for name := range nodes.addrs {
				c.awaitMaster(name, "")
			}
			before, began := processTime(t), time.Now()
			time.Sleep(time.Duration(*rounds) * time.Second)
			t.Logf("%d groups: three sentinels take %.1f %% of a core", count, 100*(processTime(t)-before).Seconds()/time.Since(began).Seconds())
			var took []time.Duration
			for i := range *rounds {
				name := groupName(i * 7 % count)
				master := c.awaitMaster(name, "")
				frozen := time.Now()
				nodes.tell("freeze", master)
				c.awaitTopology(name, func(t *topology.Topology) bool { return t.Phase != topology.Stable || t.Master.Addr != master })
				took = append(took, time.Since(frozen))
				c.awaitMaster(name, master)
				nodes.tell("thaw", master)
				// The next one freezes at any moment between two probes, not always after the same one.
				time.Sleep(time.Duration(*rounds)*20*time.Millisecond + rand.N(2*tick))
			}
			slices.Sort(took)
			t.Logf("%d groups: a frozen master is noticed after %v, at most %v", count, took[len(took)/2].Round(time.Millisecond), took[len(took)-1].Round(time.Millisecond))
		})
	}
}

func groupName(i int) string { return fmt.Sprint("group", i) }

func monitorsOf(addrs map[string][]string) (all []conf.Monitor) {
	for i := range len(addrs) {
		at := addrs[groupName(i)]
		all = append(all, conf.Monitor{
			Name: groupName(i), Master: at[0], Replicas: at[1:], Quorum: 2, DownAfter: time.Second, FailoverTimeout: 10 * time.Second,
			ParallelSyncs: 1, WriteAcks: 1, WriteAcksPolicy: "degrade", Promotion: "safe", Fencing: true, Lease: 2 * time.Second, FastDown: true,
		})
	}
	return all
}

// awaitMaster waits until a group has a master other than one, and returns it.
func (c *cluster) awaitMaster(name, other string) string {
	c.t.Helper()
	return c.awaitTopology(name, func(t *topology.Topology) bool {
		return t.Phase == topology.Stable && t.Serves() && t.Master.Addr != other && len(t.Replicas) == 2
	}).Master.Addr
}

func (c *cluster) awaitTopology(name string, ok func(t *topology.Topology) bool) (t *topology.Topology) {
	c.t.Helper()
	w := c.sentinels["s1"].machine.Watch(name)
	limit := time.After(2 * time.Minute * patience)
	for {
		t, changed := w.Next()
		if t != nil && ok(t) {
			return t
		}
		select {
		case <-changed:
		case <-limit:
			c.t.Fatalf("%s is at %+v", name, t)
		}
	}
}

// processTime is the processor time that this process has taken.
func processTime(t *testing.T) time.Duration {
	t.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// simulated is the process with the nodes.
type simulated struct {
	t     *testing.T
	in    io.Writer
	out   *bufio.Scanner
	addrs map[string][]string // of the nodes, by group
}

func startNodes(t *testing.T, count int) *simulated {
	t.Helper()
	cmd := exec.Command(os.Args[0], "-test.run=^TestManyGroups$")
	cmd.Env = append(os.Environ(), nodesOf+"="+fmt.Sprint(count))
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		in.Close()
		_ = cmd.Wait()
	})
	s := &simulated{t: t, in: in, out: bufio.NewScanner(out), addrs: map[string][]string{}}
	for i := range count {
		if !s.out.Scan() {
			t.Fatal("the nodes are not simulated")
		}
		s.addrs[groupName(i)] = strings.Fields(s.out.Text())
	}
	return s
}

func (s *simulated) tell(what, addr string) {
	s.t.Helper()
	if _, err := fmt.Fprintln(s.in, what, addr); err != nil || !s.out.Scan() {
		s.t.Fatal(err)
	}
}

// simulateNodes prints the addresses of each group's nodes in a line, and obeys until its input ends.
func simulateNodes(t *testing.T) {
	var count int
	if _, err := fmt.Sscan(os.Getenv(nodesOf), &count); err != nil {
		t.Fatal(err)
	}
	port, nodes := freeport.Range(t, 6), map[string]*fakeNode{}
	for i := range count {
		g := newFakeGroup(t, 0)
		for k := range 3 {
			at := func(port int) string { return fmt.Sprintf("127.1.%d.%d:%d", i/250, i%250+1, port) }
			n := &fakeNode{g: g, addr: at(port + k), control: at(port + 3 + k), priority: 100}
			n.start()
			g.nodes[n.addr], nodes[n.addr] = n, n
			g.order = append(g.order, n.addr)
		}
		fmt.Println(strings.Join(g.order, " "))
	}
	for in := bufio.NewScanner(os.Stdin); in.Scan(); fmt.Println("done") {
		switch words := strings.Fields(in.Text()); words[0] {
		case "freeze":
			nodes[words[1]].freeze()
		case "thaw":
			nodes[words[1]].thaw()
		}
	}
	os.Exit(0)
}
