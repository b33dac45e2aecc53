package main

import (
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
	"holdfast/conf"
)

// draws is what a seed decides, apart from the position of the damage and the order of goroutines.
type draws struct {
	crash    bool // instead of a clean stop
	durable  bool
	commands bool // the base has no RDB preamble
	laggard  bool // a healthy replica misses the last writes
	slowBoot bool // a master that restarts alone is replaced meanwhile
}

// trial is one run of a cell.
type trial struct {
	cell
	draws
	r        *rand.Rand
	operator *kernel.Machine
	group    *deploy.Group
	primary  *deploy.Group // takes the writes; group, unless that is a standby
	victim   *deploy.Machine

	ledger
	versions [][]byte // of the victim's file
	backup   []byte
	file     string // the damaged file
	content  []byte // of file, after the damage
	struck   time.Time
	exits    []error // of the victim's processes, because of the damage
	remedied bool
}

func newTrial(c cell, r *rand.Rand) *trial {
	oneIn := func(n int) bool { return r.IntN(n) == 0 }
	d := draws{crash: oneIn(2), durable: oneIn(2) && c.state.hasLog(), commands: oneIn(4), laggard: oneIn(2) && c.state == whole, slowBoot: oneIn(2)}
	if c.pattern == "node/incarnation" && d.crash {
		d.durable = true // otherwise only a clean stop writes the file
	}
	return &trial{cell: c, draws: d, r: r}
}

// run returns the outcome, unless a check fails.
func (t *trial) run() string {
	t.operator = kernel.NewMachine("operator", netip.MustParseAddr("203.0.113.2"))
	t.useGroup()
	leaveState := t.enterState()
	t.write()
	t.stop()
	if !t.strike() {
		return "a replica has no such file"
	}
	t.restart(leaveState)
	t.recover()
	t.checkReports()
	t.checkCopies()
	t.checkRepaired()
	return t.outcome()
}

// report receives the exits of processes, and the violations that package deploy finds.
func (t *trial) report(err error) {
	if t.file == "" || t.remedied || !errors.Is(err, conf.ErrDamaged) {
		must(err)
	}
	if t.exits = append(t.exits, err); len(t.exits) > 2 { // a component and its supervisor
		fail("restarts: %v", err)
	}
}

// others returns the machines that are neither the victim nor the master.
func (t *trial) others() []*deploy.Machine {
	return slices.DeleteFunc(t.group.Machines(), func(m *deploy.Machine) bool { return m == t.victim || m == t.group.Master() })
}

func (t *trial) restarting() []*deploy.Machine {
	return slices.DeleteFunc(t.group.Machines(), func(m *deploy.Machine) bool { return !m.On() || m != t.victim && !t.restartAll })
}

// stop syncs before it cuts the power, because a torn file would be a second damage.
func (t *trial) stop() {
	if t.state == standby {
		time.Sleep(time.Second) // it acknowledges nothing
	}
	if t.atMaster != (t.group.Master() == t.victim) {
		fail("cell: %s has the wrong role", t.victim.Name)
	}
	switch {
	case t.crash:
	case t.restartAll:
		t.group.Stop()
	default:
		t.victim.Stop()
	}
	for _, m := range t.restarting() {
		m.Sync()
		m.PowerOff()
		m.PowerOn()
	}
}

func (t *trial) restart(leaveState func()) {
	t.operator.Start("watch", t.watch)
	if t.slowBoot && !t.restartAll {
		time.Sleep(3 * time.Second)
	}
	for _, m := range t.restarting() {
		m.Boot()
	}
	leaveState()
}

func (t *trial) awaitWhole() { must(t.group.AwaitWhole(time.Minute)) }

// within reports whether a condition comes true in time.
func within(limit time.Duration, holds func() bool) bool {
	for deadline := time.Now().Add(limit); !holds(); time.Sleep(500 * time.Millisecond) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}
