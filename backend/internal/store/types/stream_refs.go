package types

// DeliveredToAll reports whether every consumer group has read the stream up to id.
func (s *Stream) DeliveredToAll(id StreamID) bool {
	delivered := true
	s.EachGroup(func(g Group) bool {
		delivered = !g.LastID().Less(id)
		return delivered
	})
	return delivered
}

// IsPending reports whether id is in the pending list of any consumer group.
func (s *Stream) IsPending(id StreamID) (pending bool) {
	s.EachGroup(func(g Group) bool {
		_, pending = g.FindPending(id)
		return !pending
	})
	return pending
}

// TrimChoice is the caller's decision on an entry that PlanTrim offers.
type TrimChoice uint8

// The decisions on an entry.
const (
	TrimRemove TrimChoice = iota // remove the entry
	TrimKeep                     // keep the entry, and offer the next one
	TrimStop                     // keep the entry and all later ones
)

// TrimPlan lists the entries that a trim removes.
type TrimPlan struct {
	Head  int64      // number of consecutive entries at the head of the stream
	Holes []StreamID // entries that follow one that is kept
}

// Len returns the number of entries to remove.
func (p *TrimPlan) Len() int64 { return p.Head + int64(len(p.Holes)) }

// PlanTrim offers the entries that t may remove to choose, oldest first, and returns the chosen ones
// without removing them. choose may change consumer groups, but no entries. t.Whole is ignored.
//
// The search ends with the first stream node that t does not cover entirely, even if kept entries leave
// the stream longer than t.MaxLen. Redis ends there too, and its replicas must get the same result.
func (s *Stream) PlanTrim(t StreamTrim, choose func(StreamID) TrimChoice) (plan TrimPlan) {
	left, kept := *s.head(), false // left.Length excludes the entries chosen so far
	s.EachNode(func(master StreamID, listpack []byte) bool {
		n := openStreamNode(master, listpack)
		if t.Limit > 0 && plan.Len()+n.live > t.Limit {
			return false
		}
		covered := t.covers(&left, &n)
		for p := n.first(); p != n.lp.End(); {
			e := n.entry(p)
			if p = n.next(&e); e.flags&entryDeleted != 0 {
				continue
			}
			if t.endsAt(&left, e.id) {
				return false
			}
			switch choice := choose(e.id); {
			case choice == TrimStop:
				return false
			case choice == TrimKeep:
				kept = true
				continue
			case kept:
				plan.Holes = append(plan.Holes, e.id)
			default:
				plan.Head++
			}
			left.Length--
		}
		return covered
	})
	return plan
}

// endsAt reports whether trim t has reached its goal when the entry id is the next to be removed.
func (t *StreamTrim) endsAt(h *streamHead, id StreamID) bool {
	if t.ByID {
		return !id.Less(t.MinID)
	}
	return h.Length <= t.MaxLen
}
