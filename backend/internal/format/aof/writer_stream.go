package aof

import (
	"math"
	"strconv"

	"holdfast/backend/internal/store/types"
	"holdfast/backend/resp"
)

// stream writes a stream with everything that it has besides its entries: its last ID, its
// counters, its groups and their pending entries (aof.c, rewriteStreamObject).
func (w *Writer) stream(key []byte, s *types.StreamImage) {
	for i := range s.Groups {
		w.group(key, &s.Groups[i])
	}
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
	for _, g := range s.Groups { // last, because a server may limit ENTRIESREAD to the number of added entries
		w.command("XGROUP", []byte("SETID"), key, g.Name, idWord(g.LastID), []byte("ENTRIESREAD"), strconv.AppendInt(nil, g.EntriesRead, 10))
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

// group writes a group while the stream is still empty. In Redis and in 0.3.0, XCLAIM ignores an ID that has no
// entry, as after XTRIM or XDEL. So each pending ID gets a placeholder entry, and the stream is reset afterwards.
func (w *Writer) group(key []byte, g *types.GroupImage) {
	w.command("XGROUP", []byte("CREATE"), key, g.Name, []byte("0"), []byte("MKSTREAM"))
	for _, c := range g.Consumers {
		w.command("XGROUP", []byte("CREATECONSUMER"), key, g.Name, c.Name)
	}
	g.EachPending(func(id types.StreamID, consumer []byte, delivered int64, count uint64) {
		if !id.IsZero() { // RESTORE accepts this ID, but XADD does not
			w.command("XADD", key, idWord(id), []byte("x"), []byte("y"))
		}
		w.command("XCLAIM", key, g.Name, consumer, []byte("0"), idWord(id),
			[]byte("TIME"), strconv.AppendInt(nil, delivered, 10), []byte("RETRYCOUNT"), number(min(count, math.MaxInt64)), []byte("JUSTID"), []byte("FORCE"))
	})
	w.command("XTRIM", key, []byte("MAXLEN"), []byte("0"))
	w.command("XSETID", key, []byte("0-0"))
}

func number(n uint64) []byte { return strconv.AppendUint(nil, n, 10) }

func idWord(id types.StreamID) []byte { return id.Append(nil) }
