package sites

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/restore"
)

// progressInterval is the least time between two lines of progress.
const progressInterval = time.Second

var errEmptySource = errors.New("the source has no keys, so this group may have the last copy: to keep it, run holdfast follow --stop at the source, if that is a group, and holdfast promote --force here; to save it in a file and empty this group, add --force; nothing was changed")

// FollowOptions are the argument and the flags of `holdfast follow`.
type FollowOptions struct {
	Source     string   // a list of addresses
	MasterName string   // at Redis Sentinel
	Replace    bool     // a new copy may replace the group's data
	Force      bool     // even if the source is empty
	CLI        []string // the command that reaches the group, for the commands that Follow prints
}

// Follow makes the group a standby, and waits for its copy. It changes neither side before all checks have passed.
func Follow(ctx context.Context, p *Pair, o FollowOptions) error {
	own, err := p.Own.Report(ctx)
	if err != nil {
		return err
	}
	s, err := openSource(ctx, p, o)
	if err != nil {
		return err
	}
	defer s.Close()
	// A repeated command must not replace the copy that the first one has made.
	underway := own.State == protocol.SiteCopying || own.State == protocol.SiteFollowing && own.Followed.ID != ""
	repeated := underway && s.isPeerOf(own)
	r := protocol.SiteRequest{Action: protocol.SiteFollow, Peer: s.name, Replace: o.Replace && !repeated, AllowEmpty: o.Force}
	if r.Replace && !o.Force && s.info.KeyCount() == 0 { // the master checks the snapshot too
		if v, err := p.Own.Do(ctx, "INFO", "keyspace"); err != nil || resp.ParseInfo(v.Text).KeyCount() > 0 {
			return cmp.Or(err, errEmptySource)
		}
	}
	if err := checkFollow(ctx, p, own, s, r, repeated); err != nil {
		return fmt.Errorf("%w; nothing was changed", err)
	}
	if own, err = introduce(ctx, p, own, s, r); err != nil {
		return err
	}
	if former := s.report.Peer; former.Exists() && former.Group != own.Group {
		p.say("This group takes the place of the source's standby %s, which was not connected.", former)
	}
	if own.State == protocol.SiteCopying {
		p.say("Copying %s. The copy continues if you interrupt this command.", restore.Count(s.info.KeyCount(), "key"))
	}
	if err := awaitCopy(ctx, p); err != nil {
		return err
	}
	p.say("This group is following %s. It serves reads, and holdfast promote moves the writes here.", s.name)
	sayDifferences(ctx, p, s, o.CLI)
	return nil
}

// introduce tells both sides of each other, and returns the group's reply to the request follow.
func introduce(ctx context.Context, p *Pair, own protocol.SiteReport, s *source, follow protocol.SiteRequest) (_ protocol.SiteReport, err error) {
	if !s.name.IsServer() {
		follow.From, err = s.Send(ctx, protocol.SiteRequest{Action: protocol.SiteAdmit, From: own, DryRun: follow.DryRun})
		if err != nil {
			return own, fmt.Errorf("%s does not admit this group: %w", s.name, err)
		}
	}
	return p.Own.Send(ctx, follow)
}

// awaitCopy shows the progress until the group follows. It gives up after an error has outlasted a failover.
func awaitCopy(ctx context.Context, p *Pair) error {
	var shown, kept string
	shownAt, wellAt := time.Now(), time.Now()
	own, err := p.Own.Await(ctx, func(r protocol.SiteReport) bool {
		if r.Kept != "" && r.Kept != kept {
			kept = r.Kept
			p.say("Before the copy: %s.", kept)
		}
		if text := progress(r.Contact); text != shown && time.Since(shownAt) >= progressInterval {
			shown, shownAt = text, time.Now()
			p.say("  %s", text)
		}
		if r.Contact.Error == "" || r.Contact.Connected {
			wellAt = time.Now()
		}
		busy := r.State == protocol.SiteCopying || r.State == protocol.SiteFollowing && !r.Contact.Connected
		return !busy || time.Since(wellAt) > failoverTime
	})
	const continues = "the group keeps trying: repeat the command to watch it, or end it with holdfast follow --stop"
	switch {
	case err != nil:
		return fmt.Errorf("%w; %s", cmp.Or(context.Cause(ctx), err), continues)
	case own.State == protocol.SiteStuck:
		return fmt.Errorf("this group keeps its copy, but cannot continue it: %s; if the source has the right data, holdfast follow --replace now makes a new one", own.Reason)
	case !own.State.IsStandby():
		return fmt.Errorf("another command has made this group %s", own.State)
	case !own.Contact.Connected:
		return fmt.Errorf("the master %s cannot follow: %s; %s", own.Master, own.Contact.Error, continues)
	}
	return nil
}

func progress(c protocol.SiteContact) string {
	switch {
	case c.Error != "" && !c.Connected:
		return "trying again: " + c.Error
	case c.Copy.Keys > 0:
		return fmt.Sprintf("loaded %d of %d keys (%d%%)", c.Copy.Restored, c.Copy.Keys, c.Copy.Restored*100/c.Copy.Keys)
	case c.Copy.Received > 0:
		return "received " + restore.Bytes(c.Copy.Received)
	}
	return "waiting for the source"
}

// Stop ends the pair at this group, which keeps its data and takes writes.
func Stop(ctx context.Context, p *Pair) error {
	own, err := p.Own.Report(ctx)
	if err != nil {
		return err
	}
	if !own.Peer.Exists() {
		p.say("This group has neither a source nor a standby.")
		return nil
	}
	if err := leave(ctx, p.Own, own); err != nil {
		return err
	}
	p.say("This group takes writes independently of %s.", own.Peer)
	if own.State == protocol.SiteCopying && own.Intact {
		p.say("The copy had replaced nothing, so this group has its previous data.")
	} else if own.State == protocol.SiteCopying {
		p.say("Warning: the copy was not complete, so this group may have only a part of the data. Before the copy: %s.", cmp.Or(own.Kept, "nothing was saved"))
	}
	if !own.Peer.IsServer() {
		p.say("Run holdfast follow --stop at the other group too, if you have not yet.")
	}
	return nil
}

// leave makes the group forget its peer, and a server's login.
func leave(ctx context.Context, g *Group, own protocol.SiteReport) error {
	if own.Peer.IsServer() {
		if _, err := g.Send(ctx, protocol.SiteRequest{Action: protocol.SiteLeave, DryRun: true}); err != nil {
			return err
		}
		if err := deleteWayBackUsers(ctx, g); err != nil {
			return err
		}
	}
	_, err := g.Send(ctx, protocol.SiteRequest{Action: protocol.SiteLeave})
	return err
}
