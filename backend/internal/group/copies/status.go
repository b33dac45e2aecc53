package copies

import (
	"cmp"
	"time"

	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
)

// Status is what a node tells operators, proxies and sentinels about the copies. It names no key.
type Status struct {
	LastEqual time.Time // zero if the copies have never been found equal
	Differ    bool      // the last comparison has found a difference in the group
	Overdue   bool      // set only at the master
	Differs   bool      // this node's data differs from the master's
	Withheld  bool      // see Copy.Withheld

	Conditions protocol.Conditions
}

// Status is safe for concurrent use.
func (c *Copy) Status() *Status { return c.status.Load() }

// UpdateStatus must follow a change of role, or a new master would not report a dispute until the next Tick.
func (c *Copy) UpdateStatus() {
	v, s := c.Verdict, new(Status)
	defer c.status.Store(s)
	if c.Disputed = c.Role.Managed && v.disputed(); !c.Role.Managed {
		return
	}
	s.LastEqual, s.Differ, s.Differs = v.LastEqual, v.alarming(), c.Changed || v.Differing[c.NodeID()] != ""
	c.Disputed = c.Disputed || v.Differing[c.NodeID()] != "" // a failover may have had no other choice
	c.withheld = c.Changed || c.Disputed && c.Config().CompareInterval > 0
	s.Withheld = c.Withheld()
	if c.Changed && c.Role.Kind == role.Master {
		s.Conditions.Noticef(protocol.KindOwnChanges, "the master changed its own data while it was a replica. If the copies differ, those changes are the likely cause")
	} else if c.Changed {
		s.Conditions.Noticef(protocol.KindOwnChanges, "this replica has changed its own data (replica-read-only no, or replica-ignore-maxmemory no), "+
			"so it answers no proxy, and a failover prefers another node. holdfast compare --repair saves its data, and copies the master's")
	}
	if c.Role.Kind != role.Master {
		return
	}
	if s.Differ {
		s.Conditions.Problemf(protocol.KindCopiesDiffer, "%s%s", v.advice(), c.unrepaired)
	}
	interval := c.Config().CompareInterval
	age := time.Since(cmp.Or(v.LastEqual, c.Started))
	if s.Overdue = interval > 0 && len(c.Members()) > 1 && age/2 > max(interval, 30*time.Second); s.Overdue && !s.Differ {
		s.Conditions.Noticef(protocol.KindComparisonOverdue, "the copies have not been found equal for twice compare-interval. holdfast compare says why")
	}
}
