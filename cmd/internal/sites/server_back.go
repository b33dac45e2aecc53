package sites

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"holdfast/backend/peer"
	"holdfast/backend/protocol"
	"holdfast/cmd/internal/poll"
)

// WayBackByHand is the advice for a holdfast promote --back that cannot reach its group.
const WayBackByHand = `If the group is lost, keep all its machines stopped, and run these commands at the server. It may lack the last writes.
First raise any maxmemory there above its used_memory. Between the quotes put its former login, if it had one:
  CONFIG SET masteruser "" masterauth ""
  REPLICAOF NO ONE
  CONFIG REWRITE`

// promoteBack returns the writes to the server that follows the group, or finishes such a switch.
//
//  1. The server is promoted only when it has the group's stream up to the fence, and only by a command that was
//     connected to it before that fence. A later command first settles the turn that it finds.
//  2. The group's fence is lifted only if the server is a replica after all other commands have been excluded.
//  3. A master of the group, even a deposed one, repoints a server that it has seen following the group. So the
//     server first follows nobody, then those connections are closed, and only then is it promoted.
func promoteBack(ctx context.Context, p *Pair, own protocol.SiteReport) error {
	if !own.Peer.IsServer() {
		return errors.New("no server follows this group as its way back; to switch to another group, run holdfast promote there")
	}
	ctx = context.WithoutCancel(ctx) // as in promoteFromServer
	s, err := openServer(ctx, p, own)
	if err != nil {
		return err
	}
	defer s.conn.Close()
	own, err = p.Own.Report(ctx)
	if err == nil && own.State == protocol.SiteFenced {
		own, err = settleYield(ctx, p.Own, s, own)
	}
	if err == nil && own.State == protocol.SitePrimary {
		err = handBack(ctx, p.Own, s, own)
	}
	if err != nil {
		return err
	}
	if !s.isMaster() {
		return fmt.Errorf("neither this group nor %s takes writes: finish the switch to this group with holdfast promote", s.addr)
	}
	p.say("%s takes the writes now, and this group is its standby.", s.addr)
	if err := revokeLogin(ctx, p.Own, s); err != nil {
		p.say("Warning: the server may still have its login for this group: %v. Repeat the command.", err)
	}
	if s.unsaved != nil {
		p.say("Warning: CONFIG REWRITE failed (%v). Remove any replicaof from the server's configuration before it restarts.", s.unsaved)
	}
	return nil
}

// settleYield ends the turn of an interrupted command, in favor of the server if that has been promoted.
func settleYield(ctx context.Context, g *Group, s *server, fenced protocol.SiteReport) (protocol.SiteReport, error) {
	if err := s.excludeOthers(ctx); err != nil {
		return fenced, err
	}
	group, err := g.readInfo(ctx)
	if err != nil {
		return fenced, err
	}
	// A server that became a master by a restart may have older data of the same history, but has lost its login.
	_, attached, _ := formerUser(ctx, s)
	promoted := s.info["master_replid2"] == fenced.End.ID
	// A restart hides the server's position. It still has the role and the login that this group gave it, and no more keys.
	restarted := attached && !promoted && s.master() != peer.AnonymousFence && s.info["loading"] == "0" && s.info.KeyCount() <= group.KeyCount()
	switch {
	case fenced.InDoubt:
	case s.obeys(fenced) && (restarted && !fenced.Diverged || s.isCoveredBy(group, fenced.Promotion)):
		return g.Send(ctx, protocol.SiteRequest{Action: protocol.SiteCancel, Turn: fenced.Pending})
	case s.isMaster() && attached && promoted:
		return resume(ctx, g, s, fenced.Pending)
	}
	return fenced, fmt.Errorf("%s may have writes that this group lacks (keys: %d there, %d here), because one side has restarted or changed its role during the switch: if the server has kept its data and no other group has taken over, %s; otherwise stop it, and run holdfast promote --force",
		s.addr, s.info.KeyCount(), group.KeyCount(), s.keepAdvice())
}

func handBack(ctx context.Context, g *Group, s *server, own protocol.SiteReport) error {
	if err := checkFollows(ctx, g, s, own); err != nil {
		return fmt.Errorf("this group takes the writes, because %s cannot take over: %w", s.addr, err)
	}
	const unfinished = "the switch is unfinished, and this group may be fenced; repeat the command: %w"
	fenced, err := g.sendUrgently(ctx, protocol.SiteRequest{Action: protocol.SiteYield})
	if err == nil {
		err = s.excludeOthers(ctx)
	}
	if err != nil {
		return fmt.Errorf(unfinished, err)
	}
	if failure := detachAt(ctx, g, s, fenced.End); failure != nil {
		if own, _ := settleYield(ctx, g, s, fenced); own.Refused == fenced.Pending && own.State == protocol.SitePrimary {
			return fmt.Errorf("the switch is canceled, and this group takes the writes: %w", errors.Join(failure, attach(ctx, g, s, own)))
		}
		return fmt.Errorf(unfinished, failure)
	}
	if err = s.promote(ctx); err == nil {
		_, err = resume(ctx, g, s, fenced.Pending)
	}
	if err != nil {
		return fmt.Errorf(unfinished, err)
	}
	return nil
}

// detachAt waits until the server has the group's stream up to end, and then ends its replication (rule 3).
func detachAt(ctx context.Context, g *Group, s *server, end protocol.StreamPoint) error {
	if err := awaitPoint(ctx, s, end); err != nil {
		return err
	}
	if err := cmp.Or(s.follow(ctx, s.fence), s.excludeOthers(ctx)); err != nil {
		return err
	}
	if !s.isFenced() || s.end().ID != end.ID {
		return errors.New("the group has failed over")
	}
	return cmp.Or(peer.CheckApplied(s.info), checkKeyCount(ctx, g, s), checkServerRoom(s.info))
}

func awaitPoint(ctx context.Context, s *server, end protocol.StreamPoint) error {
	for began := time.Now(); time.Since(began) < catchUpTime; poll.Sleep(ctx, catchUpPause) {
		switch err := s.inspect(ctx); {
		case err != nil:
			return err
		case s.isMaster():
			return errors.New("the server is a master, and does not follow this group; see holdfast status")
		case s.info["master_link_status"] == "up" && s.end().ID == end.ID && s.end().Offset >= end.Offset:
			return nil
		}
	}
	return cmp.Or(peer.CheckLink(s.info), fmt.Errorf("the server did not catch up with this group within %v; see its log and holdfast status", catchUpTime))
}

// resume makes the group follow the server from the point of its promotion.
func resume(ctx context.Context, g *Group, s *server, turn uint64) (protocol.SiteReport, error) {
	from := protocol.StreamPoint{ID: s.end().ID, Offset: uint64(s.info.Int("second_repl_offset") - 1)}
	return g.Send(ctx, protocol.SiteRequest{Action: protocol.SiteResume, Turn: turn, Point: from})
}
