package backend

import (
	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
)

// helloChannel is where sentinels without a member list find each other.
const helloChannel = "__sentinel__:hello"

// stallsForLease reports whether a request must wait for the end of a read lease. Once a request of a batch has used the
// data, the others need not be checked.
func stallsForLease(s *session, args [][]byte) bool {
	n := s.node
	if !n.Role.Managed {
		s.batch.usesData = true
		return false
	}
	if s.batch.usesData = usesData(s, args); !s.batch.usesData {
		return false
	}
	kind, now := n.Role.Kind, n.timing.clock // a sealed node may have had either role
	return kind != role.Master && !n.leaseConsent.admit(s, now) || kind != role.Replica && !n.readLease.admit(s, now)
}

// usesData reports whether a request may change what reads return, or tell its client of such a change, now or later.
// What monitors a group is no such request.
func usesData(s *session, args [][]byte) bool {
	n := s.node
	h := n.commands.handlerOf(n.commands.resolve(args), args)
	switch {
	case h == nil || !h.cmd.ArityOK(len(args)) || !s.authed && !n.users.Open():
		return false
	case s.multi != nil:
		return h.cmd.Name == "exec"
	case h.shows != showsNothing:
		return !isProbe(h, args)
	}
	switch h.cmd.Full {
	case "publish":
		return string(args[1]) != helloChannel
	case "subscribe":
		return len(args) > 2 || string(args[1]) != helloChannel
	case "holdfast|head": // on a link for strong reads, a proxy only asks the master to confirm its role
		return !s.strongReads
	case "psync", "sync": // a new replica has not consented to the lease, and a standby need not
		return s.replica.hello.Standby == "" && (n.readLease.owner != nil || n.Role.Kind == role.Replica)
	case "replconf":
		return isRecall(args)
	case "spublish", "psubscribe", "ssubscribe", "client|tracking", "monitor", "debug", "holdfast|lastid":
		return true
	}
	return changesSetup(h.cmd)
}

// anyListens reports whether one of the selected clients can learn of a change without sending another request.
func (t *clientTable) anyListens(selects func(*session) bool) bool {
	for c := range t.all.Values {
		monitors := t.monitors.Has(c)
		if (monitors || c.waiting != nil || c.tracking != nil || c.subs != nil && !c.subs.IsOnly(helloChannel)) && selects(c) {
			return true
		}
	}
	return false
}

// stalledSessions are the sessions whose next request waits for the end of a read lease. The engine lock guards them.
type stalledSessions []*session

// add runs on the event loop of s. It stops reading, or the end of the input would discard the request of a client that
// does not wait for its reply.
func (w *stalledSessions) add(s *session) {
	s.conn.Pause()
	*w = append(*w, s)
}

func (w *stalledSessions) resume() {
	for _, s := range *w {
		s.conn.Loop().Post(s.resume)
	}
	*w = nil
}

// isProbe reports whether the request is the write with which holdfast status tests an endpoint. It never changes anything.
func isProbe(h *handler, args [][]byte) bool {
	return h.cmd.Name == "setrange" && string(args[1]) == protocol.ProbeKey && len(args[3]) == 0
}
