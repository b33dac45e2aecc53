package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/internal/sim/deploy"
)

// verdict names a verdict of `holdfast status`.
type verdict string

const (
	noVerdict        verdict = ""
	failoverPossible verdict = "failover possible"
	whole            verdict = "whole"
)

// The detection times of docs/reference/failure-detection.md, with the default down-after-milliseconds.
const (
	endDetection      = 10 * time.Millisecond // none, but crash may let a process run for that long
	silenceDetection  = usualDownAfter + 1500*time.Millisecond
	slownessDetection = 5 * time.Second // and three round trips
	diskDetection     = 6 * time.Second
)

const (
	auditEvery      = 100 * time.Millisecond
	failoverTimeout = 10 * time.Second // the default
)

// addAudit adds a scene to some days in which the master's machine crashes at the first moment at which status promises
// that it may. That is just after a lasting fault must have been detected, or just as the group recovers from a short one.
func (p *plan) addAudit(r *rand.Rand) {
	if p.machines < 3 || !oneIn(r, 4) {
		return
	}
	ofOneMachine := slices.DeleteFunc(slices.Clone(faults), func(k *kind) bool { return k.scope != oneMachine })
	draw := func(likely *kind, who role) event {
		return event{kind: oneOf(r, likely, oneOf(r, ofOneMachine...)), role: who, gap: between(r, time.Millisecond, time.Second), length: drawLength(r)}
	}
	if oneIn(r, 3) { // a replica that is partly cut off seems harmless until the master is lost
		e := draw(oneOf(r, spareLinkCut, spareRaftCut, kindNamed(closedPort)), replica)
		e.lasts = true
		p.addScene(r, "audit", failoverPossible, e)
		return
	}
	var events []event
	for range oneOf(r, 1, 1, 2) {
		events = append(events, draw(kindNamed(oneOf(r, processCrash, machineCrash, lostDirectory, groupCut)), oneOf(r, replica, replica, master, leader)))
	}
	p.addScene(r, "audit", oneOf(r, failoverPossible, whole), events...)
}

// audit asks status again and again, and tests the first yes of the round's verdict that no recent fault excuses.
func (d *day) audit(r round, strikes []*strike) error {
	for slices.ContainsFunc(strikes, (*strike).mayBeUndetected) {
		time.Sleep(endDetection)
	}
	g, patience := strikes[0].group, recoveryLimit
	if slices.ContainsFunc(strikes, func(s *strike) bool { return s.lasts }) {
		patience = aftermath
	}
	for began := time.Now(); time.Since(began) < patience; time.Sleep(auditEvery) {
		judged := g.Master()
		v, err := g.Status()
		if err != nil || judged == nil || g.Master() != judged {
			continue
		}
		if err := findMissing(g); v.Whole && err != nil {
			return refuted(whole, v, err)
		}
		if v.Failover && (v.Whole || r.audit != whole) {
			say("status: failover=%t whole=%t", v.Failover, v.Whole)
			return d.testPromise(r, strikes, v)
		}
		if g.IsBest(v) {
			break
		}
	}
	return nil
}

// mayBeUndetected reports whether status may still miss a fault. An erratic one may strike at any moment until it ends.
func (s *strike) mayBeUndetected() bool {
	if s.erratic {
		return s.to.IsZero() || time.Since(s.to) < s.detectionTime()
	}
	return time.Since(s.from) < s.detectionTime()
}

func (s *strike) detectionTime() time.Duration {
	switch {
	case s.noticedWithin > 0:
		return s.noticedWithin
	case s.does(fills) || s.kind.harm == stalls:
		return diskDetection
	case s.lingers > 0:
		return slownessDetection + 3*s.lingers
	case s.does(kills) || s.kind.scope == action:
		return endDetection
	}
	return silenceDetection
}

// testPromise crashes the master's machine. Another master must take writes in due time. If the group was whole, its
// remaining addresses must serve too, and no acknowledged write may be in doubt.
func (d *day) testPromise(r round, strikes []*strike, v deploy.Verdicts) error {
	g := strikes[0].group
	lost, losses, due := g.Master(), len(g.AnnouncedLosses()), time.Now().Add(failoverLimit(strikes))
	if strings.Contains(v.Text, "perhaps only after failover-timeout") {
		due = due.Add(failoverTimeout)
	}
	crash := d.crashMaster(r)
	defer crash.finish()
	if err := awaitSuccessor(g, lost, due); err != nil {
		return refuted(failoverPossible, v, err)
	}
	say("status: a new master serves after %v", time.Since(crash.from))
	if !v.Whole {
		return nil
	}
	if len(g.AnnouncedLosses()) > losses && !d.acceptsLoss() {
		return refuted(whole, v, fmt.Errorf("the crash of %s has led to +possible-loss", lost.Name))
	}
	if slices.ContainsFunc(strikes, func(s *strike) bool { return s.to.IsZero() }) {
		return nil // it may keep the clients from an address
	}
	return refuted(whole, v, forAll(except(endpoints(g), lost.Endpoint()), func(addr string) error {
		return awaitService(g, addr, progressLimit, smallWrite)
	}))
}

// failoverLimit returns how long a failover may take. Each of its steps may have to wait for a slow link or disk.
func failoverLimit(strikes []*strike) time.Duration {
	if slices.ContainsFunc(strikes, func(s *strike) bool { return s.to.IsZero() && (s.lingers > 0 || s.kind.harm == stalls) }) {
		return recoveryLimit
	}
	return progressLimit
}

// awaitSuccessor waits until another master takes a write. The client runs on that machine, so no fault is in its way.
func awaitSuccessor(g *deploy.Group, lost *deploy.Machine, due time.Time) error {
	problem := fmt.Errorf("no master has followed within %v of the crash of %s", time.Until(due).Round(time.Second), lost.Name)
	for ; time.Now().Before(due); time.Sleep(auditEvery) {
		m := g.Master()
		if m == nil || m == lost && m.Backend() == nil { // the end of another fault may boot it
			continue
		}
		err := fmt.Errorf("%s is off", m.Name)
		if m.Run("client", func() { err = awaitService(g, m.NodeAddr(), min(time.Until(due), aftermath), smallWrite) }); err == nil {
			return nil
		}
		problem = fmt.Errorf("the master after the crash of %s takes no write: %w", lost.Name, err)
	}
	return problem
}

// refuted returns the violation for the evidence against a yes, or nil without any.
func refuted(claim verdict, v deploy.Verdicts, evidence error) error {
	if evidence == nil {
		return nil
	}
	return fmt.Errorf("status: it says %q, but %w\n%s", claim+": yes", evidence, v.Text)
}
