package commands

import (
	"maps"
	"slices"

	"holdfast/backend/internal/store/types"
)

// refPolicy says how the removal of a stream entry treats the consumer groups that refer to it.
type refPolicy uint8

const (
	defaultRefs refPolicy = iota // no option was given, which means KEEPREF
	keepRefs                     // KEEPREF: the entry's ID stays in the pending lists
	deleteRefs                   // DELREF: the entry's ID is removed from all pending lists
	onlyAcked                    // ACKED: the entry stays until all groups have read and acknowledged it
)

// parse sets p from an option and reports whether it did. It refuses a second such option.
func (p *refPolicy) parse(word []byte) bool {
	switch {
	case *p != defaultRefs:
		return false
	case is(word, "keepref"):
		*p = keepRefs
	case is(word, "delref"):
		*p = deleteRefs
	case is(word, "acked"):
		*p = onlyAcked
	}
	return *p != defaultRefs
}

// involvesGroups reports whether the consumer groups must be examined for each entry.
func (p refPolicy) involvesGroups() bool { return p == deleteRefs || p == onlyAcked }

// streamRemoval removes entries and their references from a stream. It records the changes, in order to
// replicate them as XACK and XDEL, which every replica knows.
type streamRemoval struct {
	s       types.Stream
	policy  refPolicy
	acked   map[string][]types.StreamID // by the name of the group
	deleted []types.StreamID
}

// acknowledge removes id from a group's pending list and reports whether it was there.
func (r *streamRemoval) acknowledge(g types.Group, id types.StreamID) bool {
	if !g.Acknowledge(id) {
		return false
	}
	if r.acked == nil {
		r.acked = make(map[string][]types.StreamID)
	}
	name := string(g.Name())
	r.acked[name] = append(r.acked[name], id)
	return true
}

// release applies the policy to the references to id, and returns whether the entry may be removed.
func (r *streamRemoval) release(id types.StreamID) types.TrimChoice {
	switch {
	case r.policy == onlyAcked && !r.s.DeliveredToAll(id):
		return types.TrimStop
	case r.policy == onlyAcked && r.s.IsPending(id):
		return types.TrimKeep
	case r.policy == deleteRefs:
		r.s.EachGroup(func(g types.Group) bool {
			r.acknowledge(g, id)
			return true
		})
	}
	return types.TrimRemove
}

// delete removes an entry and reports whether it was there.
func (r *streamRemoval) delete(id types.StreamID) bool {
	if !r.s.Delete(id) {
		return false
	}
	r.deleted = append(r.deleted, id)
	return true
}

// propagate replicates the recorded changes and returns their number.
func (r *streamRemoval) propagate(c *Ctx) (changes int) {
	for _, group := range slices.Sorted(maps.Keys(r.acked)) {
		c.propagateIDs(r.acked[group], wordXAck, c.Args[1], []byte(group))
		changes += len(r.acked[group])
	}
	c.propagateIDs(r.deleted, wordXDel, c.Args[1])
	return changes + len(r.deleted)
}

// trimWithGroups trims a stream under DELREF or ACKED, replicates the effects, and returns the number of
// removed entries.
func (c *Ctx) trimWithGroups(s types.Stream, a *appending) int64 {
	r := streamRemoval{s: s, policy: a.refs}
	plan := s.PlanTrim(a.trim, r.release)
	if plan.Head > 0 {
		length := int64(s.Len()) - plan.Head
		s.Trim(types.StreamTrim{MaxLen: uint64(length)})
		c.Propagate(wordXTrim, c.Args[1], wordMaxLen, types.AppendInt(nil, length))
	}
	maxDeleted := s.Info().MaxDeleted
	for _, id := range plan.Holes {
		r.delete(id)
	}
	r.propagate(c)
	c.restoreMaxDeleted(s, maxDeleted)
	return plan.Len()
}

// restoreMaxDeleted sets the stream's max-deleted-entry-id back to id. XDEL raises it, but a trim must
// not, or the lag of the groups would become unknown. XSETID cannot set it to 0-0 at the replicas, so a
// master uses 0-1 instead.
func (c *Ctx) restoreMaxDeleted(s types.Stream, id types.StreamID) {
	info := s.Info()
	if info.MaxDeleted == id {
		return
	}
	if id.IsZero() && !c.Replaying {
		id.Seq = 1
	}
	info.MaxDeleted = id
	s.SetInfo(info)
	c.Propagate(wordXSetID, c.Args[1], info.Last.Append(nil), wordMaxDeletedID, id.Append(nil))
}
