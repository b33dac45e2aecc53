package pair

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"holdfast/backend"
	"holdfast/backend/protocol"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/sites"
)

const (
	settleLimit = time.Minute
	settleEvery = 500 * time.Millisecond
)

// Settle does what the manual asks of an operator after the faults have ended, until the standby follows: it repeats an
// interrupted switch, and replaces a stuck copy. Neither group need be whole yet.
func (p *Pair) Settle() error {
	ctx, cancel := context.WithTimeout(context.Background(), settleLimit)
	defer cancel()
	if err := poll.Until(ctx, settleEvery, p.repair); err != nil {
		return fmt.Errorf("sites: %v and %v are no working pair %v after the faults: %w", p.primary, p.standby, settleLimit, err)
	}
	return p.checkMark()
}

// AwaitMasters waits until both sites have a master again.
func (p *Pair) AwaitMasters() error {
	for began := time.Now(); p.primary.master() == nil || p.standby.master() == nil; time.Sleep(watchEvery) {
		if time.Since(began) > settleLimit {
			return fmt.Errorf("sites: %v and %v have not recovered after %v", p.primary, p.standby, settleLimit)
		}
	}
	return nil
}

// repair takes the next step, and returns nil if none is left.
func (p *Pair) repair() error {
	for _, s := range []site{p.primary, p.standby} {
		if s.master() != nil {
			continue
		}
		if err := s.FinishRemoval(); err != nil { // the site may wait for the removed machine's node
			return fmt.Errorf("the repeated holdfast remove fails: %w", err)
		}
	}
	if err := p.undoForgottenSwitch(); err != nil {
		return fmt.Errorf("holdfast promote --force fails: %w", err)
	}
	if s := p.standby.state(); p.noteStuck() || p.mark != "" && s.State == protocol.SiteFenced && s.Pending == 0 && !s.InDoubt {
		if err := p.replaceCopy(); err != nil {
			return err
		}
	}
	if p.unfinished() {
		if err := p.Switch(Patience); err != nil {
			return fmt.Errorf("the repeated holdfast promote fails: %w", err)
		}
	}
	err := p.checkFollowing()
	if err == nil && p.unfinished() { // the groups have canceled it
		p.finishSwitch()
	}
	return err
}

// undoForgottenSwitch promotes the former primary again, if it follows a site that has forgotten its promotion.
func (p *Pair) undoForgottenSwitch() error {
	former := p.primary
	if former == p.target {
		former = p.standby
	}
	if p.forgetful == nil || p.forgetful != p.target.Group || !p.target.state().State.IsStandby() {
		return nil
	}
	if s := former.state(); !s.State.HasCopy() || s.Turn <= p.storedTurn {
		return nil
	}
	if p.unfinished() {
		p.finishSwitch()
	}
	return former.run(Patience, func(ctx context.Context, p *sites.Pair) error {
		return sites.Promote(ctx, p, sites.PromoteOptions{Force: true})
	})
}

// noteStuck reports whether the standby is stuck, and remembers since when.
func (p *Pair) noteStuck() bool {
	n := p.standby.master()
	stuck := n != nil && n.Site.State == protocol.SiteStuck
	if stuck && p.stuckAt.IsZero() {
		p.stuckAt = time.Now()
	} else if n != nil && n.Site.State == protocol.SiteFollowing { // as after the loss of the stuck copy
		p.stuckAt = time.Time{}
	}
	return stuck
}

// replaceCopy gives a stuck standby a new copy, if the manual allows that it needs one.
func (p *Pair) replaceCopy() error {
	if n := p.standby.master(); !p.mayNeedCopy(n) {
		return fmt.Errorf("the standby is stuck at offset %d for none of the manual's reasons: %s", n.Followed.Offset, n.Site.Reason)
	}
	if err := p.checkMark(); err != nil {
		return err
	}
	p.keepers = slices.DeleteFunc(p.keepers, func(s site) bool { return s == p.standby })
	began := time.Now()
	err := p.follow(true)
	p.stuckAt, p.copies = time.Time{}, append(p.copies, Interval{began, time.Now()})
	p.standby.NoteNewCopy(p.swappedAt)
	if err != nil {
		return fmt.Errorf("holdfast follow --replace fails: %w", err)
	}
	return nil
}

func (p *Pair) mayNeedCopy(standby *backend.Node) bool {
	at, source := standby.Followed, p.primary.retained
	lostItsOwn := at.ID == "" && len(p.standby.AnnouncedLosses()) > 0
	return p.mark != "" || lostItsOwn || source.Excuses(at.Offset, standby.FollowedAt, p.stuckAt) || source.Lost(at)
}

// checkFollowing returns nil if the standby receives the stream of the primary's current master.
func (p *Pair) checkFollowing() error {
	primary, standby := p.roles()
	source, err := primary.report()
	if err != nil {
		return err
	}
	switch own, err := standby.report(); {
	case err != nil:
		return err
	case source.State != protocol.SitePrimary || own.State != protocol.SiteFollowing || own.Pending != 0:
		return errors.New("one should be the primary, and the other following")
	case primary.HasDeposedMaster():
		return errors.New("the primary is in a failover")
	case !source.Contact.Connected || !own.Contact.Connected:
		return fmt.Errorf("no stream flows: %s", own.Contact.Error)
	}
	return nil
}

func (s site) report() (r protocol.SiteReport, err error) {
	err = s.run(Patience, func(ctx context.Context, p *sites.Pair) (err error) {
		r, err = p.Own.Report(ctx)
		return err
	})
	return r, err
}
