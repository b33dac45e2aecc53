package main

import (
	"fmt"
	"time"

	"holdfast/cmd/internal/sim/deploy"
)

const (
	equalLimit = 20 * time.Second // for a verdict in a whole group
	maxRepairs = 3                // of one node
)

// observeComparisons has all nodes call the exported methods of its argument. The overlay sets it.
var observeComparisons func(*comparisons)

// comparisons checks the nodes' own comparisons of their data. It knows the nodes by their addresses.
type comparisons struct {
	day       *day
	wrong     func(addr string) bool // whether the node's next hash is wrong; nil while none is planted
	falsified []*deploy.Machine      // whose hashes may be wrong
	skews     map[hashing]uint64     // what was added to each wrong hash
	outvoted  map[hashing]bool       // the hash was wrong, and the master's was right
	repaired  map[string]int
	repairing map[string]time.Time // when the latest repair began that no resync has followed
	replaced  map[string]int       // the other full resyncs of each node since its first repair
	written   *deploy.Machine      // the victim of directWrite

	verdicts, repairs, resyncs int
}

// hashing is one node's part in a round.
type hashing struct{ addr, round string }

func newComparisons(d *day) *comparisons {
	c := &comparisons{day: d, skews: map[hashing]uint64{}, outvoted: map[hashing]bool{}, repaired: map[string]int{}, replaced: map[string]int{},
		repairing: map[string]time.Time{}}
	observeComparisons(c)
	return c
}

func (c *comparisons) fail(format string, args ...any) {
	c.day.report(fmt.Errorf("comparison: "+format, args...))
}

// Hashing returns what a node must add to its hash. No two wrong hashes agree.
func (c *comparisons) Hashing(addr, round string) (skew uint64) {
	if c.wrong != nil && c.wrong(addr) {
		skew = uint64(len(c.skews) + 1)
		c.skews[hashing{addr, round}] = skew
	}
	return skew
}

// Compared checks a single round, because a verdict would hide a false difference that the next round does not repeat.
func (c *comparisons) Compared(master, replica, round string, differs bool) {
	ofMaster, ofReplica := c.skews[hashing{master, round}], c.skews[hashing{replica, round}]
	if planted := ofMaster != ofReplica; differs != planted {
		c.fail("%s differs from its master %s: %t, but a difference is planted: %t", replica, master, differs, planted)
	}
	c.outvoted[hashing{replica, round}] = differs && ofMaster == 0
}

// Judged is called for each verdict. finding is empty unless that is an alarm.
func (c *comparisons) Judged(master, finding string) {
	if c.verdicts++; finding != "" && len(c.skews) == 0 {
		c.fail("no difference is planted, but %s says that %s", master, finding)
	}
}

// Repairing is called when a replica is told to copy its master's data.
func (c *comparisons) Repairing(addr, round string) {
	c.repairing[addr] = time.Now()
	if !c.outvoted[hashing{addr, round}] {
		c.fail("%s is repaired, although its hash is right or its master's is wrong", addr)
	}
}

// Resynced is called after each full resync.
func (c *comparisons) Resynced(addr string, repaired bool) {
	delete(c.repairing, addr)
	if c.resyncs++; repaired {
		c.repairs++
		c.repaired[addr]++
	} else if c.repaired[addr] > 0 {
		c.replaced[addr]++
	}
}

// ChangedOwnData is called when a replica reports that.
func (c *comparisons) ChangedOwnData(addr string) {
	if c.written == nil || addr != c.written.NodeAddr() {
		c.fail("%s says that it has changed its own data", addr)
	}
	c.written.OwnChange = time.Now()
}

// checkRepairs checks the limit on a node's repairs, which only the loss of its files renews. A former master whose
// data is disputed also keeps a copy before any other resync, whatever the limit.
func (c *comparisons) checkRepairs(m *deploy.Machine) {
	limit := maxRepairs
	for _, s := range c.day.strikes {
		if s.machine == m && s.does(wipes) {
			limit += maxRepairs
		}
	}
	if n, kept := c.repaired[m.NodeAddr()], m.KeptCopies(); n > limit || len(kept) > maxRepairs+c.replaced[m.NodeAddr()] {
		c.fail("%s has been repaired %d times, and keeps %s", m.Name, n, kept)
	}
}

// awaitEqual checks that all groups find their copies equal by themselves, once faults and wrong hashes have ended.
func (d *day) awaitEqual(since time.Time) {
	for _, g := range d.sites.groups {
		d.report(g.AwaitEqual(since, equalLimit))
		for _, m := range servers(g) {
			d.comparisons.checkRepairs(m)
		}
	}
}
