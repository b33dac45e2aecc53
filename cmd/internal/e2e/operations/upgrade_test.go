package operations

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/load"
	"holdfast/cmd/internal/up"
	"holdfast/conf"
)

var upgradeAll = flag.Bool("upgrade.all", false, "go back after every order of the upgrade, and kill the master after every step")

// upgradeOrders has every order of nodes (n), sentinels (s) and the proxy (p), and one that alternates between them.
// At "kill" the master is killed. The way back takes the same order, and so has the opposite mixtures.
var upgradeOrders = []struct {
	name, steps, args string
	goesBack          bool
}{
	{name: "nodes, sentinels, proxy", steps: "n1 n2 kill n3 s1 s2 s3 p1"},
	{name: "nodes, proxy, sentinels", steps: "n3 n2 n1 p1 kill s1 s2 s3", args: "--appendonly no"},
	{name: "sentinels, nodes, proxy", steps: "s3 s2 s1 kill n3 n2 n1 p1"},
	{name: "sentinels, proxy, nodes", steps: "s1 s2 s3 p1 n1 kill n2 n3", args: "--appendonly no"},
	{name: "proxy, nodes, sentinels", steps: "p1 kill n1 n2 n3 s3 s2 s1"},
	{name: "proxy, sentinels, nodes", steps: "p1 s1 s2 kill s3 n3 n2 n1"},
	{name: "machine by machine", steps: "n1 s1 p1 kill n2 s2 n3 s3", goesBack: true},
}

// A group of the previous release is upgraded under load, one component after the other. The master changes after each
// step. No write is lost, and no client sees an error.
func TestUpgradeInEveryOrder(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	released := harness.PreviousRelease(t)
	for _, order := range upgradeOrders {
		t.Run(order.name, func(t *testing.T) {
			harness.Parallel(t)
			u := newUpgrade(t, released, order.args)
			u.awaitUpgrade("incomplete (no component is known to run " + conf.Version + "; " + harness.PreviousVersion + ": nodes ")
			u.moveTo(harness.Program(), order.steps)
			if order.goesBack || *upgradeAll {
				u.checkLeftOverProxy()
				u.moveTo(released, order.steps)
			}
			u.checkFeatureLevelRises()
			u.OnlyErrors(u.Verify(), nil)
		})
	}
}

// upgrade is a group under load whose components change between the previous release and this build.
type upgrade struct {
	*harness.Scenario
	released  string
	installed string          // the file from which up starts components
	upgraded  map[string]bool // by address: the component runs the current program
}

func newUpgrade(t *testing.T, released, args string) *upgrade {
	t.Helper()
	u := &upgrade{released: released, installed: filepath.Join(t.TempDir(), "holdfast"), upgraded: map[string]bool{}}
	copyProgram(t, released, u.installed) // not a link: up would resolve it
	u.Scenario = harness.NewScenario(harness.StartReleased(t, u.installed, harness.Fast+"--restart-after 200ms "+args), load.VerifiedOptions{Clients: 4})
	return u
}

// copyProgram installs a program as a package manager does: running processes keep the one they have.
// Another process writes the file, because a child that this one forks meanwhile would keep it busy.
func copyProgram(t *testing.T, from, to string) {
	t.Helper()
	if _, stderr, status := harness.ExecuteProgram(t, time.Minute, "cp", from, to+".new"); status != 0 {
		t.Fatal(stderr)
	}
	if err := os.Rename(to+".new", to); err != nil {
		t.Fatal(err)
	}
}

// moveTo replaces the components by those of target, with a change of the master after each.
func (u *upgrade) moveTo(target, steps string) {
	for step := range strings.FieldsSeq(steps) {
		if step != "kill" {
			u.replace(step, target)
			u.SwitchOver()
			u.settle()
			u.checkVersions()
		}
		if step == "kill" || *upgradeAll {
			u.preferReleasedLeader()
			epoch := u.Epoch()
			u.restart(u.Master(), syscall.SIGKILL)
			u.AwaitEpochPast(epoch)
		}
		u.AwaitWrites(20)
	}
}

// awaitUpgrade waits for the upgrade line of this build's status to begin with the words. The status exits 0
// whatever that line says. It is given only the sentinels, as on a machine without a proxy.
func (u *upgrade) awaitUpgrade(words string) {
	u.T.Helper()
	awaitOutput(u.Cluster, 0, "\n  upgrade: "+words, "status", "--sentinel", strings.Join(up.Addrs(u.State().Sentinels), ","))
}

// checkVersions checks that the upgrade is complete exactly if every component runs this build.
func (u *upgrade) checkVersions() {
	u.T.Helper()
	if slices.ContainsFunc(u.Components(), func(p up.Process) bool { return !u.upgraded[p.Addr] }) {
		u.awaitUpgrade("incomplete (")
	} else {
		u.awaitUpgrade("complete (all 7 components run " + conf.Version + ")")
	}
}

