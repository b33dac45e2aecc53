package main

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"holdfast/cmd/internal/sim/deploy"
)

// checkStatus puts each verdict that says yes to the test, while faults last. awaitWhole covers a wrong no.
// A verdict describes a moment. So it is taken as a forecast only if no fault is erratic, and for the master of that moment.
func (d *day) checkStatus(r round, strikes []*strike) error {
	g, steady := strikes[0].group, !slices.ContainsFunc(strikes, func(s *strike) bool { return s.erratic })
	judged := g.Master()
	v, err := g.Status()
	if err != nil {
		return fmt.Errorf("status: it gives no verdict: %w", err)
	}
	say("status: serving=%t quorum=%t failover=%t whole=%t", v.Serving, v.Quorum, v.Failover, v.Whole)
	for _, claim := range []struct {
		name    verdict
		claimed bool
		refute  func() error
	}{
		{whole, v.Whole, func() error { return findMissing(g) }},
		{"quorum", v.Quorum, func() error { return countSentinels(g) }},
		{"serving", v.Serving && steady, func() error { return tryWrites(g) }},
		{failoverPossible, v.Failover && steady, func() error { return d.loseMaster(g, judged, r) }},
	} {
		if claim.claimed {
			if err := claim.refute(); err != nil {
				return refuted(claim.name, v, err)
			}
		}
	}
	return nil
}

func tryWrites(g *deploy.Group) error {
	return forAll(endpoints(g), func(addr string) error { return awaitService(g, addr, progressLimit, smallWrite) })
}

func findMissing(g *deploy.Group) error {
	for _, m := range g.Machines() {
		for _, c := range components(m) {
			if !c.Process().Runs() {
				return fmt.Errorf("the %s of %s does not run", c.Name, m.Name)
			}
		}
	}
	return nil
}

func countSentinels(g *deploy.Group) error {
	running := slices.DeleteFunc(g.Machines(), func(m *deploy.Machine) bool { return !m.Sentinel.Process().Runs() })
	if len(running) <= len(g.Machines())/2 {
		return fmt.Errorf("only %d of %d sentinels run", len(running), len(g.Machines()))
	}
	return nil
}

// loseMaster crashes the master's machine, and waits for another master.
func (d *day) loseMaster(g *deploy.Group, judged *deploy.Machine, r round) error {
	if judged == nil || g.Master() != judged {
		return nil
	}
	before := len(g.MasterChanges())
	defer d.crashMaster(r).finish()
	for began := time.Now(); len(g.MasterChanges()) == before; time.Sleep(visitEvery) {
		if time.Since(began) > recoveryLimit {
			return errors.New("no master has followed when the master's machine crashed")
		}
	}
	return nil
}

// crashMaster cuts the power of the master's machine until the strike is finished.
func (d *day) crashMaster(r round) *strike {
	return d.begin(event{kind: &kind{name: machineCrash, harm: powerLoss, begin: crashMachine}, role: master, lasts: r.audit != noVerdict, r: r.r}, r.style)
}
