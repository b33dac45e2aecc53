package sites

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"holdfast/backend/peer"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/poll"
)

const (
	catchUpTime  = 5 * time.Second // for how long writes stay stopped while the side that is to take over lacks some
	catchUpPause = 2 * time.Millisecond
)

// promoteFromServer moves the writes from a server to the group that follows it, or finishes such a move.
//
//  1. The group takes over only when it has the server's stream up to the fence.
//  2. The fence is lifted only after the group has confirmed that it will not take over.
//  3. Between ASK and the fence the command excludes all others, which might be about to lift an earlier fence.
//  4. The command neither relies on, replaces nor lifts a fence that does not name the group.
func promoteFromServer(ctx context.Context, p *Pair, own protocol.SiteReport, o PromoteOptions) error {
	ctx = context.WithoutCancel(ctx) // every wait is short, and stopping half-way would leave both sides fenced
	s, err := openServer(ctx, p, own)
	if errors.Is(err, errUnreachable) && !isAnswer(err) && own.State == protocol.SitePrimary && !own.Contact.Conflict && !o.NoWayBack {
		p.say("This group is the primary already.\nWarning: %v.", err)
		return nil
	}
	if err != nil {
		return err
	}
	defer s.conn.Close()
	if own, err = p.Own.Report(ctx); err != nil { // any later switch will close this connection
		return err
	}
	if own.State == protocol.SitePrimary {
		if err := checkRetired(ctx, s, own, o); err != nil {
			return err
		}
		p.say("This group is the primary already.")
	} else {
		if own, err = takeOver(ctx, p, s, own, o); err != nil {
			return err
		}
		p.say("This group is the primary now, and has every write of %s.", s.addr)
	}
	if err := retireServer(ctx, p, s, own, o); err != nil { // the exit status tells a script where to send the clients
		p.say("Warning: the switch is unfinished until a repeated command gets past this: %v.", err)
	}
	return nil
}

// checkRetired returns an error if the server of a primary may have the writes.
func checkRetired(ctx context.Context, s *server, own protocol.SiteReport, o PromoteOptions) error {
	switch {
	case s.obeys(own):
		return nil
	case o.WritersStopped && s.isMaster() && s.end().ID == own.Promotion.Old.ID:
		return checkNoWrites(ctx, s)
	}
	return fmt.Errorf("%s is no longer fenced by this group, and may have writes that it lacks: if this group has the right data, run REPLICAOF 127.0.0.1 0 and CONFIG REWRITE there, and repeat the command; otherwise %s", s.addr, s.keepAdvice())
}

// checkUnclaimed applies rule 4.
func checkUnclaimed(s *server) error {
	switch {
	case s.isMaster() || s.isFenced():
		return nil
	case peer.IsFence(s.master()):
		return fmt.Errorf("the fence of %s does not name this group: if no other group has taken over, %s, and repeat the command", s.addr, peer.LiftFence)
	}
	return fmt.Errorf("%s is a replica of %s: run holdfast follow with its master", s.addr, s.master())
}

func checkTakeOver(ctx context.Context, p *Pair, s *server, own protocol.SiteReport, o PromoteOptions) error {
	if err := cmp.Or(checkAsk(ctx, p.Own), checkUnclaimed(s)); err != nil {
		return err
	}
	switch {
	case s.isFenced() && !hasPoint(s.info, own.Followed):
		return fmt.Errorf("%s is fenced, but has restarted, so this group may lack its last writes: if the server has kept its data, as with appendonly, %s, and here holdfast follow --replace %[1]s; otherwise run holdfast promote --force", s.addr, peer.LiftFence)
	case s.isFenced() && strings.HasPrefix(own.Obstacle, protocol.PhraseStandbyIs): // disconnected or behind: a fenced server refuses the link
	case own.Obstacle != "":
		return fmt.Errorf("this group cannot take over now: %s", own.Obstacle)
	}
	if o.WritersStopped {
		return checkNoWrites(ctx, s)
	}
	if err := s.checkFence(ctx); err != nil {
		return withFenceAdvice(err)
	}
	if o.NoWayBack {
		return nil
	}
	if err := checkCanFollow(ctx, p.Own, s, own.Master); err != nil {
		return fmt.Errorf("%s could not follow this group afterwards: %w; or add --no-way-back", s.addr, err)
	}
	return nil
}

// checkNoWrites watches the server for a second. Its offset would not do, because pings and expiry advance it.
func checkNoWrites(ctx context.Context, s *server) error {
	const changes = "rdb_changes_since_last_save"
	before := s.info[changes]
	poll.Sleep(ctx, time.Second)
	if err := s.inspect(ctx); err != nil || s.info[changes] == before {
		return err
	}
	return fmt.Errorf("%s still gets writes: stop the writers, which CLIENT LIST shows; if their writes may be lost, holdfast follow --stop lets this group take over", s.addr)
}

