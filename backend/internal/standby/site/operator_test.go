package site_test

import (
	"holdfast/backend/protocol"
)

// This file models holdfast follow and holdfast promote. One command runs at a time, but the requests of an
// interrupted one may still arrive.

// call sends a request. The command continues with the first reply, unless it was refused or interrupted.
func (w *world) call(s *side, r protocol.SiteRequest, then func(protocol.SiteReport)) {
	w.command++
	command := w.command
	w.send(func() {
		if r.Action == protocol.SiteFollow && r.From.Group == "" && command != w.command {
			return // a server has no turn that would tell a late request from a new one
		}
		if !w.execute(s, r) || then == nil {
			return
		}
		w.sendReport(s, func(reply protocol.SiteReport) {
			if command == w.command {
				w.command++
				then(reply)
			}
		})
	})
}

func (w *world) follow(s *side, replace bool) {
	source := w.other(s)
	r := protocol.SiteRequest{Action: protocol.SiteFollow, Replace: replace}
	r.Peer = protocol.SitePeer{Addrs: []string{source.addr}, Nodes: []string{source.addr}, Group: source.id}
	switch {
	case s == w.clone || s.isServer():
	case !source.isServer():
		w.call(source, protocol.SiteRequest{Action: protocol.SiteAdmit, From: s.report()}, func(reply protocol.SiteReport) {
			r.From = reply
			w.call(s, r, nil)
		})
	case source.is(protocol.SitePrimary):
		w.call(s, r, nil)
	}
}

func (w *world) force(s *side) {
	if !s.is(protocol.SitePrimary) && w.execute(s, protocol.SiteRequest{Action: protocol.SiteForce}) && s != w.clone {
		w.forced = true
	}
}

func (w *world) leave(s *side) {
	if w.execute(s, protocol.SiteRequest{Action: protocol.SiteLeave}) && s != w.clone {
		w.left = true
	}
}

// promote makes a side the primary by a planned switch. A command that is not patient gives up at its first wait.
func (w *world) promote(s *side, patient bool) {
	switch peer := w.other(s); {
	case s.isServer():
		w.moveOut(peer, s)
	case peer.isServer():
		w.moveIn(s, peer, patient)
	default:
		w.call(s, protocol.SiteRequest{Action: protocol.SiteAsk}, func(asked protocol.SiteReport) {
			if !patient {
				w.call(s, protocol.SiteRequest{Action: protocol.SiteCancel, Turn: asked.Pending}, nil)
			}
		})
	}
}

func (w *world) setServer(server *side, state protocol.SiteState) {
	w.set(server, protocol.Site{State: state, Promotion: server.promotion()}, "REPLICAOF")
}

func (w *world) moveIn(group, server *side, patient bool) {
	finish := func(r protocol.SiteReport) {
		switch {
		case !server.is(protocol.SiteFenced):
		case r.State == protocol.SitePrimary || r.State == protocol.SiteFenced:
			w.setServer(server, protocol.SiteCopying)
		case r.Pending == 0:
			w.setServer(server, protocol.SitePrimary)
		}
	}
	if !group.is(protocol.SiteFollowing) {
		w.call(group, protocol.SiteRequest{Action: protocol.SiteGet}, finish)
		return
	}
	w.call(group, protocol.SiteRequest{Action: protocol.SiteAsk}, func(asked protocol.SiteReport) {
		w.setServer(server, protocol.SiteFenced)
		take := protocol.SiteRequest{Action: protocol.SiteTake, Turn: asked.Pending, Point: server.point(server.end())}
		cancel := protocol.SiteRequest{Action: protocol.SiteCancel, Turn: asked.Pending}
		if patient {
			w.replicate(group, all)
		}
		w.call(group, take, func(r protocol.SiteReport) {
			if w.flaw == unfenceBeforeCancel && r.State == protocol.SiteFollowing {
				w.setServer(server, protocol.SitePrimary)
			}
			w.call(group, cancel, finish)
		})
	})
}

func (w *world) moveOut(group, server *side) {
	w.call(group, protocol.SiteRequest{Action: protocol.SiteYield}, func(yielded protocol.SiteReport) {
		if server.is(protocol.SiteFollowing) && server.last().followed.Offset >= yielded.End.Offset {
			w.setServer(server, protocol.SitePrimary)
		}
		r := protocol.SiteRequest{Action: protocol.SiteCancel, Turn: yielded.Pending}
		if server.is(protocol.SitePrimary) {
			r.Action, r.Point = protocol.SiteResume, server.site().Promotion.New
		}
		w.call(group, r, nil)
	})
}
