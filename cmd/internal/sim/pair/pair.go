// Package pair operates two simulated groups as a primary and its standby, and checks the promises of docs/standby.md:
//
//  1. At most one site takes writes, at any time.
//  2. Once the faults have ended and an interrupted switch is repeated, exactly one does, and the other has its data.
//  3. A standby needs a new copy only for a reason that the manual names.
//  4. While neither site takes writes, `holdfast status` reports a problem at both.
//
// Like package deploy, it reads the nodes' memory without a lock, because only one goroutine runs at a time.
package pair

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"holdfast/backend/protocol"
	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sim/kernel"
	"holdfast/cmd/internal/sim/retention"
)

// Pair is a primary and its standby.
type Pair struct {
	primary, standby site
	turn             uint64    // in which primary was last seen to be that
	swappedAt        time.Time // when the sites were last seen to have changed their roles; zero if they never have

	switches  []Interval
	promoting bool // `holdfast promote` is running
	target    site // of the last switch

	stuckAt time.Time  // when the standby was first seen stuck; zero if it is not
	copies  []Interval // of `holdfast follow --replace`, and of a standby that has lost its data

	// Once the sites begin to lose their files, a standby may need a new copy at any time.
	mark    string // a key that they had before
	keepers []site // those that must still have it

	forgetful  *deploy.Group // see MayForget
	storedTurn uint64        // the latest that it must remember

	r *rand.Rand
}

// Interval is a period of time. To is zero while it lasts.
type Interval struct{ From, To time.Time }

// Settings returns the directives that two groups with the same password need to log in to each other.
func Settings(password string) map[string]string {
	if password == "" {
		return nil
	}
	return map[string]string{"source-password-file": deploy.PasswordFile}
}

// Follow pairs two whole groups, and waits for the copy. report is told if both take writes afterwards.
func Follow(primary, standby *deploy.Group, operator *kernel.Machine, r *rand.Rand, report func(error)) (*Pair, error) {
	p := &Pair{r: r, primary: site{primary, retention.Watch(primary, operator)}, standby: site{standby, retention.Watch(standby, operator)}}
	if err := p.follow(false); err != nil {
		return nil, fmt.Errorf("sites: holdfast follow fails: %w", err)
	}
	operator.Start("sites", func() { report(p.awaitTwoWriters()) })
	operator.Start("status", func() { report(p.awaitUnreportedOutage()) })
	return p, nil
}

// follow runs `holdfast follow` at the standby. The operator often interrupts it at some step, and then repeats it.
func (p *Pair) follow(replace bool) error {
	if p.r.IntN(2) == 0 {
		_ = p.standby.follow(p.primary, replace, time.Duration(p.r.Int64N(int64(2*time.Second)>>p.r.IntN(7))))
	}
	return p.standby.follow(p.primary, replace, Patience)
}

// Roles describes a pair that has settled.
func (p *Pair) Roles() string {
	primary, standby := p.roles()
	return fmt.Sprintf("%v and %v in pair %s", primary, standby, primary.state().Pair)
}

// Primary returns the group to which clients should go. It never blocks.
func (p *Pair) Primary() *deploy.Group {
	primary, _ := p.roles()
	return primary.Group
}

// Standby returns the other group.
func (p *Pair) Standby() *deploy.Group {
	_, standby := p.roles()
	return standby.Group
}

// roles returns the site that was last seen to be the primary, and the other one.
func (p *Pair) roles() (primary, standby site) {
	old, next := p.primary.master(), p.standby.master()
	if next != nil && next.IsPrimary() && (next.Site.Turn > p.turn || old != nil && !old.IsPrimary()) {
		p.primary, p.standby, p.turn = p.standby, p.primary, next.Site.Turn
		p.swappedAt = time.Now()
	}
	return p.primary, p.standby
}

// Switch runs `holdfast promote` at the standby, or repeats one that has failed half way. The operator interrupts it
// after patience. An error is no violation.
func (p *Pair) Switch(patience time.Duration) error {
	if p.promoting {
		return errors.New("another switch is running")
	}
	repeated := p.unfinished()
	if !repeated {
		_, p.target = p.roles()
		p.switches = append(p.switches, Interval{From: time.Now()})
	}
	p.promoting = true
	err := p.target.promote(patience)
	p.promoting = false
	if err == nil || !repeated && isRefusal(err) {
		p.finishSwitch()
	}
	return err
}

// AwaitStep returns when a switch has taken a step, or after limit. Step 0 is the standby's request, 1 the primary's
// fence, and 2 the promotion.
func (p *Pair) AwaitStep(step int, limit time.Duration) {
	from, to := p.roles()
	turn := p.turn
	for began := time.Now(); time.Since(began) < limit; time.Sleep(time.Millisecond) {
		if []bool{to.state().Pending != 0, from.state().Pending != 0, to.state().Turn > turn}[step] {
			return
		}
	}
}

// Switches returns the times from the start of each switch until it was known to be finished.
func (p *Pair) Switches() []Interval { return slices.Clone(p.switches) }

func (p *Pair) unfinished() bool {
	return len(p.switches) > 0 && p.switches[len(p.switches)-1].To.IsZero()
}

func (p *Pair) finishSwitch() { p.switches[len(p.switches)-1].To = time.Now() }

// noteCopying records that the standby is copying, and may have been since the last call or be until the next.
func (p *Pair) noteCopying(every time.Duration) {
	if now := time.Now(); p.standby.state().State == protocol.SiteCopying {
		p.copies = append(p.copies, Interval{now.Add(-every), now.Add(every)})
	}
}

// Copying reports whether a standby was taking a new copy at a time.
func (p *Pair) Copying(at time.Time) bool {
	return slices.ContainsFunc(p.copies, func(i Interval) bool { return at.After(i.From) && at.Before(i.To) })
}
