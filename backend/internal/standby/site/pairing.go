package site

import (
	"errors"
	"fmt"
	"slices"

	"holdfast/backend/protocol"
)

var errSwitching = errors.New("a planned switch is in progress: finish it with holdfast promote")

// Admit makes a group the standby of a primary. It takes the place of a peer that is not connected. newPair is a
// random ID.
func Admit(own, standby protocol.SiteReport, newPair string) (protocol.Site, error) {
	s := own.Site
	switch {
	case standby.Group == own.Group:
		return s, errors.New("the source is this group, or a copy of its directories: run the command at the group that is to be the standby")
	case s.State != protocol.SitePrimary:
		return s, fmt.Errorf("the source is not a primary, but %s, and its own source or successor is %s", s.State, s.Peer)
	case IsPeer(s, standby):
		return s, nil
	case own.Contact.Connected:
		return s, fmt.Errorf("the source can have one standby, and has %s: run holdfast follow --stop at the source first", s.Peer)
	}
	// The ID stays if it can, so that a lost primary that returns still finds a later turn. But a former standby must
	// not bring a turn of its own, and a clone must not share one fence with its original.
	if s.Pair == "" || standby.Pair == s.Pair || standby.Group == s.Peer.Group {
		s.Pair = newPair
	}
	s.Peer = protocol.SitePeer{Group: standby.Group, Nodes: standby.Nodes}
	return s, nil
}

// IsPeer reports whether a caller is the group's peer. A clone of the peer's machines has its ID and its state, but
// another address.
func IsPeer(s protocol.Site, caller protocol.SiteReport) bool {
	return caller.Group != "" && caller.Group == s.Peer.Group && slices.Contains(s.Peer.Nodes, caller.Master)
}

// Follow makes the group a standby. Unless the request says Replace, a complete copy stays, and is continued.
func Follow(own protocol.SiteReport, r protocol.SiteRequest, hasData bool) (protocol.Site, error) {
	s, source := own.Site, r.From.Site
	samePeer := r.Peer.SameName(s.Peer) || r.Peer.Group != "" && r.Peer.Group == s.Peer.Group
	next := protocol.Site{
		State: protocol.SiteCopying, Peer: r.Peer, Pair: source.Pair, Turn: source.Turn, Promotion: source.Promotion,
		Refused: max(nextTurn(s)-1, source.Refused), Intact: hasData, AllowEmpty: r.AllowEmpty,
	}
	switch {
	case s.State == protocol.SitePrimary && own.Contact.Connected && !samePeer:
		return s, fmt.Errorf("%s follows this group, and a standby cannot have a standby: run holdfast follow --stop first", s.Peer)
	case s.State.HasCopy() && s.Pending != 0 && !s.Peer.IsServer():
		return s, errSwitching
	case s.Pair != "" && s.Pair == source.Pair && s.Turn > source.Turn:
		return s, errors.New("this group was promoted after the source, which will stop taking writes: run holdfast follow --replace there; to keep the source's data instead, run holdfast promote --force there, and repeat this command")
	case s.State == protocol.SiteCopying:
		next.Replacing, next.Kept, next.Intact = s.Replacing, s.Kept, s.Intact
		next.AllowEmpty = r.AllowEmpty || samePeer && s.AllowEmpty
	case r.Replace:
	case s.State.HasCopy() && own.Followed.ID != "" && r.Peer.Group == s.Peer.Group:
		next.State, next.Intact, next.AllowEmpty = protocol.SiteFollowing, false, false
	case hasData:
		return s, errors.New("this group has data, which a new copy would replace: add --replace, which first saves it in a file")
	}
	return next, nil
}

// Stick stops a standby that cannot continue its complete copy, or must not replace its intact data.
func Stick(s protocol.Site, reason string) protocol.Site {
	if s.State == protocol.SiteFollowing || s.State == protocol.SiteCopying && s.Intact {
		s = Cancel(s, s.Pending)
		s.State, s.Reason, s.Intact = protocol.SiteStuck, reason, false
	}
	return s
}

// Feeds reports whether a group sends its stream to the group with the given ID. One that copies or follows must
// not: its FLUSHALL would empty the other.
func Feeds(s protocol.Site, group string) bool {
	offers := s.State == protocol.SiteFenced && s.Pending != 0
	return group != "" && group == s.Peer.Group && (s.State == protocol.SitePrimary || offers)
}
