package days

import (
	"cmp"
	"crypto/tls"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/sim/workload"
)

var (
	daysFor      = flag.Duration("days.for", 0, "how long days are played; 0: one day")
	daysSeed     = flag.Uint64("days.seed", 219081139, "seed of the first day; 0: a new one")
	daysEvents   = flag.Int("days.events", 2, "number of events in a day")
	daysOnly     = flag.String("days.only", "", "draw only the events whose names match this regular expression")
	daysBegin    = flag.String("days.begin", "", "draw only the beginnings whose names match this regular expression")
	daysWith     = flag.String("days.with", "", "give every day the traits whose names match this regular expression")
	daysMachines = flag.Int("days.machines", 0, "number of machines in a new group; 0: three to five")
	daysLogs     = flag.String("days.logs", "", "directory that keeps the machines' logs of failed days")
)

// TestOperatorDays plays random days. A day that fails ends there, and the next one begins.
func TestOperatorDays(t *testing.T) {
	testkit.Long(t)
	sideBySide(t, func(t *testing.T) {
		seed, net, tally := firstSeed(), newNetwork(t), map[string]int{}
		for began := time.Now(); ; seed++ {
			t.Run(fmt.Sprint("-days.seed=", seed), func(t *testing.T) { newDay(t, net, seed, *daysWith, tally).play(*daysEvents) })
			if time.Since(began) >= *daysFor {
				break
			}
		}
		for _, name := range slices.Sorted(maps.Keys(tally)) {
			t.Logf("%4d %s", tally[name], name)
		}
	})
}

func firstSeed() uint64 { return cmp.Or(*daysSeed, uint64(time.Now().UnixNano())) }

// TestFeaturesTogether plays one day with traits that the default day of TestOperatorDays lacks.
func TestFeaturesTogether(t *testing.T) {
	testkit.Long(t)
	sideBySide(t, func(t *testing.T) {
		d := newDay(t, newNetwork(t), 220210083, "floating|standby|expiring|idle", map[string]int{})
		d.begin()
		d.underLoad(event{name: "the master freezes", play: func(d *day) { d.freeze(d.master(), "node") }})
		d.underLoad(event{name: "the floating address is off the network", play: func(d *day) { d.pullCable(d.awaitOneHolder()) }})
	})
}

// sideBySide runs a test in a sandbox, in parallel with the others.
func sideBySide(t *testing.T, play func(t *testing.T)) {
	harness.Parallel(t)
	harness.Sandboxed(t, play)
}

// day is the life of one group.
type day struct {
	*testing.T
	*rand.Rand
	seed  uint64
	net   *network
	tally map[string]int // how often each event and check has taken place
	logs  string

	named    bool              // the machines know each other by host names
	limited  bool              // each machine has memoryLimit
	twoSites bool              // the group gets a standby once it has begun
	expiring bool              // a client writes keys that soon expire
	idle     time.Duration     // added to each pause of a client
	tls      *tls.Config       // nil on a day without TLS
	settings map[string]string // of all machines
	password string

	machines []*machine // all that the day has created
	members  []*machine
	founder  *machine // the machine that bootstrapped the group alone, if any
	standby  *machine // the only machine of the other site, if any
	resized  bool     // machines have come or gone since the bootstrap

	hadSlowMaster bool // a master has been throttled
	clients       clients
}

// event is something that happens to a whole group, and ends with every member started and reachable.
type event struct {
	name     string
	play     func(d *day)
	possible func(d *day) bool // nil: always
}

func newDay(t *testing.T, net *network, seed uint64, with string, tally map[string]int) *day {
	d := newPlainDay(t, net, seed, tally)
	d.drawTraits(with)
	return d
}

// newPlainDay returns a day without traits.
func newPlainDay(t *testing.T, net *network, seed uint64, tally map[string]int) *day {
	d := &day{T: t, Rand: rand.New(rand.NewPCG(seed, 0)), seed: seed, net: net, tally: tally, logs: t.TempDir(), password: "first-password"}
	d.settings = map[string]string{"enable-debug-command": `"yes"`, "admin": `"0.0.0.0` + adminPort + `"`}
	d.clients.day = d
	t.Cleanup(func() {
		if t.Failed() {
			d.showLogs()
		}
	})
	return d
}

func (d *day) begin() {
	d.perform(d.draw(*daysBegin, beginnings, beginnings, pairs(firstGrowth)))
	if d.twoSites {
		d.installStandby()
	}
}

func (d *day) play(events int) {
	d.begin()
	for i := range events {
		d.Rand = rand.New(rand.NewPCG(d.seed, uint64(i+1))) // how much an event draws depends on what the group does
		if d.oneIn(3) {
			d.backUp(pick(d, d.members))
		}
		d.underLoad(d.draw(*daysOnly, faults, faults, timedFaults, chores, mistakes, pairs(states...), pairs(states...)))
	}
}

