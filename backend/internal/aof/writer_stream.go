package aof

import (
	"strconv"

	"holdfast/backend/internal/types"
	"holdfast/backend/resp"
)

// stream writes a stream with everything that it has besides its entries: its last ID, its
// counters, its groups and their pending entries (aof.c, rewriteStreamObject).
func (w *Writer) stream(key []byte, s *types.StreamImage) {
	s.EachEntry(func(e *types.StreamEntries) {
		w.buf = resp.AppendArray(w.buf, 3+2*e.Fields)
		for _, word := range [][]byte{[]byte("XADD"), key, idWord(e.ID)} {
			w.buf = resp.AppendBulk(w.buf, word)
		}
		for range e.Fields {
			field, value := e.Pair()
			w.bulk(field)
			w.bulk(value)
		}
	})
	if s.Length == 0 {
		w.emptyStream(key, s.Last)
	}
	w.command("XSETID", key, idWord(s.Last), []byte("ENTRIESADDED"), number(s.Added), []byte("MAXDELETEDID"), idWord(s.MaxDeleted))
	for i := range s.Groups {
		w.group(key, &s.Groups[i])
	}
}

// emptyStream creates the key with an entry that MAXLEN removes at once. The XSETID that follows
// restores the last ID.
func (w *Writer) emptyStream(key []byte, last types.StreamID) {
	if last.IsZero() {
		last.Seq = 1
	}
	w.command("XADD", key, []byte("MAXLEN"), []byte("0"), idWord(last), []byte("x"), []byte("y"))
}

func (w *Writer) group(key []byte, g *types.GroupImage) {
	w.command("XGROUP", []byte("CREATE"), key, g.Name, idWord(g.LastID), []byte("ENTRIESREAD"), strconv.AppendInt(nil, g.EntriesRead, 10))
	for _, c := range g.Consumers {
		w.command("XGROUP", []byte("CREATECONSUMER"), key, g.Name, c.Name)
	}
	g.EachPending(func(id types.StreamID, consumer []byte, delivered int64, count uint64) {
		w.command("XCLAIM", key, g.Name, consumer, []byte("0"), idWord(id),
			[]byte("TIME"), strconv.AppendInt(nil, delivered, 10), []byte("RETRYCOUNT"), number(count), []byte("JUSTID"), []byte("FORCE"))
	})
}

func number(n uint64) []byte { return strconv.AppendUint(nil, n, 10) }

func idWord(id types.StreamID) []byte { return id.Append(nil) }
