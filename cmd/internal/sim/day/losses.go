package main

import (
	"fmt"
	"slices"
	"time"

	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/workload"
)

const (
	unsyncedTail   = time.Second     // of the append-only file
	recordPatience = 2 * time.Second // from a master's first attempt to store dir/alone until it serves alone without it
)

// announcement is a +possible-loss with the events that led to it.
type announcement struct {
	*chronicle
	day     *day
	span    workload.Span // from when the group was last undisturbed
	strikes []*strike     // within the span, in order
}

// losses checks a group's announcements, and returns what the clients may have lost.
func (d *day) losses(c *chronicle, delays workload.Spans) (losses []workload.Loss) {
	for _, at := range c.group.AnnouncedLosses() {
		a := announcement{chronicle: c, day: d, span: workload.Span{From: delays.Onset(c.endpoints[0], at), To: at}}
		a.strikes = slices.DeleteFunc(slices.Clone(d.strikes), func(s *strike) bool {
			return s.group != c.group || s.from.Before(a.span.From) || s.from.After(at)
		})
		if !d.acceptsLoss() && !a.allCopiesFailed() {
			d.report(fmt.Errorf("losses: group %s announced +possible-loss at %s, although a copy of each write has survived", c.group.Spec.Name, at.Format("04:05.000")))
		}
		if since, lossy := a.oldestLostWrite(); lossy && !c.standby.Onset("", at).Before(since) { // a standby gets its writes again
			losses = append(losses, workload.Loss{Span: workload.Span{From: at, To: c.nextMaster(at)}, Since: since})
		}
	}
	return append(losses, d.rollbackLosses(c)...)
}

// rollbackLosses returns what a failover may have lost because it trusted a file that was rolled back. Either another
// node has revealed that later, or the master had the only copy.
func (d *day) rollbackLosses(c *chronicle) (losses []workload.Loss) {
	for _, s := range d.rollbacks(c.group) {
		before := workload.Span{From: s.from.Add(-aftermath), To: s.from}
		if m := c.member(s.machine); c.group.Discarded() != "" || c.leased.Overlap(before) && m != nil && m.reigning.Overlap(before) {
			losses = append(losses, workload.Loss{Span: workload.Span{From: s.from, To: c.nextMaster(s.to)}, Since: d.began})
		}
	}
	return losses
}

// addLoneFullDisks adds the disk failures of a master without replicas, and its restarts during them. Such a master keeps
// serving reads, which show the writes that its file lacks. With appendfsync always, these reads wait instead.
func (d *day) addLoneFullDisks(f *workload.Facts, c *chronicle) {
	for _, s := range d.strikes {
		m, failed := c.member(s.machine), c.spanOf(s)
		if s.group != c.group || !s.hitsNode(fills) || m == nil || !m.reigning.Overlap(failed) || !c.leased.Overlap(failed) {
			continue
		}
		f.LoneFullDisks = append(f.LoneFullDisks, c.everywhere(aftermath, failed)...)
		if d.tuning["appendfsync"] == "always" {
			continue
		}
		for _, end := range d.strikes {
			if end.machine == s.machine && end.hitsNode(stops|kills) && !end.from.Before(s.from) && end.from.Before(failed.To.Add(aftermath)) {
				f.LoneCrashes = append(f.LoneCrashes, workload.Loss{Span: workload.Span{From: end.from, To: c.nextMaster(end.from)}, Since: s.from})
			}
		}
	}
}

func (d *day) rollbacks(g *deploy.Group) []*strike {
	return slices.DeleteFunc(slices.Clone(d.strikes), func(s *strike) bool { return s.group != g || !s.rollsBack })
}

// checkDiscarded fails if only a node has noticed a loss, or if a failover has missed confirmed data. Unless a file was
// rolled back, either the failover or the node was wrong.
func (d *day) checkDiscarded() {
	for _, g := range d.sites.groups {
		d.report(g.CheckRollback())
		if text := g.Discarded(); text != "" && !d.acceptsLoss() && len(d.rollbacks(g)) == 0 {
			d.report(fmt.Errorf("losses: +possible-loss after a failover that announced none: %s", text))
		}
	}
}

func (f features) isDurable() bool { return f.tuning["write-acks-durable"] == "yes" }

func (f features) acceptsLoss() bool { return f.writeAcks == 0 || f.promotion == "available" }

