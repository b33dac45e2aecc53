package site

import "holdfast/backend/protocol"

// The role, the pair and the turn belong to the group: its sentinels commit them, and the state in the data is only a
// copy. The data decides only whether a standby can continue.

const dataLost = "this group's data was lost or replaced"

// NextVersion returns the version of the state that the master of an epoch sets next. It is above all that the masters
// of earlier epochs have set, also those that this one has never seen.
func NextVersion(last, epoch uint64) uint64 { return max(last+1, epoch<<24) }

// SameRole reports whether two states are equal in all on which the other site may act. Only other changes must wait
// for the sentinels, so a standby copies and follows without them.
func SameRole(a, b protocol.Site) bool {
	return (a.State == b.State || a.State.IsStandby() && b.State.IsStandby()) && a.Peer.SameName(b.Peer) &&
		a.Pair == b.Pair && a.Turn == b.Turn && a.Pending == b.Pending && a.Refused == b.Refused
}

// Recover returns the state of a new master whose data has an earlier state than the committed one. continues is false
// if the data's position in a source's stream no longer counts.
func Recover(committed, data protocol.Site, hasData bool) (s protocol.Site, continues bool) {
	s = committed
	if !s.State.IsStandby() {
		s.Diverged = s.State == protocol.SiteFenced && (s.Diverged || !SameRole(s, data))
		return s, false
	}
	samePair := data.Pair == s.Pair && data.Peer.SameName(s.Peer)
	if samePair && data.State == protocol.SiteFenced {
		data = overtaken(data, s)
	}
	if samePair && data.Turn == s.Turn && data.State.HasCopy() && s.State.HasCopy() {
		if data.State == protocol.SiteStuck {
			s = Stick(s, data.Reason)
		}
		return s, true
	}
	complete := hasData && (data.State != protocol.SiteCopying || data.Intact)
	s = Cancel(s, s.Pending)
	s.State, s.Reason, s.Replacing, s.Kept, s.Intact = protocol.SiteCopying, "", false, "", false
	if committed.State == protocol.SiteCopying {
		s.Intact = complete
	} else if complete {
		s.State, s.Reason = protocol.SiteStuck, dataLost
	}
	return s, false
}

// Doubt returns what follows from a state that only a node's file has, because the log and the data are both lost. The
// node may have missed a switch, so a former primary takes no writes until its peer says that it is still the standby.
func Doubt(s protocol.Site) protocol.Site {
	if s.Peer.Exists() && (s.State == protocol.SitePrimary || s.State == protocol.SiteFenced && s.Pending != 0) {
		s.State, s.Pending, s.Refused, s.InDoubt = protocol.SiteFenced, 0, max(s.Refused, s.Pending), true
	}
	return s
}

// Position returns where in its source's stream a fenced group is when it becomes a standby. moves is false for any
// other change of the state.
func Position(was, next protocol.Site) (p protocol.StreamPoint, moves bool) {
	if next.State == protocol.SiteFollowing {
		p = next.Promotion.New
	}
	return p, was.State == protocol.SiteFenced && next.State.HasCopy()
}
