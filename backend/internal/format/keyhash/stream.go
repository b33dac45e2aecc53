package keyhash

import (
	"math"

	"holdfast/backend/internal/store/types"
)

// stream computes the same sum as streamImage, without the allocations of an image.
func (h *hasher) stream(s types.Stream) {
	h.counters(s.Info())
	for e := s.Entries(types.StreamID{}, types.MaxStreamID, false); e.Next(); {
		h.entry(&e)
	}
	s.EachGroup(func(g types.Group) bool {
		h.group(g.Name(), g.LastID(), g.EntriesRead())
		g.EachPending(types.StreamID{}, func(p types.Pending) bool {
			h.pending(p.ID, p.Consumer.Name(), p.Delivered, p.Count)
			return true
		})
		g.EachConsumer(func(c types.Consumer) bool {
			h.bytes(c.Name())
			c.EachPending(types.StreamID{}, func(id types.StreamID) bool { h.id(id); return true })
			return true
		})
		return true
	})
}

func (h *hasher) streamImage(s *types.StreamImage) {
	h.counters(s.StreamInfo)
	s.EachEntry(h.entry)
	for _, g := range s.Groups {
		h.group(g.Name, g.LastID, g.EntriesRead)
		h.pace(len(g.Name))
		g.EachPending(h.pending)
		for _, c := range g.Consumers {
			h.bytes(c.Name)
			h.pace(len(c.Name))
			c.EachPending(h.id)
		}
	}
}

func (h *hasher) id(id types.StreamID) { h.sum = mix(mix(h.sum, id.Ms), id.Seq) }

func (h *hasher) counters(info types.StreamInfo) {
	h.sum = mix(info.Length, info.Added)
	h.id(info.Last)
	h.id(info.MaxDeleted)
}

func (h *hasher) entry(e *types.StreamEntries) {
	h.id(e.ID)
	for range e.Fields {
		name, value := e.Pair()
		h.sum = h.text(h.text(h.sum, name), value)
	}
}

func (h *hasher) group(name []byte, last types.StreamID, read int64) {
	h.sum = h.text(mix(h.sum, uint64(read)), name)
	h.id(last)
}

func (h *hasher) pending(id types.StreamID, consumer []byte, delivered int64, count uint64) {
	h.id(id)
	h.sum = h.text(mix(mix(h.sum, uint64(delivered)), min(count, math.MaxInt64)), consumer)
}
