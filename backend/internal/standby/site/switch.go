// Package site decides which of two groups takes writes. Its functions are pure: each takes a group's state and an
// event, and returns the next state. Package standby replicates that state, and acts on it.
//
// A planned switch takes four steps. A group tells its peer of a step only after its sentinels have committed it.
//
//  1. The standby asks for a turn (Ask).
//  2. The primary hears of it, and fences itself by a record in its stream (Meet).
//  3. The standby applies that record, and so has every write. It becomes the primary (Apply).
//  4. The fenced group hears of it, and follows from the point of the promotion (Meet).
//
// Before step 3 the standby may refuse the turn permanently (Cancel). Only that, or Force, lifts a fence. No step
// depends on a clock, and reports may be late or repeated.
package site

import (
	"errors"
	"fmt"

	"holdfast/backend/protocol"
)

// Ask begins a planned switch at a standby. An obstacle does not count if the source is a server: once fenced, that
// refuses the link, and an interrupted switch must still be able to finish.
func Ask(own protocol.SiteReport) (protocol.Site, error) {
	s := own.Site
	switch {
	case s.State == protocol.SiteFenced && s.Peer.IsServer():
		return s, errors.New("a switch to the server is unfinished: repeat holdfast promote --back")
	case s.State != protocol.SiteFollowing:
		return s, fmt.Errorf("this group is %s, and only one that is following can take over without a loss; see holdfast status", s.State)
	case s.Pending != 0:
		return s, nil
	case own.Obstacle != "" && !s.Peer.IsServer():
		return s, fmt.Errorf("a planned switch is not possible now: %s; see holdfast status", own.Obstacle)
	}
	s.Pending = nextTurn(s)
	return s, nil
}

// Cancel refuses a turn that the group has asked for, unless it has taken it. At a group that has yielded to a
// server it lifts the fence: the caller vouches that the server has not taken over.
func Cancel(s protocol.Site, turn uint64) protocol.Site {
	switch {
	case turn == 0 || turn != s.Pending:
	case s.State != protocol.SiteFenced:
		s.Pending, s.Refused = 0, turn
	case s.Peer.IsServer():
		return lift(s, turn)
	}
	return s
}

// Meet returns the state of a group that has received its peer's report. If the group thereby begins to follow, it
// continues from Promotion.New.
func Meet(own, peer protocol.SiteReport) protocol.Site {
	s := own.Site
	if s.Pair == "" || peer.Pair != s.Pair || peer.Group != s.Peer.Group {
		return s
	}
	switch {
	case peer.Turn > s.Turn:
		return overtaken(s, peer.Site)
	case peer.Turn < s.Turn:
	case s.InDoubt && peer.State.IsStandby() && peer.Pending == 0:
		return lift(s, max(s.Refused, peer.Refused))
	case s.State == protocol.SiteFenced && s.Pending != 0 && peer.Refused >= s.Pending:
		return lift(s, peer.Refused)
	case s.State == protocol.SitePrimary && peer.State == protocol.SiteFollowing && peer.Pending > s.Refused && own.Obstacle == "":
		s.State, s.Pending = protocol.SiteFenced, peer.Pending
	}
	return s
}

// overtaken returns the state of a group whose peer has begun a later turn.
func overtaken(s, peer protocol.Site) protocol.Site {
	switch {
	case s.State == protocol.SiteFenced && s.Pending == peer.Turn && !peer.Promotion.Forced:
		s.State = protocol.SiteFollowing
		if s.Diverged {
			s.State, s.Reason, s.Diverged = protocol.SiteStuck, dataLost, false
		}
	case s.State == protocol.SitePrimary:
		s.State = protocol.SiteFenced
	}
	s.Turn, s.Pending, s.Refused, s.Promotion = peer.Turn, 0, max(s.Refused, s.Pending), peer.Promotion
	s.InDoubt = s.InDoubt && peer.State.IsStandby()
	return s
}

// lift ends a fence, because the peer takes no turn up to refused.
func lift(s protocol.Site, refused uint64) protocol.Site {
	s.State, s.Pending, s.Refused, s.Diverged, s.InDoubt = protocol.SitePrimary, 0, refused, false, false
	return s
}

// Apply returns the state of the standby with the ID group, when it has applied its source's stream up to a record
// of the source's state.
func Apply(s protocol.Site, group string, source protocol.Site, p protocol.SitePromotion) protocol.Site {
	offered := source.State == protocol.SiteFenced && source.Pair == s.Pair && source.Peer.Group == group
	if offered && asks(s, source.Pending) {
		return promote(s, s.Pending, p)
	}
	return s
}

// Force makes the group a primary, whatever its peer does.
func Force(s protocol.Site, p protocol.SitePromotion) (protocol.Site, error) {
	switch s.State {
	case protocol.SitePrimary:
		return s, nil
	case protocol.SiteCopying:
		if !s.Intact || s.Replacing {
			return s, errors.New("this group has no complete copy of its source: wait for the source, or run holdfast follow --stop and restore a backup")
		}
		s.Intact, s.AllowEmpty = false, false
		p.Old = protocol.StreamPoint{} // its position may be that of another source
	case protocol.SiteFenced:
		p.Old = protocol.StreamPoint{} // it has not followed the peer
	}
	p.Forced = true
	return promote(s, nextTurn(s), p), nil
}

// Leave ends a pair at one of its groups, which then takes writes independently of the other. Only a primary keeps
// the time of its promotion: it shows holdfast promote that the writes had moved here.
func Leave(s protocol.Site) (protocol.Site, error) {
	switch {
	case s.State == protocol.SiteFenced:
		return s, errors.New("this group is fenced: run holdfast follow --replace to follow its successor, or holdfast promote --force if that is lost")
	case s.Pending != 0:
		return s, errSwitching
	case s.State.IsStandby():
		s.Promotion = protocol.SitePromotion{}
	}
	return protocol.Site{Turn: s.Turn, Refused: s.Refused, Promotion: protocol.SitePromotion{Time: s.Promotion.Time}}, nil
}

func asks(s protocol.Site, turn uint64) bool {
	return s.State == protocol.SiteFollowing && turn != 0 && s.Pending == turn
}

func promote(s protocol.Site, turn uint64, p protocol.SitePromotion) protocol.Site {
	s.Turn, s.Promotion, s.Reason = turn, p, ""
	return lift(s, s.Refused)
}

func nextTurn(s protocol.Site) uint64 { return max(s.Turn, s.Pending, s.Refused) + 1 }
