package pair

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"holdfast/backend/protocol"
	"holdfast/cmd/internal/poll"
	"holdfast/cmd/internal/sim/deploy"
	"holdfast/cmd/internal/sites"
)

const (
	settleLimit = time.Minute
	settleEvery = 500 * time.Millisecond
	maxDelay    = 5 * time.Second // by which a connected standby may be behind
)

// Settle does what the manual asks of an operator after the faults have ended, until the standby follows: it repeats an
// interrupted switch, and replaces a stuck copy. Neither group need be whole yet.
func (p *Pair) Settle() error {
	ctx, cancel := context.WithTimeout(context.Background(), settleLimit)
	defer cancel()
	if err := poll.Until(ctx, settleEvery, p.repair); err != nil {
		return fmt.Errorf("sites: %v and %v are no working pair %v after the faults: %w", p.primary, p.standby, settleLimit, err)
	}
	return nil
}

// repair takes the next step, and returns nil if none is left.
func (p *Pair) repair() error {
	primary, standby := p.roles()
	if n := standby.master(); n != nil && n.Site.State == protocol.SiteStuck {
		if !primary.mayLackStream(n.FollowedAt.Add(-maxDelay)) {
			return fmt.Errorf("the standby is stuck for none of the manual's reasons: %s", n.Site.Reason)
		}
		p.replaced = true
		if err := standby.follow(primary, true); err != nil {
			return fmt.Errorf("holdfast follow --replace fails: %w", err)
		}
	}
	if p.unfinished() {
		if err := p.Switch(); err != nil && !isRefusal(err) {
			return fmt.Errorf("the repeated holdfast promote fails: %w", err)
		}
	}
	err := p.checkFollowing()
	if err == nil && p.unfinished() { // the groups have canceled it
		p.finishSwitch()
	}
	return err
}

// mayLackStream reports whether the manual allows that a source cannot continue a copy that was current at a time: it has
// lost writes, its backlog is small, or a master since then may be a node that has restarted.
func (s site) mayLackStream(since time.Time) bool {
	restarted := slices.ContainsFunc(s.Machines(), func(m *deploy.Machine) bool {
		return m.Backend() != nil && m.Backend().Started.After(since)
	})
	return len(s.AnnouncedLosses()) > 0 || s.Spec.Settings["repl-backlog-max-size"] != "" ||
		restarted && slices.ContainsFunc(s.MasterChanges(), since.Before)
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
	case !source.Contact.Connected || !own.Contact.Connected:
		return fmt.Errorf("no stream flows: %s", own.Contact.Error)
	}
	return nil
}

func (s site) report() (r protocol.SiteReport, err error) {
	err = s.run(func(ctx context.Context, p *sites.Pair) (err error) {
		r, err = p.Own.Report(ctx)
		return err
	})
	return r, err
}
