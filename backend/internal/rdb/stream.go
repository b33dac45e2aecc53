package rdb

import (
	"encoding/binary"

	"holdfast/backend/internal/store/types"
)

// stream writes a stream in the format of RDB version 10. That format lacks the active-time of
// consumers, so loaders use the seen-time instead.
func (w *Writer) stream(s *types.StreamImage) {
	w.length(uint64(s.Nodes()))
	s.EachNode(func(master types.StreamID, lp types.Listpack) {
		if !w.continues() {
			return
		}
		w.length(types.StreamIDSize)
		w.buf = master.AppendRaw(w.buf)
		w.listpack(lp)
	})
	w.length(s.Length)
	w.streamID(s.Last)
	w.streamID(s.First)
	w.streamID(s.MaxDeleted)
	w.length(s.Added)
	w.length(uint64(len(s.Groups)))
	for i := 0; i < len(s.Groups) && w.continues(); i++ {
		w.group(&s.Groups[i])
	}
}

func (w *Writer) streamID(id types.StreamID) {
	w.length(id.Ms)
	w.length(id.Seq)
}

// group writes a consumer group: its pending entries in full, and then each consumer with only the IDs
// of the pending entries that it owns.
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
