package main

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
	"holdfast/cmd/internal/sim/workload"
)

const (
	recoveryLimit = time.Minute // after a long cut, TCP alone may wait for half of it
	dayLimit      = 15 * time.Minute
)

// day carries out a plan.
type day struct {
	plan
	began      time.Time
	violations chan error

	application, operator *kernel.Machine
	sites                 sites
	workload              *workload.Workload
	visitors              workload.Visitors
	residence             *deploy.Machine // see home
	leases                leaseCounts
	comparisons           *comparisons
	chronicles            []*chronicle
	strikes               []*strike
	wholeAt               time.Time // when all groups were last seen whole
}

func newDay(p plan) *day {
	d := &day{
		plan: p, began: time.Now(), violations: make(chan error, 1), leases: leaseCounts{},
		application: kernel.NewMachine("application", netip.MustParseAddr("203.0.113.1")),
		operator:    kernel.NewMachine("operator", netip.MustParseAddr("203.0.113.2")),
	}
	d.comparisons = newComparisons(d)
	return d
}

// run is the course of a day. The first failed check ends it.
func (d *day) run() {
	d.report(d.sites.start(d))
	d.wholeAt = time.Now()
	d.startChronicles()
	for _, c := range d.chronicles {
		go d.attend(c)
	}
	d.workload = workload.Start(d.clients, d.target())
	if d.hasVisitors {
		d.admitVisitors()
	}
	stateful := d.startStateful()
	endWrongHash := d.plantHash()
	for _, r := range d.rounds {
		d.rememberFiles(r)
		d.awaitRound(r)
		d.play(r)
	}
	faultsEnded := time.Now()
	d.awaitWhole()
	endWrongHash()
	time.Sleep(time.Second) // the clients use the group that has recovered
	stateful.Stop()
	d.workload.Stop()
	d.report(errors.Join(d.workload.Check(d.facts())...))
	d.report(stateful.Check(d.facts()))
	d.checkDiscarded()
	d.awaitEqual(faultsEnded)
	d.report(d.sites.finish(d))
	if d.standby > 0 { // the evening has had further faults
		d.awaitEqual(time.Now())
	}
	if d.aged {
		d.report(d.checkReceipts())
	}
}

// firstViolation runs the day on the application's machine. It returns nil if all checks hold.
func (d *day) firstViolation() error {
	d.application.Start("day", func() {
		d.run()
		d.violations <- nil
	})
	select {
	case err := <-d.violations:
		return err
	case <-time.After(dayLimit):
		return fmt.Errorf("hang: the day has not ended after %v", dayLimit)
	}
}

// report ends the day unless err is nil, and then does not return.
func (d *day) report(err error) {
	if err != nil {
		d.violations <- err
		select {}
	}
}

// awaitWhole checks that the deployment recovers by itself once all faults have ended.
func (d *day) awaitWhole() {
	d.report(d.sites.settle()) // a stuck or fenced site is not whole
	for _, g := range d.sites.groups {
		d.report(g.AwaitWhole(recoveryLimit))
	}
	d.wholeAt = time.Now()
}

// endpoints returns the addresses that the application has for a group.
func endpoints(g *deploy.Group) []string {
	if g.Spec.Floating {
		return []string{g.Address()}
	}
	return g.Endpoints()
}

func (d *day) summary() string {
	changes, requests := 0, 0
	for _, g := range d.sites.groups {
		changes += len(g.MasterChanges())
	}
	if d.workload != nil {
		requests = d.workload.Requests()
	}
	return fmt.Sprintf("%.0f seconds, %d changes of master, %d requests, %d leases, %d recalls, %d joins, %d comparisons, %d repairs, trace %016x",
		(time.Since(d.began) % time.Hour).Seconds(), // without skipped hours
		changes, requests, d.leases.total("grants"), d.leases.total("recalls"), *knobs["joins"], d.comparisons.verdicts, d.comparisons.repairs, kernel.Trace())
}

// say adds a line to the merged log.
func say(format string, args ...any) {
	fmt.Println(time.Now().Format("04:05.000000"), fmt.Sprintf(format, args...))
}