// checkLeftOverProxy runs a released proxy beside the upgraded group for a moment, as on an application's host.
func (u *upgrade) checkLeftOverProxy() {
	file, port := filepath.Join(u.T.TempDir(), "proxy.toml"), freeport.Port(u.T)
	settings := fmt.Sprintf("port = %d\nadmin = \"\"\ngroup = %q\nsentinels = [%q]\n", port, up.Group, u.State().Sentinels[0].Addr)
	harness.WriteFile(u.T, file, settings)
	proxy := harness.Spawn(u.T, exec.Command(u.released, "proxy", file))
	name := harness.Local(port)
	u.awaitUpgrade(fmt.Sprintf("incomplete (%s: proxy %s; %s: nodes ", harness.PreviousVersion, name, conf.Version))
	proxy.Stop(context.Background(), time.Minute)
	harness.Await(u.T, 40*time.Second, "SENTINEL RESET forgets the stopped proxy", func() error {
		leader := u.Leader().Addr
		_, err := harness.Do(u.T, 5*time.Second, leader, "SENTINEL", "RESET", "*")
		if err == nil && strings.Contains(harness.MustDo(u.T, leader, "INFO"), name) {
			err = errors.New("it is still listed")
		}
		return err
	})
	u.checkVersions()
}

// checkFeatureLevelRises checks that the group is still at level 0, where the previous release began it, and that the
// first expiring field raises the level.
func (u *upgrade) checkFeatureLevelRises() {
	sentinel := u.State().Sentinels[0].Addr
	testkit.AwaitReply(u.T, sentinel, "feature-level 0", "SENTINEL MASTER "+up.Group)
	harness.MustDo(u.T, u.Proxy(), "HSET", "h", "f", "v")
	harness.AwaitDo(u.T, 20*time.Second, u.Proxy(), "HEXPIRE", "h", "1000", "FIELDS", "1", "f")
	testkit.AwaitReply(u.T, sentinel, "feature-level 1", "SENTINEL MASTER "+up.Group)
	harness.MustDo(u.T, u.Proxy(), "DEL", "h")
}

// replace has the component of that name, such as n2, run target.
func (u *upgrade) replace(name, target string) {
	u.T.Logf("%s changes to %s", name, target)
	state := u.State()
	p := map[byte][]up.Process{'n': state.Nodes, 's': state.Sentinels, 'p': state.Proxies}[name[0]][name[1]-'1']
	u.upgraded[p.Addr] = target == harness.Program()
	if name[0] == 'p' {
		u.reload(p, filepath.Join(u.Opts.Dir, name, "log"))
	} else {
		u.restart(p, syscall.SIGTERM)
	}
}

// preferReleasedLeader restarts leaders until a released sentinel leads, if there is one.
func (u *upgrade) preferReleasedLeader() {
	if !slices.ContainsFunc(u.State().Sentinels, func(p up.Process) bool { return !u.upgraded[p.Addr] }) {
		return
	}
	harness.Await(u.T, time.Minute, "a released sentinel leads", func() error {
		leader := u.Leader()
		if !u.upgraded[leader.Addr] {
			return nil
		}
		u.restart(leader, syscall.SIGKILL) // after SIGTERM two sentinels would pass the lead back and forth
		return fmt.Errorf("%s was elected", leader.Addr)
	})
}

// signal installs the program that p is meant to run, and sends p a signal.
func (u *upgrade) signal(p up.Process, sig syscall.Signal) {
	u.T.Helper()
	from := u.released
	if u.upgraded[p.Addr] {
		from = harness.Program()
	}
	copyProgram(u.T, from, u.installed)
	if err := harness.Signal(p.PID, sig); err != nil {
		u.T.Fatalf("sending %v to %v: %v", sig, p, err)
	}
}

// restart ends a component and returns when it runs again and the group is healthy.
func (u *upgrade) restart(p up.Process, sig syscall.Signal) {
	u.T.Helper()
	u.signal(p, sig)
	runs, err := os.Stat(fmt.Sprintf("/proc/%d/exe", u.AwaitRestart(p).PID))
	wanted, _ := os.Stat(u.installed)
	if err != nil || !os.SameFile(runs, wanted) {
		u.T.Errorf("%s was started from another program (%v)", p.Addr, err)
	}
	u.settle()
}

// reload has a proxy hand its clients over to a new process.
func (u *upgrade) reload(p up.Process, log string) {
	u.T.Helper()
	const done = "took over the clients"
	before := harness.CountInFile(u.T, log, done)
	u.signal(p, syscall.SIGHUP)
	harness.Await(u.T, 20*time.Second, "the next proxy has taken over", func() error {
		if harness.CountInFile(u.T, log, done) == before {
			return errors.New("its log does not say so")
		}
		return nil
	})
}

func (u *upgrade) settle() {
	u.T.Helper()
	u.AwaitHealthy()
	u.AwaitHolders(2)
}
