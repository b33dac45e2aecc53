package verdict

import (
	"cmp"
	"fmt"
	"time"

	"holdfast/backend/protocol"
)

// Site describes a group that has a source or a standby, as its master reports it. It is zero for any other group.
// The status page depends on the JSON names.
type Site struct {
	State      string  `json:"state"` // primary, copying, following, stuck or fenced
	Peer       string  `json:"peer"`  // the other side's addresses
	Connected  bool    `json:"connected"`
	LagSeconds float64 `json:"lagSeconds"`
	Summary    string  `json:"summary"`
	Problem    bool    `json:"problem"` // a finding says what to do
}

const (
	farBehind   = 30 * time.Second // as in the alert HoldfastStandbyLags
	recentForce = 24 * time.Hour   // how long a forced promotion is reported

	// These problems of a primary leave it whole: the loss of the other site must not stop a rolling update here.
	standbyDisconnected = "standby-disconnected"
	standbyBehind       = "standby-behind"
)

func (s Site) is(state protocol.SiteState) bool { return s.State == state.String() }

// isStandby reports whether the group is meant to refuse writes.
func (s Site) isStandby() bool { return protocol.SiteState(s.State).IsStandby() }

// readSite returns what the master m reports about its pair, and the conditions that follow from it.
func readSite(m *node, group string) (Site, protocol.Conditions) {
	s := Site{
		State: m.Info["holdfast_site_state"], Peer: m.Info["holdfast_site_peer"],
		Connected: m.Info["holdfast_site_connected"] == "1", LagSeconds: float64(m.Info.Int("holdfast_site_lag_ms")) / 1000,
	}
	if s.Peer == "" {
		return Site{}, nil
	}
	cs := s.trouble(m)
	if len(cs) > 0 && !s.Connected {
		cs.Began(time.Unix(m.Info.Int("holdfast_site_last_contact_time"), 0))
	}
	if at := m.Info.Int("holdfast_site_forced_time"); at != 0 && m.since(at) < recentForce {
		cs.Noticef("forced-promotion", "this group was promoted by force %v ago, and may lack writes that %s had acknowledged", m.since(at), s.Peer)
		cs.About(group).Began(time.Unix(at, 0))
	}
	if m.Info["holdfast_site_version"] == "0" {
		cs.Noticef("site-unprotected", "only the data says which site takes writes, so both may after a restore, a start without files, or a failover with write-acks 0: once this group is upgraded and need not go back to 0.3.0, send its sentinels SENTINEL SET %s feature-level 3", group)
		cs.About(group)
	}
	s.Summary, s.Problem = s.summary(m), cs.Err() != nil
	return s, cs
}

func (s Site) summary(m *node) string {
	progress := fmt.Sprintf("%.1f s behind", s.LagSeconds)
	last, keys := m.Info.Int("holdfast_site_last_contact_time"), m.Info.Int("holdfast_site_copy_keys")
	switch {
	case s.is(protocol.SiteFenced):
		return "former primary, paired with " + s.Peer + ": fenced"
	case !s.Connected && last == 0:
		progress = "disconnected"
	case !s.Connected:
		progress = fmt.Sprintf("disconnected, last heard %v ago", m.since(last))
	case keys > 0:
		progress = fmt.Sprintf("%d of %d keys", m.Info.Int("holdfast_site_copy_restored"), keys)
	case s.is(protocol.SiteCopying):
		progress = fmt.Sprintf("%.1f MB received", float64(m.Info.Int("holdfast_site_copy_bytes"))/1e6)
	case !s.isStandby():
		progress = "connected, " + progress
	}
	if s.isStandby() {
		return fmt.Sprintf("standby of %s: %s, %s", s.Peer, s.State, progress)
	}
	return fmt.Sprintf("primary with standby %s: %s", s.Peer, progress)
}