// takeOver promotes the group, or else returns the writes to the server.
func takeOver(ctx context.Context, p *Pair, s *server, own protocol.SiteReport, o PromoteOptions) (protocol.SiteReport, error) {
	if err := checkTakeOver(ctx, p, s, own, o); err != nil {
		return own, err
	}
	asked, err := p.Own.Send(ctx, protocol.SiteRequest{Action: protocol.SiteAsk})
	if err != nil {
		return asked, err
	}
	failure := fenceAndTake(ctx, p.Own, s, asked.Pending, o)
	// CANCEL changes nothing once the turn is taken, so its reply gives the outcome in either case.
	own, err = p.Own.Send(ctx, protocol.SiteRequest{Action: protocol.SiteCancel, Turn: asked.Pending})
	switch {
	case err != nil:
	case own.State == protocol.SitePrimary && own.Turn == asked.Pending:
		return own, nil
	case own.State == protocol.SitePrimary || own.Turn != asked.Turn || own.Pending != 0:
		err = errors.New("another command has intervened")
	default:
		if err = cmp.Or(s.inspect(ctx), checkUnclaimed(s)); err == nil && s.isFenced() {
			err = s.promote(ctx)
		}
	}
	if err != nil {
		return own, fmt.Errorf("the switch is unfinished, and %s may be fenced; repeat the command: %w", s.addr, errors.Join(failure, err))
	}
	return own, fmt.Errorf("the switch is canceled, and %s takes the writes: %w", s.addr, failure)
}

func fenceAndTake(ctx context.Context, g *Group, s *server, turn uint64, o PromoteOptions) error {
	if !o.WritersStopped {
		err := cmp.Or(s.excludeOthers(ctx), checkUnclaimed(s))
		if err == nil {
			err = s.follow(ctx, s.fence)
		}
		if err != nil {
			return withFenceAdvice(err)
		}
	}
	for began := time.Now(); time.Since(began) < catchUpTime; poll.Sleep(ctx, catchUpPause) {
		if err := s.inspect(ctx); err != nil {
			return err
		}
		if !s.isFenced() && !o.WritersStopped {
			return errors.New("something else has changed the server's role")
		}
		own, err := g.Send(ctx, protocol.SiteRequest{Action: protocol.SiteTake, Turn: turn, Point: s.end()})
		if err != nil || own.State == protocol.SitePrimary {
			return err
		}
	}
	return fmt.Errorf("this group did not get the last writes within %v; see holdfast status", catchUpTime)
}

// withFenceAdvice adds the way out to a server's refusal of a command.
func withFenceAdvice(err error) error {
	if _, refused := errors.AsType[resp.Error](err); refused {
		return fmt.Errorf("%w; allow that command for source-user, or stop the server's writers and add --writers-stopped", err)
	}
	return err
}

// retireServer makes the server of a promoted group follow it, or ends the pair.
func retireServer(ctx context.Context, p *Pair, s *server, own protocol.SiteReport, o PromoteOptions) error {
	switch {
	case o.WritersStopped && !s.obeys(own):
		p.say("%s is not fenced, and does not follow: shut it down before anything writes to it.", s.addr)
		_, err := p.Own.Send(ctx, protocol.SiteRequest{Action: protocol.SiteLeave, Turn: own.Turn})
		return err
	case o.NoWayBack || o.WritersStopped:
		if err := s.follow(ctx, s.fence); err != nil {
			return err
		}
		sayFence(p, s)
		if err := revokeLogin(ctx, p.Own, s); err != nil {
			return err
		}
		p.say("It does not follow this group, so there is no way back.")
		return leave(ctx, p.Own, own)
	}
	if err := attach(ctx, p.Own, s, own); err != nil {
		return err
	}
	sayFence(p, s)
	p.say("It now tries to copy this group from %s. Once holdfast status shows it as connected, holdfast promote --back can return to it.", own.Master)
	return nil
}

func sayFence(p *Pair, s *server) {
	if s.unsaved != nil {
		p.say("Warning: the fence is not durable, because CONFIG REWRITE failed (%v). A restart would let %s take writes again: add \"replicaof %s %s\" to its configuration.",
			s.unsaved, s.addr, s.info["master_host"], s.info["master_port"])
		return
	}
	p.say("%s refuses writes, also after a restart: CONFIG REWRITE made the fence durable.", s.addr)
}
