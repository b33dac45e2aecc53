package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"holdfast/cmd/internal/sim/deploy"
)

// evening lets whole sites of a pair lose their files. It follows all other checks, which need the data.
type evening struct {
	*sites
	r         *rand.Rand
	snapshots [][]byte // of both sites, in the roles that they have had
}

// disaster happens to a site while its processes do not run.
type disaster struct {
	name     string
	files    []string // that are lost
	snapshot bool     // one node gets an old snapshot of either site
	log      bool     // the sentinels are bootstrapped again
}

var disasters = []disaster{
	{name: "restart without files", files: deploy.DataFiles},
	{name: "loaded snapshot", files: deploy.DataFiles, snapshot: true},
	{name: "lost directories of the nodes", files: []string{"node"}},
	{name: "lost log", log: true},
	{name: "lost log and data", files: deploy.DataFiles, log: true},
	{name: "lost log, and a loaded snapshot", files: deploy.DataFiles, snapshot: true, log: true},
}

// takeSnapshots adds one of each site.
func (e *evening) takeSnapshots() error {
	for _, g := range e.groups {
		file, err := g.Snapshot()
		if err != nil {
			return fmt.Errorf("sites: no snapshot of %s: %w", g.Spec.Name, err)
		}
		e.snapshots = append(e.snapshots, file)
	}
	return nil
}

func (e *evening) run() error {
	for _, g := range e.groups {
		if err := g.RenewUsersFiles(); err != nil {
			return err
		}
	}
	for range 1 + e.r.IntN(2) {
		if err := e.survive(oneOf(e.r, disasters...), e.choose(oneIn(e.r, 2))); err != nil {
			return err
		}
	}
	return nil
}

// survive checks that a disaster changes no role unless a switch was under way, and that the manual repairs the pair.
func (e *evening) survive(d disaster, g *deploy.Group) error {
	loser := g
	if d.files == nil {
		loser = nil
	}
	if err := e.pair.Mark(loser); err != nil {
		return err
	}
	before, command := e.pair.Roles(), oneOf(e.r, "nothing", "promote", "promote")
	say("evening: %s at %s, during %s", d.name, g.Spec.Name, command)
	var operating sync.WaitGroup
	if command == "promote" {
		patience := between(e.r, time.Millisecond, 5*time.Second)
		operating.Go(func() { _ = e.pair.Switch(patience) })
		e.pair.AwaitStep(e.r.IntN(3), time.Second)
		time.Sleep(between(e.r, 100*time.Microsecond, 50*time.Millisecond))
	}
	if err := e.strike(d, g); err != nil {
		return err
	}
	operating.Wait()
	if err := e.pair.Settle(); err != nil {
		return err
	}
	if after := e.pair.Roles(); command == "nothing" && after != before {
		return fmt.Errorf("sites: %s at %s has turned %q into %q", d.name, g.Spec.Name, before, after)
	}
	return cmp.Or(e.groups[0].AwaitWhole(recoveryLimit), e.groups[1].AwaitWhole(recoveryLimit), e.pair.Check())
}

// strike restarts a site. Often it cannot reach the other for a while, which would correct a wrong role.
func (e *evening) strike(d disaster, g *deploy.Group) error {
	if d.log || oneIn(e.r, 3) {
		g.Stop()
	} else {
		g.CutPower()
	}
	g.Remove(d.files...)
	if d.log {
		g.ForgetLog()
	}
	if len(servers(g)) > 2 && !d.snapshot && d.files != nil && oneIn(e.r, 3) {
		oneOf(e.r, servers(g)...).Node.Wipe()
		if d.log {
			e.pair.MayForget(g)
		}
	}
	if d.snapshot {
		if err := oneOf(e.r, servers(g)...).PutSnapshot(oneOf(e.r, e.snapshots...)); err != nil {
			return err
		}
	}
	for _, m := range g.Machines() {
		m.Boot()
	}
	if oneIn(e.r, 2) {
		defer e.cutOff(g, bothWays)()
		defer time.Sleep(4 * time.Second) // a restarted primary waits for its peer for 3
	}
	if d.log {
		g.FinishBootstrap()
	}
	return e.pair.AwaitMasters()
}
