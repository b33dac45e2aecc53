package standby

import (
	"cmp"
	"slices"
	"time"

	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/standby/site"
	"holdfast/backend/protocol"
)

// observation is what a master has learned of its peer.
type observation struct {
	addr   string // where a link finds the peer's master; empty if it has not been found, or does not know this group
	master string // how that master names itself
	stream string // its replication ID, while it answers
	err    string // why the last poll failed

	last     time.Time // at a standby, only a source whose stream arrives counts as heard
	answered time.Time
	lag      lagMeter
	wayBack  bool // the peer is a server, and replicates this group
	conflict bool
	halted   bool   // the peer is a group, and may be refusing writes
	upstream string // the master of a server, as of the last poll in the group's current state
}

func (t *term) contact() (c protocol.SiteContact) {
	switch {
	case follows(t.Site) && t.link != nil:
		t.observeLink()
		c = t.link.Status()
		c.Connected = c.Connected && (t.seen.err == "" || time.Since(t.seen.last) < silenceLimit) // a cut closes no connection
	case t.Site.State.IsStandby(): // it has no link
	case t.peer.IsServer():
		c.Connected = t.seen.wayBack
	default:
		feed, fed := t.Feeds.Standby()
		c.Connected = fed && (feed.State != repl.FeedOnline || feed.Lag < silenceLimit)
	}
	c.Last, c.Answered, c.Lag, c.LagBytes = t.seen.last, t.seen.answered, t.seen.lag.lag(time.Now()), t.seen.lag.bytes
	c.Error, c.Conflict, c.Unfinished = cmp.Or(t.seen.err, c.Error), t.seen.conflict, t.unfinished()
	if failing := c.Error != "" || t.Site.State == protocol.SiteStuck; failing && !c.Last.IsZero() {
		c.Lag = max(c.Lag, time.Since(c.Last)) // the silence may be older than this term
	}
	return c
}

// observeLink notes a standby's progress, and reports whether it is catching up.
func (t *term) observeLink() (behind bool) {
	if t.link == nil || !follows(t.Site) || !t.link.Status().Connected {
		return false // the source's offsets may belong to another history
	}
	if t.Site.State == protocol.SiteFollowing {
		t.seen.lag.reach(t.Followed.Offset, time.Now())
	}
	t.seen.last = slices.MaxFunc([]time.Time{t.seen.last, t.link.Status().Last, t.seen.lag.current}, time.Time.Compare)
	return len(t.seen.lag.ahead) > 0
}

// noteSource records how far a standby's source had written at a time.
func (t *term) noteSource(s sample) {
	if t.Site.State == protocol.SiteFollowing {
		t.seen.lag.add(s)
	}
	t.superviseNow.Send()
}

// meetCaller takes the report in a request. A clone in a network of its own even has the peer's addresses, so the
// master that this node reaches there is believed rather than another.
func (t *term) meetCaller(from protocol.SiteReport) {
	if !site.IsPeer(t.Site, from) {
		return
	}
	if from.End.ID != t.seen.stream {
		t.pollNow.Send()
	}
	if from.End.ID == t.seen.stream || t.seen.stream == "" && t.seen.err != "" {
		t.meet(from)
	}
}

// meet takes a report of the peer's master.
func (t *term) meet(from protocol.SiteReport) {
	if t.Site.Pair != from.Pair {
		t.seen.conflict = false
		return
	}
	if !t.Site.State.IsStandby() {
		now := time.Now()
		t.seen.last = now
		if from.State.IsStandby() {
			t.seen.lag = lagMeter{current: now.Add(-from.Contact.Lag), took: from.Contact.Lag, bytes: from.Contact.LagBytes}
		}
	}
	next := site.Meet(t.report(), from)
	if len(from.Nodes) > 0 && checkAddrs(from.Nodes) == nil {
		next.Peer.Nodes = from.Nodes
	}
	if t.IsPrimary() && next.Pending != 0 && !t.Recorder.ready() {
		t.pollNow.Send()
		return
	}
	t.change(next)
	t.seen.halted = next.Pending != 0 || from.State != protocol.SitePrimary
	t.seen.conflict = next.State == protocol.SitePrimary && from.State == protocol.SitePrimary && next.Turn == from.Turn
}
