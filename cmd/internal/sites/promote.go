package sites

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/poll"
)

// peerTime is the time limit for the other side to answer, and for an obstacle to pass. Masters meet once a second.
const peerTime = 3 * time.Second

// Promote makes the group the primary, or finishes a switch that has begun.
func Promote(ctx context.Context, p *Pair, o PromoteOptions) error {
	own, err := p.Own.Report(ctx)
	switch {
	case err != nil && o.Back:
		return fmt.Errorf("%w\n%s", err, WayBackByHand)
	case err != nil:
		return err
	case o.Back:
		return promoteBack(ctx, p, own)
	case !own.Peer.Exists() && own.Promotion.Time.IsZero(): // success would tell a script to send the clients here
		return errors.New("this group is not a standby, and has no record of taking over from its last source: if it should get another side's data, run holdfast follow first")
	case !own.Peer.Exists():
		p.say("This group is the primary already: it follows no source.")
		return nil
	case o.Force:
		return force(ctx, p, own)
	case own.Peer.IsServer():
		return promoteFromServer(ctx, p, own, o)
	case o.WritersStopped:
		return errors.New("the source is a group, which fences itself: leave out --writers-stopped")
	case own.State == protocol.SitePrimary:
		if err := checkRival(ctx, p, own); err != nil {
			return err
		}
		p.say("This group is the primary already.")
	default:
		if own, err = switchGroups(ctx, p, own, o); err != nil {
			return err
		}
		p.say("This group is the primary now, and has every write of %s. Send the clients here.", own.Peer)
	}
	if !o.NoWayBack {
		awaitWayBack(ctx, p)
	}
	return nil
}

// switchGroups asks for a switch. The two masters then finish or cancel it, with or without this command.
func switchGroups(ctx context.Context, p *Pair, own protocol.SiteReport, o PromoteOptions) (_ protocol.SiteReport, err error) {
	var refusal error
	asked := own.State == protocol.SiteFollowing && own.Pending != 0
	if !asked {
		if err := awaitReady(ctx, p, own, o); err != nil {
			return own, fmt.Errorf("%w; nothing was changed", err)
		}
		_, refusal = p.Own.Send(ctx, protocol.SiteRequest{Action: protocol.SiteAsk}) // repeated after the switch, it fails
	}
	ctx, cancel := context.WithTimeout(ctx, 2*failoverTime)
	defer cancel()
	own, err = p.Own.Await(ctx, func(r protocol.SiteReport) bool { return r.Pending == 0 })
	switch {
	case err != nil:
		return own, fmt.Errorf("the outcome of the switch is not known (%w): repeat the command", cmp.Or(context.Cause(ctx), err))
	case own.State != protocol.SitePrimary:
		return own, cmp.Or(refusal, fmt.Errorf("the switch is canceled, and the source takes the writes again once it hears of that: %s",
			cmp.Or(own.Reason, own.Contact.Error, own.Obstacle, "its fence did not arrive in time")))
	case own.Promotion.Forced:
		return own, errors.New("another command has forced the promotion: see holdfast status")
	}
	return own, nil
}

// awaitReady returns what stands in the way of a planned switch, unless it passes soon.
func awaitReady(ctx context.Context, p *Pair, own protocol.SiteReport, o PromoteOptions) error {
	soon, cancel := context.WithTimeout(ctx, peerTime)
	defer cancel()
	return poll.Until(soon, 5*pollPause, func() error {
		source, _, err := askPeer(ctx, p, own)
		if err == nil && source.Peer.Group != own.Group {
			err = errors.New("it no longer has this group as its standby: repeat holdfast follow")
		}
		if err != nil {
			return fmt.Errorf("cannot ask the source: %w; if it is lost, holdfast promote --force lets this group take writes", err)
		}
		if err := checkAsk(ctx, p.Own); err != nil {
			return err
		}
		switch {
		case source.Obstacle != "":
			return fmt.Errorf("the source cannot hand over now: %s", source.Obstacle)
		case source.Contact.Error != "" && !o.NoWayBack:
			return fmt.Errorf("the source could not follow this group afterwards: %s; correct that at the source, or add --no-way-back", source.Contact.Error)
		}
		return nil
	})
}

// checkAsk returns why the group's master would refuse a planned switch.
func checkAsk(ctx context.Context, g *Group) error {
	_, err := g.Send(ctx, protocol.SiteRequest{Action: protocol.SiteAsk, DryRun: true})
	return err
}

// askPeer returns the report and the INFO of the other side, if that answers soon. A server has no report.
func askPeer(ctx context.Context, p *Pair, own protocol.SiteReport) (r protocol.SiteReport, info resp.Info, err error) {
	ctx, cancel := context.WithTimeout(ctx, peerTime)
	defer cancel()
	other := p.other(own.Peer)
	defer other.Close()
	if info, err = other.readInfo(ctx); err == nil && !own.Peer.IsServer() {
		r, err = other.Report(ctx)
	}
	return r, info, err
}

// awaitWayBack only warns of a failure, because the exit status tells a script where to send the clients.
func awaitWayBack(ctx context.Context, p *Pair) {
	ctx, cancel := context.WithTimeout(ctx, failoverTime/2)
	defer cancel()
	own, _ := p.Own.Await(ctx, func(r protocol.SiteReport) bool { return r.Contact.Connected || r.Promotion.Forced })
	if own.Contact.Connected {
		p.say("The other group follows this one. To go back, run holdfast promote there.")
	} else {
		p.say("Warning: the other group does not follow this one yet: see holdfast status there.")
	}
}
