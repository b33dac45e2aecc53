package rdb

import (
	"bufio"
	"bytes"
	"fmt"
	"io"

	"holdfast/backend/internal/store/types"
)

// disputedVersions has the version of a disputed payload for each reader. It is chosen so that the reader and Holdfast
// accept the payload, and as few servers of the other form as possible.
var disputedVersions = [...]uint16{
	types.UnknownDialect: 0, // Valkey 9 refuses it
	types.Wide:           writeVersion,
	types.NarrowValkey8:  sharedVersion,
	types.NarrowRedis:    arrayVersion,
	types.NarrowValkey:   valkeyVersion,
}

// disputeMark begins the AUX field that follows a disputed key in a snapshot. Loaders skip it.
const disputeMark = "\xfa\x11holdfast-disputed"

// Dispute describes a key with a disputed value to the operator.
func Dispute(db int, key []byte) string {
	return fmt.Sprintf("key %.128q in database %d has an element of 16378, 2097146 or 268435450 bytes, which Redis 8.8 and "+
		"Valkey 9.1 encode differently from Holdfast and older servers, and the wrong form crashes Redis and Valkey: "+
		"move it with MIGRATE, or in append-only files rewritten with aof-use-rdb-preamble no", key, db)
}

// For sets the reader's dialect, and returns w. If that is unknown, w calls report with each key's Dispute.
func (w *Writer) For(reader types.Dialect, report func(dispute string)) *Writer {
	w.dialect, w.report = reader, report
	return w
}

// listpack writes lp in the reader's dialect.
func (w *Writer) listpack(lp types.Listpack) {
	disputed := lp.Disputed()
	if disputed && w.dialect > types.Wide {
		lp = lp.Narrow()
	}
	w.disputed = w.disputed || disputed
	w.blob(lp)
}

// endKey marks and reports a disputed key. outer is w.disputed of the key that this one has interrupted.
func (w *Writer) endKey(db int, key []byte, outer bool) {
	if w.disputed {
		text := fmt.Sprintf("%d %.128q", db, key) // never compressed, and with a length of two bytes
		w.buf = append(append(append(w.buf, disputeMark...), len14|byte(len(text)>>8), byte(len(text))), text...)
	}
	if w.disputed && w.dialect == types.UnknownDialect && w.report != nil {
		w.report(Dispute(db, key))
	}
	w.disputed = outer
}

// FindDisputes reads a snapshot to its end, and reports each key that a Writer has marked. It decodes nothing, so it
// needs little memory and time, and only an error of in makes it fail.
func FindDisputes(in *io.PipeReader, report func(dispute string)) error {
	const longestField = 2 << 10
	for r := bufio.NewReaderSize(in, readAhead); ; {
		if _, err := r.ReadSlice(opAux); err == io.EOF {
			return nil
		} else if err != nil && err != bufio.ErrBufferFull {
			return err
		}
		next, _ := r.Peek(longestField)
		if field, ok := bytes.CutPrefix(next, []byte(disputeMark[1:])); ok && len(field) > 2 {
			db, key := 0, ""
			if _, err := fmt.Sscanf(string(field[2:]), "%d %q", &db, &key); err == nil {
				report(Dispute(db, []byte(key)))
			}
		}
	}
}

// widen returns listpack b, which may be corrupt, in the form that the store uses.
func (l *loader) widen(b []byte) []byte {
	b = types.WidenListpack(b)
	l.disputed = l.disputed || types.Listpack(b).Disputed()
	return b
}
