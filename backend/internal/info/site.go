package info

import (
	"cmp"
	"strings"
	"time"

	"holdfast/backend/netio/admin"
	"holdfast/backend/protocol"
)

// Site describes the group's place in a pair of a primary and its standby.
type Site struct {
	protocol.Site
	Contact *protocol.SiteContact // nil unless this node is the serving master, and the group has a peer
}

func (s *Site) print(b *text) {
	b.field("holdfast_site_state", s.State.String())
	c := s.Contact
	if c == nil {
		return
	}
	b.field("holdfast_site_peer", oneLine(s.Peer.String()))
	b.field("holdfast_site_turn", s.Turn)
	b.field("holdfast_site_version", s.Version)
	b.flag("holdfast_site_in_doubt", s.InDoubt)
	b.flag("holdfast_site_switching", s.Pending != 0)
	b.flag("holdfast_site_connected", c.Connected)
	b.flag("holdfast_site_conflict", c.Conflict)
	b.field("holdfast_site_lag_ms", c.Lag.Milliseconds())
	b.field("holdfast_site_lag_bytes", c.LagBytes)
	b.field("holdfast_site_last_contact_time", unixOrZero(c.Last))
	b.field("holdfast_site_forced_time", unixOrZero(s.forcedAt()))
	b.field("holdfast_site_error", oneLine(cmp.Or(s.Reason, c.Error)))
	b.field("holdfast_site_unfinished", c.Unfinished)
	if s.State == protocol.SiteCopying {
		b.field("holdfast_site_copy_bytes", c.Copy.Received)
		b.field("holdfast_site_copy_keys", c.Copy.Keys)
		b.field("holdfast_site_copy_restored", c.Copy.Restored)
		b.flag("holdfast_site_copy_intact", s.Intact)
	}
}

// forcedAt returns when this group was promoted by force, or the zero time. Its peer has the same Promotion.
func (s *Site) forcedAt() time.Time {
	if s.State == protocol.SitePrimary && s.Promotion.Forced {
		return s.Promotion.Time
	}
	return time.Time{}
}

var (
	siteState        = node("site_state", "1 for the group's current state: primary, copying, following, stuck or fenced.", "state")
	siteDisconnected = node("site_disconnected", "1 while this master has a source or a standby, and no stream flows between them.")
	siteConflict     = node("site_conflict", "1 while this master knows that the other site takes writes too.")
	siteLag          = node("site_lag_seconds", "How far the standby is behind, as the master of either site sees it; 0 on a replica.")
	siteForced       = node("site_forced_timestamp_seconds", "When holdfast promote --force made this group the primary; otherwise 0.")
)

func (s *Site) write(m admin.Metrics) {
	c := cmp.Or(s.Contact, &protocol.SiteContact{})
	m.Gauge(siteState, 1, s.State.String())
	m.Flag(siteDisconnected, s.Contact != nil && !c.Connected)
	m.Flag(siteConflict, c.Conflict)
	m.Gauge(siteLag, c.Lag.Seconds())
	m.Gauge(siteForced, float64(unixOrZero(s.forcedAt())))
}

func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }
