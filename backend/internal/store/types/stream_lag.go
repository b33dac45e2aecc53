package types

import "math"

// A group's lag can be computed from counters as long as nothing was deleted from the middle of the
// stream. The rules follow Redis's streamEstimateDistanceFromFirstEverEntry and its callers.

// Number returns the number of entries ever added up to id, or EntriesUnknown if that cannot be
// determined.
func (i *StreamInfo) Number(id StreamID) int64 {
	added := int64(i.Added)
	switch cmp := id.Compare(i.Last); {
	case i.Added == 0:
		return 0
	case i.Length == 0 && cmp <= 0, cmp == 0:
		return added
	case cmp > 0 || !i.MaxDeleted.IsZero() && !i.MaxDeleted.Less(i.First):
		return EntriesUnknown
	}
	switch cmp := id.Compare(i.First); {
	case cmp < 0:
		return added - int64(i.Length)
	case cmp == 0:
		return added - int64(i.Length) + 1
	}
	return EntriesUnknown
}

// gapFrom reports whether XDEL may have removed an entry at or after id. Deletions before the stream's
// current first entry are ignored.
func (i *StreamInfo) gapFrom(id StreamID) bool {
	return i.Length > 0 && !i.MaxDeleted.IsZero() && !i.MaxDeleted.Less(i.First) && !i.MaxDeleted.Less(id)
}

// Lag returns how many entries the group has yet to read; ok is false if that cannot be determined.
func (s *Stream) Lag(g Group) (n int64, ok bool) {
	info := s.Info()
	read := g.EntriesRead()
	switch {
	case info.Added == 0:
		return 0, true
	case read == EntriesUnknown || info.gapFrom(g.LastID()):
		read = info.Number(g.LastID())
	}
	return int64(info.Added) - read, read != EntriesUnknown
}

// Advance records that a new entry was delivered to the group.
func (s *Stream) Advance(g Group, id StreamID) {
	h := g.head()
	if info := &s.head().StreamInfo; h.read != EntriesUnknown && !info.gapFrom(id) {
		h.read = min(h.read, math.MaxInt64-1) + 1 // replicas would refuse a negative count
	} else if info.Added > 0 {
		h.read = info.Number(id)
	}
	h.last = id
}
