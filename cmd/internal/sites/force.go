package sites

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/backend/peer"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// force promotes the group without its source. Repeated, it prints the same report.
func force(ctx context.Context, p *Pair, own protocol.SiteReport) (err error) {
	if err := checkRival(ctx, p, own); err != nil {
		return err
	}
	if own.State == protocol.SitePrimary && own.Contact.Connected {
		p.say("This group is the primary already, and its standby follows it.")
		return nil
	}
	if own.State != protocol.SitePrimary {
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

// checkRival returns an error if the other side has the writes. It asks that side, because a link to a dead site looks
// connected for a while, and one to a running site may be down.
func checkRival(ctx context.Context, p *Pair, own protocol.SiteReport) error {
	other, info, err := askPeer(ctx, p, own)
	switch primary := own.State == protocol.SitePrimary; {
	case !primary && err != nil && (isAnswer(err) || stillHeard(ctx, p.Own)):
		return fmt.Errorf("%s runs, and may take writes: %w; correct that, or stop it first", own.Peer, err)
	case err != nil && !own.Contact.Conflict, err == nil && !isRival(own, other, info):
		return ctx.Err()
	case primary:
		return fmt.Errorf("%s takes writes too: see holdfast status", own.Peer)
	case own.State == protocol.SiteFenced:
		return fmt.Errorf("%s has taken over and runs, so its writes would be lost: follow it instead (see holdfast status), or stop it first", own.Peer)
	case own.State != protocol.SiteFollowing:
		return errors.New("the source runs, and may have writes that this group lacks: if this group has the right data, stop the source, and repeat the command")
	}
	return errors.New("the source runs, and a planned switch loses nothing: correct what holdfast status reports and leave out --force, or stop the source first")
}

// stillHeard reports whether the group's master still hears a peer that the command has asked in vain.
// The command may run with other settings than the master, or in another network.
func stillHeard(ctx context.Context, g *Group) bool {
	before, _ := g.Report(ctx)
	ctx, cancel := context.WithTimeout(ctx, peerTime/2) // the master asks every second
	defer cancel()
	_, err := g.Await(ctx, func(r protocol.SiteReport) bool {
		return r.Master == before.Master && (r.Contact.Last.After(before.Contact.Last) || r.Contact.Answered.After(before.Contact.Answered))
	})
	return err == nil
}

// isAnswer reports whether a request failed because the other side refused it.
func isAnswer(err error) bool {
	return errors.As(err, new(resp.Error)) || peer.IsDenial(err)
}

// isRival decides from the other side's answers whether it has writes that the group would leave behind. A source that
// has lost its data has none.
func isRival(own, other protocol.SiteReport, info resp.Info) bool {
	server, master := own.Peer.IsServer(), masterOf(info)
	switch {
	case peer.IsFence(master):
		ahead := own.State == protocol.SiteFollowing && hasPoint(info, own.Followed) && info.Int("master_repl_offset") > int64(own.Followed.Offset)
		return ahead || master != peer.Fence(own.Group) && master != peer.AnonymousFence
	case info["role"] != "master":
		return info["master_link_status"] == "up" && !slices.Contains(own.Nodes, master)
	case other.State != protocol.SitePrimary:
		return false
	case own.State == protocol.SitePrimary && server:
		return !own.Promotion.Forced || hasPoint(info, own.Promotion.Old) && info.KeyCount() > 0
	case own.State == protocol.SitePrimary:
		return other.Pair == own.Pair && other.Turn >= own.Turn
	case own.State == protocol.SiteFenced:
		return server && (info.KeyCount() > 0 || info["loading"] == "1") || other.Peer.Group == own.Group
	case own.State == protocol.SiteStuck:
		return hasPoint(info, own.Followed) && info.KeyCount() > 0
	}
	return hasPoint(info, own.Followed) || info.KeyCount() > 0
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
