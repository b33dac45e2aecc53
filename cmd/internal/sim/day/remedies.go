package main

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"
)

// operatorsPatience is how long the operator watches a group that waits for damaged nodes, once all faults have ended.
const operatorsPatience = 4 * time.Second

// attend is the operator of a group with damaged files. A group that waits without a right to gets no help, and so fails
// the check `whole`.
func (d *day) attend(c *chronicle) {
	isFault := func(s *strike) bool { return s.group == c.group && s.to.IsZero() && s.kind.scope != action }
	for since := time.Now(); ; time.Sleep(visitEvery) {
		d.report(c.group.CheckDamage())
		c.group.ClearDamagedCopies()
		if !c.group.MayWaitForRepair() || slices.ContainsFunc(d.strikes, isFault) {
			since = time.Now()
		} else if time.Since(since) >= operatorsPatience && d.remedy(c) {
			since = time.Now()
		}
	}
}

// remedy does what `holdfast status` advises, and reports whether it has advised anything.
func (d *day) remedy(c *chronicle) bool {
	g := c.group
	v, err := g.Status()
	if err != nil || !g.MayWaitForRepair() || !strings.Contains(v.Text, "repair its file") {
		return false
	}
	// With the durable settings the operator accepts no loss, which keeps the checks strict.
	if strings.Contains(v.Text, "FORCE") && !d.isDurable() && g.HasIntactCopy() && rand.N(2) == 0 {
		c.forced = append(c.forced, time.Now())
		say("operator: FORCE at %s: %v", g.Spec.Name, g.Force())
		return true
	}
	var repairs sync.WaitGroup
	for _, m := range g.DamagedNodes() {
		say("operator: repair of %s", m.Name)
		repairs.Go(m.Repair)
	}
	repairs.Wait()
	return true
}
