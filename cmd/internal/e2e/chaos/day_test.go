package chaos

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/up"
)

var (
	dayFor  = flag.Duration("day.for", 0, "how long bad days are played; 0: one short day")
	daySeed = flag.Uint64("day.seed", 3, "seed of the first bad day; 0: a new one")
	dayOnly = flag.String("day.only", "", "draw only the troubles whose names match this regular expression")
)

// TestBadDays injects a random sequence (a "day") of everyday faults: killed and frozen
// processes, closed connections, full disks, directories that are emptied or replaced by a copy
// of another node's, changed addresses, requests that hang a node, sentinels that lose their
// data, and the partialFaults. One node fails at a time. After each day the group must be healthy
// and have every acknowledged write.
func TestBadDays(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	harness.Sandboxed(t, playBadDays)
}

func playBadDays(t *testing.T) {
	seed := *daySeed
	if seed == 0 {
		seed = uint64(time.Now().UnixNano())
	}
	d := newDay(t)
	began := time.Now()
	for n := seed; ; n++ {
		t.Logf("-day.seed %d", n)
		d.play(rand.New(rand.NewPCG(n, 0)))
		if t.Failed() || time.Since(began) >= *dayFor {
			return
		}
	}
}

// day is one random sequence of faults in a group.
type day struct {
	*harness.Scenario
	r        *rand.Rand
	disks    []*harness.SmallDisk
	nomad    *nomad
	tagged   *taggedCluster
	second   *harness.Cluster // another group; nil until a trouble needs it
	firewall *firewall
	troubles []trouble // to draw from
}

func newDay(t *testing.T) *day {
	d, dir := &day{firewall: newFirewall(t)}, t.TempDir()
	only := regexp.MustCompile(*dayOnly)
	d.troubles = slices.DeleteFunc(slices.Concat(troubles, partialFaults), func(t trouble) bool { return !only.MatchString(t.name) })
	if len(d.troubles) == 0 {
		t.Fatalf("no trouble matches -day.only %q", *dayOnly)
	}
	for _, node := range []string{"n1", "n2", "n3"} {
		d.disks = append(d.disks, harness.NewImageDisk(t, filepath.Join(dir, node)))
	}
	d.tagged = startTaggedCluster(t, dir, harness.Fast+"--busy-script-limit 8s --proxies 2 --dedicated-idle-timeout 5s "+
		"--appendonly yes --auto-aof-rewrite-min-size 4mb --enable-debug-command yes")
	d.firewall.track(d.tagged.Components())
	d.nomad = newNomad(t, d.tagged.Cluster)
	return d
}

