package main

import (
	"slices"
	"sync"
	"time"
)

// play lets the events of a round happen, and returns when all have ended.
func (d *day) play(r round) {
	if r.style != storm || r.scene != "" {
		d.awaitTrustedDisks(r)
		d.awaitWhole()
	}
	if r.absence {
		defer d.prepareAbsence(r)()
	}
	var strikes []*strike
	var running sync.WaitGroup
	checked := make(chan struct{})
	for _, e := range r.events {
		if e.inFailover {
			d.awaitFailover()
		}
		time.Sleep(e.gap)
		if r.style == ailment && len(strikes) > 0 {
			e.role = previous
		}
		if s := d.begin(e, r.style); s != nil {
			strikes = append(strikes, s)
			running.Go(func() { s.last(checked) })
		}
	}
	if r.style != storm && len(strikes) > 0 {
		d.checkDuring(r, strikes)
		if r.style == outage && oneIn(r.r, 2) { // the patient clients get errors, and then find a master again
			time.Sleep(time.Until(strikes[0].from.Add(d.holdTimeout + between(r.r, time.Second, 8*time.Second))))
		}
	}
	if r.audit != noVerdict && len(strikes) > 0 {
		d.report(d.audit(r, strikes))
	}
	close(checked)
	running.Wait()
}

// awaitFailover returns when the primary has no master, or when the last event has evidently not cost it its master.
func (d *day) awaitFailover() {
	for began := time.Now(); d.sites.choose(false).Master() != nil && time.Since(began) < 2*time.Second; {
		time.Sleep(time.Millisecond)
	}
}

// awaitTrustedDisks waits before a round with a full or failing disk. For a minute after an earlier one, the sentinels count that
// machine as ailing too.
func (d *day) awaitTrustedDisks(r round) {
	for _, s := range d.strikes {
		if s.does(fills) && slices.ContainsFunc(r.events, func(e event) bool { return e.kind.harm == fills }) {
			time.Sleep(time.Until(s.to.Add(time.Minute + progressLimit)))
		}
	}
}

// checkDuring makes the checks that need lasting faults.
func (d *day) checkDuring(r round, strikes []*strike) {
	first, settled := strikes[0], time.After(progressLimit)
	time.AfterFunc(progressLimit*4/5, d.visitors.Summon) // a replaced master excuses no stale read by then
	if r.style == ailment && survivesLossOf(first.group, first.machine) {
		d.report(checkProgress(strikes))
	}
	<-settled
	for _, s := range strikes {
		time.Sleep(time.Until(s.from.Add(s.noticedWithin)))
	}
	d.report(checkCopies(first.group))
	d.report(d.checkStatus(r, strikes))
}
