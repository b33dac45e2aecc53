package rdb

import (
	"encoding/binary"

	"holdfast/backend/internal/types"
)

// stream writes the form of version 10. That form lacks the times at which consumers were last
// active; readers take the times at which consumers were last seen.
func (w *Writer) stream(s *types.StreamImage) {
	w.length(uint64(s.Nodes()))
	s.EachNode(func(master types.StreamID, lp types.Listpack) {
		w.length(types.StreamIDSize)
		w.buf = master.AppendRaw(w.buf)
		w.blob(lp)
	})
	w.length(s.Length)
	w.streamID(s.Last)
	w.streamID(s.First)
	w.streamID(s.MaxDeleted)
	w.length(s.Added)
	w.length(uint64(len(s.Groups)))
	for i := range s.Groups {
		w.group(&s.Groups[i])
	}
}

func (w *Writer) streamID(id types.StreamID) {
	w.length(id.Ms)
	w.length(id.Seq)
}

// group writes all pending entries of the group, and then for each consumer only the IDs.
func (w *Writer) group(g *types.GroupImage) {
	w.text(g.Name)
	w.streamID(g.LastID)
	w.length(uint64(g.EntriesRead))
	w.length(uint64(g.Pending))
	g.EachPending(func(id types.StreamID, _ []byte, delivered int64, count uint64) {
		w.pendingID(id)
		w.milliseconds(delivered)
		w.length(count)
	})
	w.length(uint64(len(g.Consumers)))
	for _, c := range g.Consumers {
		w.text(c.Name)
		w.milliseconds(c.Seen)
		w.length(uint64(c.Pending))
		c.EachPending(w.pendingID)
	}
}

func (w *Writer) pendingID(id types.StreamID) {
	w.buf = id.AppendRaw(w.buf)
	w.relieve()
}

func (w *Writer) milliseconds(ms int64) {
	w.buf = binary.LittleEndian.AppendUint64(w.buf, uint64(ms))
}
