package site_test

import (
	"fmt"
	"reflect"
	"slices"

	"holdfast/backend/internal/standby/site"
	"holdfast/backend/protocol"
)

// This file models what a group's master does with the rules.

func (w *world) write(s *side) {
	if !s.is(protocol.SitePrimary) || s == w.clone {
		return
	}
	w.writes++
	write := w.writes
	s.add(write)
	s.whenConfirmed(func() { w.acknowledged = append(w.acknowledged, write) })
}

// recover takes the committed state before a new master serves.
func (w *world) recover(s *side) {
	next, continues := site.Recover(s.committed, s.site(), len(s.last().data) > 0)
	next.Diverged = next.Diverged && w.flaw != followWithOtherData
	first := s.end() + 1
	if !continues {
		s.add(0).followed = protocol.StreamPoint{}
	}
	w.record(s, next, "recover")
	s.log = slices.Delete(s.log, first, s.end()) // it is one unit
	s.confirm(all)
}

func (w *world) set(s *side, next protocol.Site, cause any) {
	if next.Version = s.site().Version; !reflect.DeepEqual(s.site(), next) {
		w.record(s, next, cause)
	}
}

// record replicates a state. A fenced group that begins to follow first records its position.
func (w *world) record(s *side, next protocol.Site, cause any) {
	was := s.site()
	next.Version = site.NextVersion(was.Version, uint64(s.masters))
	position, moves := site.Position(was, next)
	if moves && w.flaw != positionAfterState {
		s.add(0).followed = position
	}
	r := s.add(0)
	r.site, r.setSite = next, true
	if moves && w.flaw == positionAfterState {
		s.add(0).followed = position
	}
	if s != w.clone {
		w.seen[fmt.Sprintf("%s: %s to %s", cause, was.State, next.State)]++
	}
	w.tell("%s at %d, %s: %s, turn %d, pending %d, refused %d", s.addr, s.end(), cause, next.State, next.Turn, next.Pending, next.Refused)
}

// sendReport sends the present state to a receiver, once it is confirmed and its role is committed.
func (w *world) sendReport(s *side, receive func(protocol.SiteReport)) {
	report := s.report()
	send := func() { w.send(func() { receive(report) }) }
	if w.flaw == reportUnconfirmed {
		send()
		return
	}
	s.whenConfirmed(func() {
		if site.SameRole(report.Site, s.committed) || w.flaw == reportUncommitted {
			send()
		} else {
			s.uncommitted = append(s.uncommitted, send)
		}
	})
}

// meet exchanges reports with the peer.
func (w *world) meet(s *side) {
	if s.site().Peer.Group == "" {
		return
	}
	peer := w.other(s)
	w.sendReport(s, func(caller protocol.SiteReport) {
		if site.IsPeer(peer.site(), caller) || w.flaw == trustAnyCaller {
			w.hear(peer, caller)
		}
		w.sendReport(peer, func(reply protocol.SiteReport) { w.hear(s, reply) })
	})
}

func (w *world) hear(s *side, peer protocol.SiteReport) {
	w.set(s, site.Meet(s.report(), peer), protocol.SiteMeet)
	if w.flaw == promoteOnReport {
		w.set(s, site.Apply(s.site(), s.id, peer.Site, s.promotion()), w.flaw)
	}
}

// timeOut gives up a switch that takes too long.
func (w *world) timeOut(s *side) {
	switch state := s.site(); {
	case s.is(protocol.SiteFollowing):
		w.set(s, site.Cancel(state, state.Pending), "timeout")
	case state.Pending != 0 && w.flaw == liftOnTimeout:
		state.State, state.Pending, state.Refused = protocol.SitePrimary, 0, state.Pending
		w.set(s, state, w.flaw)
	}
}

// replicate lets a standby take a copy, or some records, from its source.
func (w *world) replicate(s *side, records int) {
	source := w.other(s)
	limit := source.confirmed
	if w.flaw == feedUnconfirmed {
		limit = source.end()
	} else if !source.isServer() && source.is(protocol.SiteFenced) && !site.SameRole(source.site(), source.committed) && w.flaw != feedUncommitted {
		return
	}
	switch {
	case !s.isServer() && !source.isServer() && !site.Feeds(source.site(), s.id):
	case s.is(protocol.SiteCopying):
		w.copyFrom(s, source, limit)
	case !s.is(protocol.SiteFollowing):
	case !source.continues(s.last().followed) && w.lost:
		w.set(s, site.Stick(s.site(), "the source has lost data"), "resync")
	case !source.continues(s.last().followed):
		w.require(s == w.clone, needlessCopy)
	default:
		from := int(s.last().followed.Offset)
		for offset := from + 1; offset <= min(limit, from+records) && s.is(protocol.SiteFollowing); offset++ {
			w.apply(s, source, offset)
		}
	}
}

// copyFrom saves and flushes the standby's data, and restores the source's. A failover may interrupt that.
func (w *world) copyFrom(s, source *side, offset int) {
	if offset != source.end() {
		return // the snapshot is not confirmed yet
	}
	r := s.add(0)
	r.copied, r.kept, r.data, r.site.Intact = true, slices.Concat(r.kept, r.data), nil, false
	r = s.add(0)
	r.copied, r.data, r.followed = true, source.log[offset].data, source.point(offset)
	next := s.site()
	next.State = protocol.SiteFollowing
	w.set(s, next, "copy")
}

func (w *world) apply(s, source *side, offset int) {
	r := source.log[offset]
	w.require(!r.copied || s == w.clone, replacedUnasked)
	s.add(r.write).followed = source.point(offset)
	if r.setSite && !source.isServer() {
		w.set(s, site.Apply(s.site(), s.id, r.site, s.promotion()), "record")
	}
}

// decide returns the state that a request leads to.
func (w *world) decide(s *side, r protocol.SiteRequest) (protocol.Site, error) {
	switch r.Action {
	case protocol.SiteAdmit:
		return site.Admit(s.report(), r.From, fmt.Sprint(w.Uint64()))
	case protocol.SiteFollow:
		return site.Follow(s.report(), r, len(s.last().data) > 0)
	case protocol.SiteLeave:
		return site.Leave(s.site())
	case protocol.SiteAsk:
		return site.Ask(s.report())
	case protocol.SiteCancel:
		return site.Cancel(s.site(), r.Turn), nil
	case protocol.SiteForce:
		return site.Force(s.site(), s.promotion())
	case protocol.SiteTake:
		return site.Take(s.site(), r.Turn, r.Point, s.promotion())
	case protocol.SiteYield:
		return site.Yield(s.site())
	case protocol.SiteResume:
		return site.Resume(s.site(), r.Turn, r.Point)
	}
	return s.site(), nil
}

func (w *world) execute(s *side, r protocol.SiteRequest) bool {
	next, err := w.decide(s, r)
	if err == nil {
		w.set(s, next, r.Action)
	}
	return err == nil
}
