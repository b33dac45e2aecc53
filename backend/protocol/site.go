package protocol

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// WayBackName is the CLIENT SETNAME of every connection that may send REPLICAOF to a server. holdfast promote closes
// the others, so that a late REPLICAOF cannot undo its switch.
const WayBackName = "holdfast-way-back"

// SiteState says whether a group takes writes, or keeps a copy of an outside master's data.
type SiteState string

// The states of a group. Only a primary takes writes.
const (
	SitePrimary   SiteState = ""
	SiteCopying   SiteState = "copying"   // the group has no complete copy of its source yet
	SiteFollowing SiteState = "following" // it has a complete copy, and applies the source's writes
	SiteStuck     SiteState = "stuck"     // it keeps a complete copy that it cannot continue
	SiteFenced    SiteState = "fenced"    // it was the primary, and its peer may have taken over
)

// String returns the name that users see.
func (s SiteState) String() string {
	if s == SitePrimary {
		return "primary"
	}
	return string(s)
}

// IsStandby reports whether the peer of a group in this state is its source.
func (s SiteState) IsStandby() bool { return s == SiteCopying || s.HasCopy() }

// HasCopy reports whether a group in this state has a complete copy of its source.
func (s SiteState) HasCopy() bool { return s == SiteFollowing || s == SiteStuck }

// Site is a group's place in a pair of a primary and its standby. The sentinels commit it (SiteRecord), and the
// nodes replicate a copy with their data. The zero value is a primary without a standby.
type Site struct {
	Version uint64 `json:"version,omitzero"` // rises with each change; 0 below Release040Level

	State SiteState `json:"state,omitzero"`
	Peer  SitePeer  `json:"peer,omitzero"` // a standby's source, or a primary's standby
	Pair  string    `json:"pair,omitzero"` // random ID that both groups have; turns of different pairs cannot be compared
	Turn  uint64    `json:"turn,omitzero"` // rises with each promotion

	// Pending is the turn of a planned switch in progress, or 0. A standby has asked for it, and a fenced group has
	// offered it.
	Pending uint64 `json:"pending,omitzero"`
	Refused uint64 `json:"refused,omitzero"` // the standby will take no turn up to this one

	Promotion SitePromotion `json:"promotion,omitzero"` // how Turn began
	Reason    string        `json:"reason,omitzero"`    // why the group is stuck

	Diverged bool `json:"diverged,omitzero"` // a fenced group no longer has the data that it had at its fence
	InDoubt  bool `json:"in_doubt,omitzero"` // the group is fenced because it cannot tell whether it is still the primary

	// Replacing is set once a copy may replace the data, because all that the source lacks is saved. Kept says where.
	Replacing bool   `json:"replacing,omitzero"`
	Kept      string `json:"kept,omitzero"`

	Intact     bool `json:"intact,omitzero"`      // a group that is copying still has all the data that it had before
	AllowEmpty bool `json:"allow_empty,omitzero"` // the copy may replace data even if the source has none
}

// SitePeer names the other side of a pair: a Holdfast group, or a single server such as Redis.
type SitePeer struct {
	Addrs      []string `json:"addrs,omitempty"`      // as the operator gave them: nodes, a server, or Redis Sentinels
	Nodes      []string `json:"nodes,omitempty"`      // as last reported: the group's nodes, or the Sentinels' master
	Group      string   `json:"group,omitzero"`       // the ID of a Holdfast group
	MasterName string   `json:"master_name,omitzero"` // set if Addrs are Redis Sentinels
}

// Exists reports whether there is a peer.
func (p SitePeer) Exists() bool { return len(p.Addrs)+len(p.Nodes) > 0 }

// IsServer reports whether the peer is a single server, which knows nothing of turns.
func (p SitePeer) IsServer() bool { return p.Exists() && p.Group == "" }

// ServerAddr returns the address of a peer that is a server. Behind Redis Sentinels, it is the one that they named last.
func (p SitePeer) ServerAddr() string { return cmp.Or(slices.Concat(p.Nodes, p.Addrs)...) }

// SameName reports whether p and q name the peer in the same way. Its reported Nodes may differ.
func (p SitePeer) SameName(q SitePeer) bool {
	return p.Group == q.Group && p.MasterName == q.MasterName && slices.Equal(p.Addrs, q.Addrs)
}

// String returns the peer's addresses as holdfast follow takes them.
func (p SitePeer) String() string {
	return cmp.Or(strings.Join(p.Addrs, ","), strings.Join(p.Nodes, ","))
}