// allCopiesFailed reports whether the master and write-acks replicas have failed. A master without replicas syncs its
// file before it replies, so neither a crash nor a power cut is enough, unless the record of that is missing.
func (a announcement) allCopiesFailed() bool {
	master, acks := a.group.BeforeLoss(a.span.To)
	if acks == 0 {
		return slices.ContainsFunc(a.strikes, func(s *strike) bool {
			unsynced := s.hitsNode(cutsPower) && !a.syncedAlone()
			unproven := s.hitsNode(wipes|fills) || s.kind.name == failingReads && s.hitsNode(kills)
			return (unsynced || unproven) && s.reaches(master)
		})
	}
	failed := slices.DeleteFunc(slices.Clone(a.members), func(m *member) bool { return !m.node.Overlap(a.span) })
	return a.first(kills|fills) != nil && len(failed) > acks && slices.ContainsFunc(failed, func(m *member) bool { return m.NodeAddr() == master })
}

// syncedAlone reports whether the master served without replicas, and must have synced every acknowledged write. The
// master of a group of one need not. Nor can one that was hindered when it began to serve alone: it may have synced
// neither the writes that the replicas had confirmed, nor its record.
func (a announcement) syncedAlone() bool {
	master, acks := a.group.BeforeLoss(a.span.To)
	recently := workload.Span{From: a.span.From.Add(-aftermath), To: a.span.To}
	if acks > 0 || a.single.Overlap(recently) {
		return false
	}
	began := a.leased.Onset("", a.span.To)
	for _, m := range a.masters {
		if m.From.After(began) && m.From.Before(a.span.To) {
			began = m.From
		}
	}
	lowering := workload.Spans{{From: began.Add(-recordPatience), To: began}}
	return !slices.ContainsFunc(a.day.strikes, func(s *strike) bool {
		hindersMaster := s.group == a.group && s.hitsNode(stalls|fills) && s.reaches(master)
		return hindersMaster && lowering.Overlap(a.spanOf(s))
	})
}

// reaches reports whether the event may have struck the machine of the node at addr.
func (s *strike) reaches(addr string) bool {
	return s.kind.scope == manyMachines || s.machine.NodeAddr() == addr
}

// oldestLostWrite returns how far back the loss may reach, unless the settings promise that nothing is lost.
func (a announcement) oldestLostWrite() (since time.Time, lossy bool) {
	if a.day.acceptsLoss() && a.choseIncomplete() { // the choice waits for no better copy
		return a.day.began, true
	}
	if a.day.acceptsLoss() || a.first(wipes) != nil || a.wasForced() { // the survivors may have lagged since the first fault
		return a.span.From.Add(-unsyncedTail), true
	}
	return a.first(kills | stalls | fills).from.Add(-unsyncedTail), !a.day.isDurable() && !a.syncedAlone()
}

// choseIncomplete reports whether the next master may lack old writes too: it has joined during the faults, or one of
// them has damaged its files.
func (a announcement) choseIncomplete() bool {
	chosen := a.chosenAfter(a.span.To)
	return chosen != nil && (chosen.firstSeen.After(a.span.From) || slices.ContainsFunc(a.strikes, func(s *strike) bool {
		return s.hitsNode(wipes) && s.kind.name != lostDirectory && s.machine == chosen.Machine
	}))
}

// lostToStranger reports whether a failover with a loss has chosen a node that may never have seen the old master,
// because it has restarted or joined.
func (c *chronicle) lostToStranger() bool {
	return slices.ContainsFunc(c.group.AnnouncedLosses(), func(at time.Time) bool {
		chosen, began := c.chosenAfter(at), c.members[0].firstSeen
		return chosen != nil && (chosen.firstSeen.After(began) || chosen.node.Overlap(workload.Span{From: began, To: at}))
	})
}

// chosenAfter returns the member that had the first master after t, or nil if there was none or it has left.
func (c *chronicle) chosenAfter(t time.Time) *member {
	next := slices.IndexFunc(c.masters, func(m workload.Reign) bool { return !m.From.Before(t) })
	if next < 0 {
		return nil
	}
	return c.member(c.group.MasterAfter(next))
}

func (a announcement) wasForced() bool {
	return slices.ContainsFunc(a.forced, func(at time.Time) bool { return !at.Before(a.span.From) && !at.After(a.span.To) })
}

// first returns the first event that did one of the harms to a node, or nil.
func (a announcement) first(h harm) *strike {
	if i := slices.IndexFunc(a.strikes, func(s *strike) bool { return s.hitsNode(h) }); i >= 0 {
		return a.strikes[i]
	}
	return nil
}

// nextMaster returns when the first master after t began to serve.
func (c *chronicle) nextMaster(t time.Time) time.Time {
	for _, m := range c.masters {
		if !m.From.Before(t) {
			return m.From
		}
	}
	return time.Now()
}
