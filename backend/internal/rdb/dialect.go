package rdb

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"

	"holdfast/backend/internal/types"
)

// Dialect is the form of listpack that a server reads (see types.WidenListpack). It matters only for a "disputed"
// value, which has an element of one of three sizes. Holdfast reads both forms. Any other server loads the wrong one
// without a complaint, and crashes when it reads the element. No form of such a stream suits all servers.
type Dialect uint8

// The dialects. An unknown reader gets the wide form, if anything. Each number is the version of a disputed payload,
// chosen so that the reader and Holdfast accept it, and as few servers of the other form as possible.
const (
	UnknownDialect Dialect = 0 // Valkey 9 refuses it
	Wide           Dialect = writeVersion
	narrowValkey8  Dialect = sharedVersion
	narrowRedis    Dialect = arrayVersion
	narrowValkey   Dialect = valkeyVersion
)

// disputeMark begins the AUX field that follows a disputed key in a snapshot. Loaders skip it.
const disputeMark = "\xfa\x11holdfast-disputed"

// lastWideValkey has the last patch release of each older Valkey that is known to be wide. A later one may have
// adopted the narrow form, as 8.0.8 did and 8.0.9 undid.
var lastWideValkey = map[int]int{702: 13, 800: 9, 801: 7, 900: 4}

// DialectOf returns the dialect of a server with the given versions. Redis has no Valkey version.
func DialectOf(redis, valkey string) Dialect {
	var major, minor, patch int
	_, err := fmt.Sscanf(cmp.Or(valkey, redis), "%d.%d.%d", &major, &minor, &patch)
	switch series := 100*major + minor; {
	case err != nil:
	case valkey == "" && series >= 808:
		return narrowRedis
	case series >= 901:
		return narrowValkey
	case valkey == "8.0.8":
		return narrowValkey8
	case valkey == "" && series <= 806, valkey != "" && patch <= lastWideValkey[series]:
		return Wide
	}
	return UnknownDialect
}

// Dispute describes a key with a disputed value to the operator.
func Dispute(db int, key []byte) string {
	return fmt.Sprintf("key %.128q in database %d has an element of 16378, 2097146 or 268435450 bytes, which Redis 8.8 and "+
		"Valkey 9.1 encode differently from Holdfast and older servers, and the wrong form crashes Redis and Valkey: "+
		"move it with MIGRATE, or in append-only files rewritten with aof-use-rdb-preamble no", key, db)
}

// For sets the reader's dialect, and returns w. If that is unknown, w calls report with each key's Dispute.
func (w *Writer) For(reader Dialect, report func(dispute string)) *Writer {
	w.dialect, w.report = reader, report
	return w
}

// listpack writes lp in the reader's dialect.
func (w *Writer) listpack(lp types.Listpack) {
	disputed := lp.Disputed()
	if disputed && w.dialect > Wide {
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
	if w.disputed && w.dialect == UnknownDialect && w.report != nil {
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