// SitePromotion records a promotion. At Old and New, the two sides had the same data.
type SitePromotion struct {
	Forced      bool        `json:"forced,omitzero"`
	Old         StreamPoint `json:"old,omitzero"` // in the stream of the old primary; zero if unknown
	New         StreamPoint `json:"new,omitzero"` // in the stream of the new primary
	Time        time.Time   `json:"time,omitzero"`
	LastContact time.Time   `json:"last_contact,omitzero"` // with the old primary
}

// StreamPoint is a point of a replication stream from which PSYNC can continue.
type StreamPoint struct {
	ID     string `json:"id"`
	Offset uint64 `json:"offset"`
	DB     int    `json:"db,omitzero"`    // the selected database
	Epoch  uint64 `json:"epoch,omitzero"` // the data epoch; 0 at Redis
}

// SiteReport is what a group's master tells its peer and the tools. Its Site is confirmed, and its role committed.
type SiteReport struct {
	Site
	Group    string      `json:"group"`
	Master   string      `json:"master"`            // the address of the reporting node
	Nodes    []string    `json:"nodes"`             // the addresses of all nodes, also of those that are down
	End      StreamPoint `json:"end"`               // a confirmed point of the group's stream, after all earlier writes
	Followed StreamPoint `json:"followed,omitzero"` // up to which a standby has its source's stream
	Obstacle string      `json:"obstacle,omitzero"` // why the group cannot take part in a planned switch now
	Contact  SiteContact `json:"contact,omitzero"`
}

// SiteContact is what a master observes of its peer. It is not replicated.
type SiteContact struct {
	Connected bool          `json:"connected,omitzero"` // the stream flows, in either direction
	Last      time.Time     `json:"last,omitzero"`      // when the peer was last heard
	Answered  time.Time     `json:"answered,omitzero"`  // when it last answered a poll, even if no stream flows
	Lag       time.Duration `json:"lag,omitzero"`       // for how long the standby is not known to have been up to date
	LagBytes  uint64        `json:"lag_bytes,omitzero"`
	Error     string        `json:"error,omitzero"`    // why this master cannot reach or follow the peer, and what to do
	Conflict  bool          `json:"conflict,omitzero"` // both sides take writes, and neither will give way
	Copy      SiteCopy      `json:"copy,omitzero"`

	Unfinished string `json:"unfinished,omitzero"` // how a switch was left, and what finishes or undoes it
}

// SiteCopy is the progress of a standby's copy.
type SiteCopy struct {
	Received int64 `json:"received,omitzero"` // bytes of the source's snapshot
	Keys     int64 `json:"keys,omitzero"`     // keys in it; 0 until it is verified
	Restored int64 `json:"restored,omitzero"`
}

// SiteAction is what a SiteRequest asks for.
type SiteAction string

// The actions of HOLDFAST SITE, with the fields of SiteRequest that they use.
const (
	SiteGet    SiteAction = "get"
	SiteMeet   SiteAction = "meet"   // From: the peer's master tells its state
	SiteAdmit  SiteAction = "admit"  // From: take this group as the standby
	SiteFollow SiteAction = "follow" // Peer, Replace, and From if the source is a group: become its standby
	SiteLeave  SiteAction = "leave"  // forget the peer, and take writes
	SiteAsk    SiteAction = "ask"    // begin a planned switch to this group
	SiteCancel SiteAction = "cancel" // Turn: give up that switch
	SiteForce  SiteAction = "force"  // take writes, whatever the peer does

	// A server cannot take part in a switch, so holdfast promote acts for it.
	SiteTake   SiteAction = "take"   // Turn, Point: the server is fenced at this point; take over if the copy has reached it
	SiteYield  SiteAction = "yield"  // fence this group in favor of the server
	SiteResume SiteAction = "resume" // Turn, Point: the server has taken over; follow it from this point
)

// SiteRequest is the argument of HOLDFAST SITE, in JSON. Only a group's serving master takes it. The reply is a
// SiteReport in JSON.
type SiteRequest struct {
	Action  SiteAction  `json:"action"`
	From    SiteReport  `json:"from,omitzero"`
	Peer    SitePeer    `json:"peer,omitzero"`
	Replace bool        `json:"replace,omitzero"`
	Turn    uint64      `json:"turn,omitzero"`
	Point   StreamPoint `json:"point,omitzero"`

	AllowEmpty bool `json:"allow_empty,omitzero"` // with Replace; see Site.AllowEmpty

	// DryRun changes nothing. The reply is the refusal, or has the Site that the request would lead to.
	DryRun bool `json:"dry_run,omitzero"`
}
