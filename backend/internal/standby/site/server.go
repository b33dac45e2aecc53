package site

import (
	"errors"
	"fmt"

	"holdfast/backend/protocol"
)

// A server such as Redis keeps no turn. In a switch with one, holdfast promote fences or promotes the server, and
// tells the group.

var errSwitchEnded = errors.New("the switch was canceled or has ended: see holdfast status, and repeat the command")

// Take promotes a standby whose source, a server, was fenced at the point end. While the standby lacks a part of
// the stream, its state stays as it is.
func Take(s protocol.Site, turn uint64, end protocol.StreamPoint, p protocol.SitePromotion) (protocol.Site, error) {
	switch {
	case s.State == protocol.SitePrimary && s.Turn == turn:
	case !s.Peer.IsServer() || !asks(s, turn):
		return s, errSwitchEnded
	case p.Old.ID == end.ID && p.Old.Offset >= end.Offset:
		return promote(s, turn, p), nil
	}
	return s, nil
}

// Yield fences a primary, so that the server that follows it can take over. Each attempt gets a new turn.
// Otherwise the late Cancel of an interrupted attempt could lift the fence after the server has taken over.
func Yield(s protocol.Site) (protocol.Site, error) {
	switch {
	case !s.Peer.IsServer():
		return s, errSwitchEnded
	case s.State != protocol.SitePrimary && s.State != protocol.SiteFenced:
		return s, fmt.Errorf("this group is %s, so its source takes the writes already", s.State)
	}
	s.State, s.Pending = protocol.SiteFenced, nextTurn(s)
	return s, nil
}

// Resume makes a group that has yielded follow the server, from Promotion.New.
func Resume(s protocol.Site, turn uint64, from protocol.StreamPoint) (protocol.Site, error) {
	switch {
	case s.State == protocol.SiteFollowing && s.Turn == turn:
		return s, nil
	case !s.Peer.IsServer() || s.State != protocol.SiteFenced || s.Pending != turn:
		return s, errSwitchEnded
	}
	return overtaken(s, protocol.Site{Turn: turn, Promotion: protocol.SitePromotion{New: from}}), nil
}
