package types

import (
	"math"
	"unsafe"
)

// Stream is a handle for reading and changing a Redis stream. The entries are stored in nodes, which
// are listpacks in Redis's format (see stream_node.go). The stream's header holds the consumer groups
// and an index of the nodes by their first ID.
//
// An empty stream still has its last ID and its groups, so the caller does not remove it.
//
// Unlike other collections, a stream keeps its Root (its encoding and location) when it is modified.
type Stream struct {
	sp  *Space
	ref Ref // refers to a streamHead
}

type streamHead struct {
	nodes idTree // the listpacks of entries, indexed by the ID at which each begins
	StreamInfo
	groups    nameTable
	wasteful  idSpan // covers the nodes that wait for the next run of Repack
	repacking idSpan // what is left of the current run
}

// StreamInfo holds the counters of a stream.
type StreamInfo struct {
	Length     uint64   // entries
	Added      uint64   // number of entries that were ever added
	First      StreamID // ID of the first entry; 0-0 if there is none
	Last       StreamID // ID of the last added entry, which may have been deleted
	MaxDeleted StreamID // the greatest ID that XDEL has removed
}

// NewStream makes an empty stream.
func (sp *Space) NewStream() Stream {
	s := Stream{sp, sp.alloc(int(unsafe.Sizeof(streamHead{})))}
	*s.head() = streamHead{}
	return s
}

// OpenStream returns a handle for the stored stream that r refers to.
func (sp *Space) OpenStream(r Root) Stream { return Stream{sp, r.Ref} }

// Root returns the stream's encoding and location, which the keyspace stores under the key.
func (s *Stream) Root() Root { return Root{Encoding: EncodingStream, Ref: s.ref} }

// Free frees the stream's memory. s must not be used afterwards.
func (s *Stream) Free() { s.sp.Free(s.Root()) }

func (s *Stream) head() *streamHead { return (*streamHead)(s.sp.Arena.ptr(s.ref)) }

// nodes returns the tree that maps the first ID of each of the stream's listpacks to that listpack's
// location.
func (s *Stream) nodes() ids { return s.head().nodes.bind(s.sp.Arena, 8) }

func nodeRef(value unsafe.Pointer) *Ref { return (*Ref)(value) }

// Len returns the number of entries.
func (s *Stream) Len() int { return int(s.head().Length) }

// Info returns the counters of the stream.
func (s *Stream) Info() StreamInfo { return s.head().StreamInfo }

// SetInfo sets the counters of the stream, except for the number of its entries.
func (s *Stream) SetInfo(info StreamInfo) {
	info.Length = s.head().Length
	s.head().StreamInfo = info
}

// Nodes returns the number of listpacks in the stream, and the number of B+ tree nodes that index
// them.
func (s *Stream) Nodes() (nodes, index int) {
	return int(s.nodes().n), int(s.nodes().nodes)
}

// EachNode calls visit with the ID at which each node begins, and its listpack, until
// it returns false.
func (s *Stream) EachNode(visit func(master StreamID, listpack []byte) bool) {
	for c := s.nodes().seek(StreamID{}); c.ok() && visit(c.id(), s.sp.listpack(*nodeRef(c.value()))); {
		c.next()
	}
}

// Clone returns a copy of the stream with its own memory.
func (s *Stream) Clone() Stream {
	to := s.sp.NewStream()
	s.EachNode(func(master StreamID, lp []byte) bool {
		ref := s.sp.store(lp)
		value, _ := to.nodes().put(master)
		*nodeRef(value) = ref
		return true
	})
	to.head().StreamInfo = s.head().StreamInfo
	to.head().wasteful, to.head().repacking = s.head().wasteful, s.head().repacking
	s.EachGroup(func(g Group) bool {
		copied, _ := to.AddGroup(g.Name(), g.LastID(), g.EntriesRead())
		g.cloneTo(copied)
		return true
	})
	return to
}

// groupSamples is the least number of groups from which an estimate extrapolates, because their sizes differ widely.
const groupSamples = 32

// MemoryUsage returns the size of the stream in bytes. It extrapolates from the given number of
// listpacks, groups, and consumers of each group; 0 measures all of them.
func (s *Stream) MemoryUsage(samples int) int {
	if samples <= 0 {
		samples = math.MaxInt
	}
	bytes, seen := 0, 0
	for c := s.nodes().seek(StreamID{}); c.ok() && seen < samples; c.next() {
		bytes += s.sp.Arena.Cap(*nodeRef(c.value()))
		seen++
	}
	bytes = bytes/max(seen, 1)*int(s.nodes().n) + s.nodes().memory() + s.sp.Arena.Cap(s.ref) + s.groups().memory(samples)
	return bytes + s.groups().sum(max(samples, groupSamples), func(r Ref) int { return Group{s.sp, r}.memory(samples) })
}

// streamRemains frees a stream incrementally.
type streamRemains struct{ Stream }

// Len returns the approximate number of items left to free.
func (s streamRemains) Len() int {
	const samples = 64 // with more groups, a stream is freed in steps whatever they hold
	return int(s.nodes().n) + s.groups().sum(samples, func(r Ref) int {
		g := Group{s.sp, r}
		return g.Pending() + g.Consumers() + 1
	})
}

// ClearStep frees about n nodes and pending entries and reports whether it has finished.
func (s streamRemains) ClearStep(n int) bool {
	for ; n > 0; n-- {
		h := s.head()
		switch {
		case h.groups.n > 0:
			n -= s.dropFromGroup(int(h.groups.n) - 1)
		case h.nodes.n > 0:
			n -= s.nodes().dropLast(func(value unsafe.Pointer) { s.sp.Arena.Free(*nodeRef(value)) })
		default:
			s.sp.Arena.Free(s.ref)
			return true
		}
	}
	return false
}