// note logs a step with its time, by which it can be found in the logs of the components.
func (d *day) note(format string, args ...any) {
	fmt.Fprintln(d.T.Output(), time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

// trouble is one kind of fault in a day.
type trouble struct {
	name  string
	alone bool // takes a node down or measures a pause, so it needs a healthy group
	play  func(d *day)
	error string // that clients may see
}

var troubles = []trouble{
	{"a node is killed", true, func(d *day) { d.Kill(d.node()) }, ""},
	{"the master is killed", true, func(d *day) { d.Kill(d.Master()) }, ""},
	{"a folder is emptied", true, func(d *day) { d.Wipe(d.node()) }, ""},
	{"a folder becomes a copy of another node's", true, (*day).clone, ""},
	{"a long script runs, and its master is killed", true, (*day).killBusyMaster, "BUSY"},
	{"an endless script", false, (*day).endlessScript, "BUSY"},
	{"a disk is full", false, (*day).fillDisk, "MISCONF"},
	{"a node freezes", false, func(d *day) { d.freezeFor(d.node()) }, ""},
	{"the master freezes", false, func(d *day) { d.freezeFor(d.Master()) }, ""},
	{"a sentinel is killed", false, func(d *day) { d.Kill(pick(d, d.State().Sentinels)) }, ""},
	{"a sentinel loses its folder", false, func(d *day) { d.Wipe(pick(d, d.State().Sentinels)) }, ""},
	{"a sentinel freezes", false, func(d *day) { d.freezeFor(pick(d, d.State().Sentinels)) }, ""},
	{"connections are cut", false, (*day).cut, ""},
	{"a planned switchover", false, func(d *day) { harness.Do(d.T, 5*time.Second, d.Leader().Addr, "SENTINEL", "FAILOVER", up.Group) }, ""},
	{"a proxy is replaced by its next process", false, (*day).reloadProxy, ""},
	{"a node comes back at another address", false, func(d *day) { d.nomad.move(d.r.IntN(2) == 0) }, ""},
}

func (d *day) play(r *rand.Rand) {
	c := d.tagged.Cluster
	d.r = r
	pipeline, errors := 1, []string(nil)
	if r.IntN(3) == 0 { // a read that waits before a write of unknown outcome cannot be repeated
		pipeline, errors = 10, []string{"UNKNOWN outcome"}
	}
	d.Scenario = harness.NewScenario(c, load.VerifiedOptions{Pipeline: pipeline, Reads: 0.3})
	users := startMixed(c.T, harness.AddressesOf(c.State().Proxies), "MISCONF", "BUSY", "EXECABORT", "NOTAPPLIED")
	for range 3 + r.IntN(4) {
		trouble := d.troubles[r.IntN(len(d.troubles))]
		if trouble.alone {
			d.awaitNoTilt()
			d.AwaitHealthy()
			d.AwaitHolders(2)
		}
		d.note("%s", trouble.name)
		errors = append(errors, trouble.error)
		trouble.play(d)
		time.Sleep(min(3*time.Second, time.Duration(r.ExpFloat64()*float64(400*time.Millisecond))))
	}
	for _, disk := range d.disks {
		disk.Free()
	}
	d.Thaw()
	d.AwaitHealthy()
	d.nomad.awaitMember()
	users.verify()
	d.OnlyErrors(d.Verify(), errors)
	harness.MustDo(d.T, d.State().Proxies[0].Addr, "FLUSHALL") // otherwise the disks fill up over the days
}

// reloadProxy does not wait until the clients have moved, so that the next trouble may come in between.
func (d *day) reloadProxy() {
	if err := harness.Signal(pick(d, d.State().Proxies).PID, syscall.SIGHUP); err != nil {
		d.T.Fatal(err)
	}
}

func pick(d *day, from []up.Process) up.Process {
	running := slices.DeleteFunc(slices.Clone(from), func(p up.Process) bool { return p.PID == 0 || !harness.IsAlive(p.PID) })
	return running[d.r.IntN(len(running))]
}

func (d *day) node() up.Process { return pick(d, d.State().Nodes) }

func (d *day) freezeFor(p up.Process) {
	if !harness.IsAlive(p.PID) { // the trouble before has killed it
		return
	}
	d.Freeze(p)
	time.Sleep(time.Duration(100+d.r.IntN(2500)) * time.Millisecond)
	d.Thaw(p)
}

// clone kills a node and replaces its directory with a copy of another node's, as restoring a
// backup would.
func (d *day) clone() {
	p := d.node()
	nodes := d.State().Nodes
	other := nodes[(slices.Index(nodes, p)+1+d.r.IntN(len(nodes)-1))%len(nodes)]
	d.Kill(p)
	for tries := 1; !copyFolder(p.Dir, other.Dir); tries++ {
		if tries == 20 {
			d.T.Fatalf("%s could not be copied to %s in %d tries", other.Dir, p.Dir, tries)
		}
	}
	d.AwaitRestart(p)
}

// copyFolder copies a running node's directory as a backup tool does. It returns false if the
// append-only file was rewritten meanwhile, because the copy may then lack a file that its
// manifest lists.
func copyFolder(to, from string) (whole bool) {
	for _, e := range entries(to) {
		os.RemoveAll(e)
	}
	names := entries(from)
	if len(names) == 0 {
		return true
	}
	before := manifests(from)
	err := exec.Command("cp", slices.Concat([]string{"-a"}, names, []string{to})...).Run()
	return err == nil && manifests(from) == before
}

// manifests is the text of the manifest in a node's directory.
func manifests(dir string) string {
	names, _ := filepath.Glob(filepath.Join(dir, "*", "*.manifest"))
	var text []byte
	for _, name := range names {
		b, _ := os.ReadFile(name)
		text = append(text, b...)
	}
	return string(text)
}

// entries are the names of all that a node keeps in its directory.
func entries(dir string) (names []string) {
	all, _ := os.ReadDir(dir)
	for _, e := range all {
		if e.Name() != "log" && e.Name() != "ballast" {
			names = append(names, filepath.Join(dir, e.Name()))
		}
	}
	return names
}

func (d *day) fillDisk() {
	disk := d.disks[d.r.IntN(len(d.disks))]
	disk.Fill()
	time.Sleep(time.Duration(d.r.IntN(5000)) * time.Millisecond)
	disk.Free()
}

func (d *day) cut() {
	for _, kind := range []string{"normal", "replica", "master"} {
		harness.Do(d.T, 5*time.Second, d.node().Addr, "CLIENT", "KILL", "TYPE", kind)
	}
}

// eval runs a script through a proxy on a new connection and ignores the result.
func (d *day) eval(script string) (ended <-chan struct{}) {
	proxies := d.State().Proxies
	addr := proxies[d.r.IntN(len(proxies))].Addr
	done := make(chan struct{})
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(d.T.Context(), time.Minute)
		defer cancel()
		if conn, err := client.Dial(ctx, addr, client.Options{Timeout: time.Minute}); err == nil {
			defer conn.Close()
			conn.Do(ctx, "EVAL", script, "0")
		}
	}()
	return done
}

// killBusyMaster kills the master while a script has kept it busy for a while. The next
// one must not have to run it.
func (d *day) killBusyMaster() {
	master := d.Master()
	ended := d.eval("for i = 1, 1e10 do end")
	time.Sleep(time.Duration(500+d.r.IntN(1000)) * time.Millisecond)
	d.Kill(master)
	select {
	case <-ended:
	case <-time.After(30 * time.Second):
		d.T.Error("the script of a killed master runs again")
	}
}

// endlessScript starts an infinite script, which the group must stop without help.
func (d *day) endlessScript() {
	select {
	case <-d.eval("while true do end"):
	case <-time.After(50 * time.Second):
		d.T.Error("an endless script runs for ever")
	}
}

// nomad is a fourth node, which comes back at another address each time, as containers do.
type nomad struct {
	c    *harness.Cluster
	dir  string
	addr string
	stop func(syscall.Signal)
}

func newNomad(t *testing.T, c *harness.Cluster) *nomad {
	n := &nomad{c: c, dir: t.TempDir()}
	n.start()
	t.Cleanup(func() {
		n.stop(syscall.SIGTERM)
		if b, err := os.ReadFile(filepath.Join(n.dir, "log")); err == nil && t.Failed() {
			t.Logf("the node that moves said:\n%s", b[max(0, len(b)-4000):])
		}
	})
	n.awaitMember()
	return n
}

// start runs the node at a new address. Priority 0 prevents its promotion, because the harness
// knows only the nodes that up started.
func (n *nomad) start() {
	n.c.T.Helper()
	port := freeport.Port(n.c.T)
	host, master, _ := net.SplitHostPort(n.c.Master().Addr)
	cmd := exec.Command(harness.Program(), "node", "--port", fmt.Sprint(port), "--dir", n.dir, "--logfile", filepath.Join(n.dir, "log"),
		"--managed", "yes", "--replicaof", host+" "+master, "--replica-priority", "0")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		n.c.T.Fatal(err)
	}
	gone := make(chan struct{})
	go func() { defer close(gone); cmd.Wait() }()
	n.addr, n.stop = harness.Local(port), func(s syscall.Signal) { cmd.Process.Signal(s); <-gone }
}

func (n *nomad) move(inOrder bool) {
	if inOrder {
		n.stop(syscall.SIGTERM)
	} else {
		n.stop(syscall.SIGKILL)
	}
	n.start()
}

// awaitMember waits until the group lists the node only at its current address.
func (n *nomad) awaitMember() {
	n.c.T.Helper()
	harness.Await(n.c.T, 40*time.Second, "the group has the node at "+n.addr, func() error {
		t, err := n.c.Topology()
		if err != nil {
			return err
		}
		for _, r := range t.Replicas {
			if r.Addr == n.addr && r.Up {
				return nil
			}
		}
		return fmt.Errorf("it has %v", t.Replicas)
	})
}