// trouble returns the pair's most serious condition, with what to do.
func (s Site) trouble(m *node) (cs protocol.Conditions) {
	const lags = "%s is %.0f s behind, and a forced promotion would lose those writes: check the network between the sites, and the standby's load"
	failure, unfinished := m.Info["holdfast_site_error"], m.Info["holdfast_site_unfinished"]
	intact := m.Info["holdfast_site_copy_intact"] == "1"
	why, behind := cmp.Or(failure, "no stream flows"), s.LagSeconds > farBehind.Seconds()
	switch {
	case m.Info["holdfast_site_conflict"] == "1":
		cs.Problemf("two-primaries", "both this group and %s take writes: send all clients to one side, and run holdfast follow --replace at the other; if the other is a Redis that you no longer need, run holdfast follow --stop here", s.Peer)
	case m.Info["holdfast_site_in_doubt"] == "1" && unfinished == "": // beside a server, the command that unfinished names compares the data
		cs.Problemf("site-fenced", "this group has lost its sentinels' log and its data, and takes no writes while %s may have taken over: if that side takes writes, run holdfast follow --replace %[1]s here; if it is a standby, restore the contact; if it is lost or fenced too, run holdfast promote --force at the side that has the data", s.Peer)
	case unfinished != "" && s.is(protocol.SiteFenced):
		cs.Problemf("site-fenced", "the switch to %s is unfinished, and %s", s.Peer, unfinished)
	case unfinished != "":
		cs.Problemf("switch-unfinished", "a switch with %s is unfinished; %s", s.Peer, unfinished)
	case s.is(protocol.SiteFenced) && m.Info["holdfast_site_switching"] == "1":
		cs.Problemf("site-fenced", "this group takes no writes during the switch to %s: repeat the holdfast promote that began it; only if that side is lost, run holdfast promote --force here", s.Peer)
	case s.is(protocol.SiteFenced):
		cs.Problemf("site-fenced", "this group takes no writes, because %s was promoted: send the clients there, and run holdfast follow --replace %[1]s here", s.Peer)
	case s.is(protocol.SiteStuck):
		cs.Problemf("standby-stuck", "this group keeps its copy, but cannot continue it (%s): if the source has the right data, run holdfast follow --replace with its address; if not, holdfast promote --force", why)
	case !s.Connected && s.is(protocol.SiteCopying) && !intact:
		cs.Problemf("source-disconnected", "this group has no complete copy of %s (%s): check the source, the network and the source-* settings; only if the source is lost, run holdfast follow --stop, and restore any unused data or a backup", s.Peer, why)
	case !s.Connected && s.isStandby():
		cs.Problemf("source-disconnected", "this group gets no writes from %s (%s): check the source, the network and the source-* settings; only if the source is lost, run holdfast promote --force", s.Peer, why)
	case !s.Connected && m.Info.Int("holdfast_site_forced_time") != 0:
		cs.Problemf(standbyDisconnected, "the old primary %s does not follow (%s), and may take writes until it hears of the promotion: keep clients away from it, and run holdfast status there when it returns; if it never will, run holdfast follow --stop here", s.Peer, why)
	case !s.Connected:
		cs.Problemf(standbyDisconnected, "the standby %s does not follow (%s): check it and the network; if you no longer need it, run holdfast follow --stop here", s.Peer, why)
	case intact:
		cs.Noticef("standby-copying", "this group serves its previous data until the snapshot of %s has arrived", s.Peer)
	case s.is(protocol.SiteCopying):
		cs.Noticef("standby-copying", "reads miss keys, and this group cannot be promoted, until its copy of %s is complete", s.Peer)
	case behind && s.isStandby():
		cs.Problemf("source-ahead", lags, "this group", s.LagSeconds)
	case behind:
		cs.Problemf(standbyBehind, lags, "the standby "+s.Peer, s.LagSeconds)
	case failure != "":
		cs.Noticef("site-unreachable", "the stream flows, but a planned switch may be refused: %s", failure)
	}
	return cs
}

// concernsStandby reports whether f is a primary's finding about the other site.
func concernsStandby(f Finding) bool { return f.Kind == standbyDisconnected || f.Kind == standbyBehind }
