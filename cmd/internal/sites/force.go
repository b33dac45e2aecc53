package sites

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"holdfast/backend/protocol"
)

// force promotes the group without its source. Repeated, it prints the same report.
func force(ctx context.Context, p *Pair, own protocol.SiteReport) (err error) {
	if own.State == protocol.SitePrimary && own.Contact.Connected {
		p.say("This group is the primary already, and its standby follows it.")
		return nil
	}
	if own.State != protocol.SitePrimary {
		if err := checkForce(ctx, p, own); err != nil {
			return err
		}
		if own, err = p.Own.Send(ctx, protocol.SiteRequest{Action: protocol.SiteForce}); err != nil {
			return err
		}
	}
	if own.Promotion.Forced {
		sayForced(p, own)
	} else {
		p.say("This group is the primary already.")
	}
	return nil
}

// checkForce refuses a needless loss. It asks the other side, because a link to a dead site looks connected for a while.
func checkForce(ctx context.Context, p *Pair, own protocol.SiteReport) error {
	following := own.State == protocol.SiteFollowing && own.Contact.Connected
	if !following && own.State != protocol.SiteFenced {
		return nil
	}
	other, err := askPeer(ctx, p, own)
	switch {
	case err != nil || other.State != protocol.SitePrimary: // it is lost, or takes no writes
	case !following:
		return fmt.Errorf("%s has taken over and runs, so its writes would be lost: follow it instead (see holdfast status), or stop it first", own.Peer)
	case other.Obstacle == "":
		return errors.New("the source runs, and a planned switch loses nothing: leave out --force, or stop the source first")
	}
	return ctx.Err()
}

func sayForced(p *Pair, own protocol.SiteReport) {
	forced, position, contact := own.Promotion, "unknown", "unknown"
	if forced.Old.ID != "" {
		position = fmt.Sprintf("offset %d of the stream %s", forced.Old.Offset, forced.Old.ID)
	}
	if last := forced.LastContact; !last.IsZero() {
		contact = fmt.Sprintf("%s, %v before the promotion", last.Format(time.RFC3339), forced.Time.Sub(last).Round(time.Second))
	}
	p.say("This group is the primary, by force. It lacks any writes that %s took after this position:", own.Peer)
	p.say("  last position: %s\n  last contact:  %s", position, contact)
	if own.Peer.IsServer() {
		p.say("Warning: both sides may be writable, and nothing fences the server. Keep the clients away from it, and run holdfast follow --stop here once it is shut down.")
		return
	}
	p.say("Warning: two groups may be writable until they reach each other. Keep the clients away from the old one.")
	p.say("When it returns, this saves those writes in a file and makes it the standby. Run it there:")
	p.say("  holdfast follow --replace %s", strings.Join(own.Nodes, ","))
}
