package sites

import (
	"context"
	"errors"
	"fmt"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/poll"
)

// catchUpTime is for how long writes stay stopped while the side that is to take over lacks some.
const catchUpTime = 5 * time.Second

// promoteFromServer moves the writes from a server to the group that follows it, or finishes such a move.
//
//  1. The group takes over only when it has the server's stream up to the fence.
//  2. The fence is lifted only after the group has confirmed that it will not take over.
//  3. Between ASK and the fence the command excludes all others, which might be about to lift an earlier fence.
func promoteFromServer(ctx context.Context, p *Pair, own protocol.SiteReport, o PromoteOptions) error {
	ctx = context.WithoutCancel(ctx) // every wait is short, and stopping half-way would leave both sides fenced
	s, err := openServer(ctx, p, own)
	if err != nil {
		return err
	}
	defer s.conn.Close()
	if own, err = p.Own.Report(ctx); err != nil { // any later switch will close this connection
		return err
	}
	if own.State == protocol.SitePrimary {
		p.say("This group is the primary already.")
		return retireServer(ctx, p, s, own, o)
	}
	if err := checkTakeOver(ctx, p, s, own, o); err != nil {
		return err
	}
	if own, err = takeOver(ctx, p, s, o); err != nil {
		return err
	}
	p.say("This group is the primary now, and has every write of %s.", s.addr)
	if err := retireServer(ctx, p, s, own, o); err != nil { // the exit status tells a script where to send the clients
		p.say("Warning: the server may not stay fenced or follow: %v. Repeat the command.", err)
	}
	return nil
}

func checkTakeOver(ctx context.Context, p *Pair, s *server, own protocol.SiteReport, o PromoteOptions) error {
	if err := checkAsk(ctx, p.Own); err != nil {
		return err
	}
	switch {
	case s.isFenced() && (own.Followed.ID != s.end().ID || own.Followed.Offset > s.end().Offset):
		return fmt.Errorf("%s is fenced, but has restarted, so this group may lack its last writes: either run holdfast promote --force, or run REPLICAOF NO ONE and CONFIG REWRITE there, and holdfast follow --replace here", s.addr)
	case s.isFenced(): // by an interrupted command
	case !s.isMaster():
		return fmt.Errorf("%s is a replica of %s: run holdfast follow with its master", s.addr, s.master())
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
func takeOver(ctx context.Context, p *Pair, s *server, o PromoteOptions) (protocol.SiteReport, error) {
	asked, err := p.Own.Send(ctx, protocol.SiteRequest{Action: protocol.SiteAsk})
	if err != nil {
		return asked, err
	}
	failure := fenceAndTake(ctx, p.Own, s, asked.Pending, o)
	// CANCEL changes nothing once the turn is taken, so its reply gives the outcome in either case.
	own, err := p.Own.Send(ctx, protocol.SiteRequest{Action: protocol.SiteCancel, Turn: asked.Pending})
	switch {
	case err != nil:
	case own.State == protocol.SitePrimary && own.Turn == asked.Pending:
		return own, nil
	case own.State == protocol.SitePrimary || own.Turn != asked.Turn || own.Pending != 0:
		err = errors.New("another command has intervened")
	default:
		if err = s.inspect(ctx); err == nil && s.isFenced() {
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
		err := s.excludeOthers(ctx)
		if err == nil {
			err = s.follow(ctx, nowhere)
		}
		if err != nil {
			return withFenceAdvice(err)
		}
	}
	for began := time.Now(); time.Since(began) < catchUpTime; poll.Sleep(ctx, pollPause) {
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
		return leave(ctx, p.Own, own)
	case own.Promotion.Forced:
		return fmt.Errorf("the promotion was forced, so %s may have writes that this group lacks: save them, shut it down, and run holdfast follow --stop", s.addr)
	case !s.obeys(own):
		return fmt.Errorf("%s is no longer fenced, and may have writes that this group lacks: run REPLICAOF 127.0.0.1 0 there, save what you need, and repeat the command, which replaces its data", s.addr)
	case o.NoWayBack || o.WritersStopped:
		if err := s.follow(ctx, nowhere); err != nil {
			return err
		}
		sayFence(p, s)
		if err := revokeLogin(ctx, p.Own, s); err != nil {
			return err
		}
		p.say("It does not follow this group, so there is no way back.")
		return leave(ctx, p.Own, own)
	}
	if err := attach(ctx, p.Own, s, own.Master); err != nil {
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
