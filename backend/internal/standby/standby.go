// Package standby carries out the decisions of package site at a group's serving master, on both sides of a pair. It
// answers HOLDFAST SITE, exchanges reports with the peer, and runs a standby's link to its source.
//
//  1. No report leaves the node before the group's holders have confirmed all that it says, and the sentinels have
//     committed its role (Recorder). Otherwise the peer could act on a step that a failover or a lost disk undoes.
//  2. A report counts only if it comes from one of the peer's addresses. A clone of the peer has its ID and its state.
//  3. A group without a peer runs no goroutine and no timer.
//  4. A primary that has restarted asks its peer before it takes writes, because that may have been promoted by force.
//
// Unless a comment says otherwise, callers hold the engine lock, which guards all fields.
package standby

import (
	"reflect"
	"sync"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/group/groupsetup"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/standby/site"
	"holdfast/backend/internal/standby/sourcelink"
	"holdfast/backend/protocol"
)

// maxSwitchLag is how far a standby may be behind when a planned switch begins. Writes pause until it has caught up.
const maxSwitchLag = 5 * time.Second

// Deps is what a Coordinator needs from its node.
type Deps struct {
	*engine.State
	Setup     *groupsetup.Setup
	Addrs     func() (own string, all []string) // of the group's nodes; all is empty until the sentinels have sent them
	Confirmed func() uint64                     // the offset up to which the master may reveal its stream
	Allow     func() error                      // the gate of the feature level
	Impaired  func() string                     // why the master would refuse writes even as a primary, or ""
	Overfull  func() bool                       // the data exceeds maxmemory
	HasData   func() bool
	StartLink func(sourcelink.Dialer) *sourcelink.Link

	PauseWrites func(limit time.Duration) (resume func())
}

// Coordinator is a node's part in its group's pair.
type Coordinator struct {
	Deps
	Recorder Recorder

	term    *term      // nil unless the node is the serving master of a group with a peer
	linking sync.Mutex // held by the term that may run a link, without the engine lock

	hadRole bool // the node has served or replicated since its start
}

// Refresh is called after the node's role or the group's state has changed. It does not block.
func (c *Coordinator) Refresh() {
	if latest := c.Recorder.Latest(); c.leads() && latest.Version > c.Site.Version {
		c.recover(latest) // calls Refresh again
		return
	}
	c.Recorder.note(c.leads())
	paired := c.leads() && c.Site.Peer.Exists()
	if c.term != nil && (!paired || !c.term.peer.SameName(c.Site.Peer)) {
		c.term.end()
		c.term = nil
	}
	if c.term != nil {
		c.term.stateChanged()
	} else if paired {
		c.term = beginTerm(c)
	}
	c.hadRole = c.hadRole || c.leads() || c.Role.Kind == role.Replica
}

// recover gives the committed state to a group whose data has lost it.
func (c *Coordinator) recover(committed protocol.Site) {
	next, continues := site.Recover(committed, c.Site, c.HasData())
	if !next.State.IsStandby() && next.Promotion.New.Offset > c.Stream.Offset() { // the backlog would be kept only from there on
		next.Promotion.New = protocol.StreamPoint{}
	}
	c.Unit.Begin()
	if !continues {
		c.Setup.SetFollowed(protocol.StreamPoint{})
		c.lockOutWayBack()
	}
	c.replicate(next)
	c.Unit.End()
}

func (c *Coordinator) leads() bool { return leads(c.State) }

func leads(s *engine.State) bool {
	return s.Role.Managed && s.Role.Serving && !s.Stopped && !s.Tasks.Canceled()
}

// Contact returns what the node observes of the peer. It is zero except at the serving master.
func (c *Coordinator) Contact() protocol.SiteContact {
	if c.term == nil {
		return protocol.SiteContact{}
	}
	return c.term.contact()
}

// report describes the group. By rule 1, the caller must wait until it is settled.
func (c *Coordinator) report() protocol.SiteReport {
	r := protocol.SiteReport{Site: c.Site, Group: c.Role.Group, End: c.StreamEnd(), Followed: c.Followed, Contact: c.Contact()}
	r.Master, r.Nodes = c.Addrs()
	switch {
	case c.Confirm.AloneVersion() != 0 && len(r.Nodes) > 1:
		r.Obstacle = "no replica acknowledges the writes of the master " + r.Master
	case r.State.IsStandby() && c.Impaired() != "":
		r.Obstacle = "the master " + r.Master + " would refuse writes: " + c.Impaired()
	case r.State.IsStandby() && c.Overfull():
		r.Obstacle = "the data exceeds maxmemory, so the master " + r.Master + " would evict keys or refuse writes: raise it"
	case !r.Contact.Connected:
		r.Obstacle = protocol.PhraseStandbyIs + "not connected to its source"
	case r.Contact.Lag > maxSwitchLag:
		r.Obstacle = protocol.PhraseStandbyIs + r.Contact.Lag.Round(time.Second).String() + " behind"
	}
	return r
}

// settled returns a function that reports whether rule 1 lets the present state leave the node. That function needs no
// lock, and is false once the node has lost its role.
func (c *Coordinator) settled() func() bool {
	end, committed := c.Stream.Offset(), c.Recorder.receipt()
	return func() bool { return c.Confirmed() >= end && committed() }
}

// change replicates the group's next state, if it is new.
func (c *Coordinator) change(next protocol.Site) {
	if next.Version = c.Site.Version; !reflect.DeepEqual(next, c.Site) {
		c.replicate(next)
	}
}

func (c *Coordinator) replicate(next protocol.Site) {
	c.Unit.Begin()
	if p, moves := site.Position(c.Site, next); moves {
		c.Setup.SetFollowed(p)
	}
	c.Setup.SetSite(next)
	c.Unit.End()
}

// follows reports whether a group in this state receives its source's stream.
func follows(s protocol.Site) bool {
	return s.State == protocol.SiteCopying || s.State == protocol.SiteFollowing
}
