package main

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
	"holdfast/cmd/internal/sim/workload"
)

const (
	aftermath    = 3 * time.Second // for all components to notice a change, and to reconnect
	unsyncedTail = time.Second     // of the append-only file
)

var logRequests = flag.Bool("requests", false, "also log each request of the clients")

// harm is what an event can do besides delaying requests.
type harm int

const (
	ends     harm = 1 << iota // its victim's processes
	silences                  // its victim, for some or all others
	resets                    // its victim's connections
)

// harms has the kinds of events by name. One that is missing excuses only delays.
var harms = map[string]harm{
	processCrash: ends, "stop": ends, "restart": ends, leave: ends, lostDirectory: ends, severalCrash: ends,
	machineCrash: ends | silences, allMachinesCrash: ends | silences,
	"freeze": silences, "container freeze": silences, "machine freeze": silences, "starvation": silences, "slow disk": silences,
	"isolation": silences, "partition": silences, "one-way cut": silences, "cut link": silences,
	"cut from the clients": silences, "closed port": silences, "size limit": silences, "slow link": silences,
	"packet loss": silences, "resets": resets, "throttling": silences,
}

func (d *day) target() workload.Target {
	t := workload.Target{
		Endpoints: func() []string { return endpoints(d.sites.choose(false)) },
		Password:  d.password, Consistency: d.consistency, Unconfirmed: d.writeAcks == 0, HoldTimeout: d.holdTimeout,
		NoPreamble: d.tuning["aof-use-rdb-preamble"] == "no",
	}
	if *logRequests {
		t.Log = kernel.Log("clients")
	}
	return t
}

// facts returns what may excuse an exception in the clients' replies.
func (d *day) facts() (f workload.Facts) {
	for _, i := range d.sites.switches() {
		span := workload.Span{From: i.From, To: cmp.Or(i.To, time.Now())}
		f.Standby, f.Delays = append(f.Standby, span), append(f.Delays, span)
	}
	for _, c := range d.chronicles {
		c.addChanges(&f)
		for _, s := range d.strikes {
			if s.group == c.group {
				c.addStrike(&f, s)
			}
		}
		for _, announced := range c.group.AnnouncedLosses() {
			since := f.Delays.Onset(c.endpoints[0], announced) // until then, the replicas kept up
			d.report(d.checkLoss(c.group, since, announced))
			c.addLoss(&f, since, announced)
		}
	}
	return f
}

func (c *chronicle) addChanges(f *workload.Facts) {
	changes := c.everywhere(aftermath, c.failovers...)
	for _, at := range c.group.MasterChanges() { // a switchover can fit between two glances
		changes = append(changes, c.everywhere(aftermath, workload.Span{From: at.Add(-glanceEvery), To: at})...)
	}
	f.MasterChanges = append(f.MasterChanges, c.group.MasterChanges()...)
	f.Delays = append(f.Delays, changes...)
	f.LostLinks = append(f.LostLinks, changes...)
	f.RestartedMaster = append(f.RestartedMaster, c.everywhere(0, c.restarted...)...)
	f.Disconnections = append(f.Disconnections, c.joins...)
	f.NodeRestarts = append(f.NodeRestarts, c.everywhere(aftermath, c.resyncs...)...)
	f.Moves = append(f.Moves, c.everywhere(0, c.moves...)...)
	f.Disconnections = append(f.Disconnections, c.everywhere(aftermath, slices.Concat(c.moves, c.astray)...)...)
	f.Standby = append(f.Standby, c.everywhere(0, c.standby...)...)
}

func (c *chronicle) addStrike(f *workload.Facts, s *strike) {
	h, to := harms[s.kind.name], cmp.Or(s.to, time.Now())
	if m := c.members[s.machine]; s.kind.name == leave && m != nil && !slices.Contains(c.group.Machines(), s.machine) {
		to = m.lastSeen // the operator repeats a removal that has failed
	}
	if h&silences != 0 { // TCP doubles its pauses, so it may be silent for as long again
		to = to.Add(to.Sub(s.from))
	}
	spans := c.everywhere(aftermath, workload.Span{From: s.from, To: to})
	f.Delays = append(f.Delays, spans...)
	if h&(silences|resets) != 0 || s.ends("node") {
		f.LostLinks = append(f.LostLinks, spans...)
		f.CutOffs = append(f.CutOffs, spans...)
	}
	if s.kind.name == fullDisk && s.component == s.machine.Node {
		f.FullDisks = append(f.FullDisks, spans...)
	}
	if s.ends("node") {
		f.NodeRestarts = append(f.NodeRestarts, spans...)
	}
	if h&resets != 0 || s.ends("proxy") {
		f.Disconnections = append(f.Disconnections, slices.DeleteFunc(spans, s.spares)...)
	}
}

// ends reports whether the event ends a component. After a lost directory, serve restarts them all.
func (s *strike) ends(component string) bool {
	return harms[s.kind.name]&ends != 0 && (s.component == nil || s.component.Name == component || s.kind.name == lostDirectory)
}

// spares reports whether the span's endpoint is on another machine than the event.
func (s *strike) spares(span workload.Span) bool {
	return s.kind.scope != manyMachines && !s.group.Spec.Floating && span.Endpoint != s.machine.Endpoint()
}

// addLoss lets a failover undo the writes since the group was last undisturbed.
func (c *chronicle) addLoss(f *workload.Facts, since, announced time.Time) {
	loss := workload.Loss{Span: workload.Span{From: announced}, Since: since.Add(-unsyncedTail)}
	changes := c.group.MasterChanges()
	if i, _ := slices.BinarySearchFunc(changes, announced, time.Time.Compare); i < len(changes) {
		loss.To = changes[i]
	}
	if !c.standby.Onset("", announced).Before(loss.Since) { // a standby gets its writes again
		f.Losses = append(f.Losses, loss)
	}
}

// checkLoss checks that the settings or the faults allow a loss that the sentinels have announced.
// The crash of one process loses nothing, not even that of a master without replicas.
func (d *day) checkLoss(g *deploy.Group, since, announced time.Time) error {
	count := map[string]int{}
	for _, s := range d.strikes {
		if s.group == g && s.ends("node") && !s.from.Before(since) && s.from.Before(announced) {
			count[s.kind.name]++
		}
	}
	if d.writeAcks == 0 || d.promotion == "available" || count[processCrash] > 1 ||
		count[severalCrash]+count[machineCrash]+count[allMachinesCrash]+count[lostDirectory] > 0 {
		return nil
	}
	return fmt.Errorf("losses: group %s announced +possible-loss at %s, although no copy of a write was lost", g.Spec.Name, announced.Format("04:05.000"))
}