func (d *day) underLoad(e event) {
	d.clients.start(d.members)
	d.linger(4 * time.Second) // the event finds the clients at any point of their work
	d.perform(e)
}

// draw returns one of the events that are possible now and match a pattern. It draws a table first, so that the
// many pairs do not crowd out the other events. A table that is given twice is twice as likely.
func (d *day) draw(pattern string, tables ...[]event) event {
	var left [][]event
	for _, events := range tables {
		if events = d.matching(pattern, events); len(events) > 0 {
			left = append(left, events)
		}
	}
	if len(left) == 0 {
		return event{name: "~ no event that matches " + pattern + " is possible", play: func(*day) {}}
	}
	return pick(d, pick(d, left))
}

func (d *day) matching(pattern string, events []event) []event {
	only := regexp.MustCompile(pattern)
	return slices.DeleteFunc(slices.Clone(events), func(e event) bool {
		return !only.MatchString(e.name) || e.possible != nil && !e.possible(d)
	})
}

func (d *day) perform(e event) {
	defer d.clients.stop()
	d.count(e.name)
	epoch := d.epoch()
	d.clients.announced = d.clients.announcements()
	e.play(d)
	d.awaitOneHolder()
	d.awaitWhole()
	d.testWhole()
	d.awaitOneHolder()
	d.clients.verify()
	d.clients.facts = workload.Facts{}
	d.checkReplicas()
	d.checkStandby()
	d.checkEpochs(epoch)
	d.checkAdvice()
	d.checkWholeVerdicts()
}

const clockTime = "15:04:05.000"

// note logs a step with its time, by which it can be found in the machines' logs.
func (d *day) note(format string, args ...any) {
	fmt.Fprintln(d.Output(), time.Now().Format(clockTime), fmt.Sprintf(format, args...))
}

// count notes a step, and counts it for the summary.
func (d *day) count(what string) {
	d.tally[what]++
	d.note("== %s", what)
}

func (d *day) must(_ any, err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

// await polls check until it returns nil. Meanwhile it restarts failed machines, as systemd would.
func (d *day) await(what string, check func() error) {
	d.Helper()
	harness.Await(d.T, 20*time.Second, what, func() error {
		for _, m := range d.machines {
			m.restartIfFailed()
		}
		return check()
	})
}

func (d *day) oneIn(n int) bool { return d.IntN(n) == 0 }

// linger lets a random time pass, up to limit.
func (d *day) linger(limit time.Duration) { time.Sleep(time.Duration(d.Int64N(int64(limit)))) }

func pick[T any](d *day, from []T) T { return from[d.IntN(len(from))] }

// victim draws a member, and favors the machines with the master and the floating address.
func (d *day) victim() *machine {
	m := pick(d, d.members)
	if d.oneIn(3) {
		m = d.master()
	} else if holders := d.holders(d.members); d.oneIn(2) && len(holders) > 0 {
		m = holders[0]
	}
	d.note("the machine is %s; the master is on %s, and the floating address on %v", m, d.master(), d.holders(d.members))
	return m
}

// newMachine installs a machine with an empty disk. It has yet to be given its peers.
func (d *day) newMachine() *machine {
	m := &machine{home: d.TempDir(), etc: d.TempDir(), tls: d.tls, facts: &d.clients.facts}
	if d.limited {
		m.cgroup = harness.MemoryGroup(d.T, memoryLimit)
	}
	m.disk = harness.NewImageDisk(d.T, m.home)
	m.Host = d.net.NewHost(d.T, d.net.nextNumber())
	m.name = m.IP
	if d.named {
		m.name = fmt.Sprintf("m%d.test", len(d.machines)+1)
		m.set("address", fmt.Sprintf("%q", m.name))
		d.net.publish(m.name, record{ip: m.IP})
	}
	m.log = filepath.Join(d.logs, m.name+".log")
	m.setPasswords(d.password)
	m.set("password-file", fmt.Sprintf("%q", filepath.Join(m.etc, "password")))
	if d.twoSites {
		m.set("source-password-file", fmt.Sprintf("%q", filepath.Join(m.etc, "password")))
	}
	m.setAll(d.settings)
	d.machines = append(d.machines, m)
	return m
}

func (d *day) backUp(m *machine) {
	d.note("%s is backed up", m)
	m.backUp()
	d.awaitWhole()
}

// showLogs prints the end of each machine's log, or moves the logs to -days.logs.
func (d *day) showLogs() {
	if *daysLogs != "" {
		kept := filepath.Join(*daysLogs, fmt.Sprint(d.seed))
		d.must(nil, os.RemoveAll(kept))
		d.must(nil, os.CopyFS(kept, os.DirFS(d.logs)))
		d.Logf("the logs are in %s", kept)
		return
	}
	for _, m := range d.machines {
		lines := strings.SplitAfter(m.read(m.log), "\n")
		d.Logf("%s said:\n%s", m, strings.Join(lines[max(0, len(lines)-80):], ""))
	}
}
