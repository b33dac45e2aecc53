package rdb

import (
	"cmp"
	"fmt"

	"holdfast/backend/internal/types"
)

// Dialect is the form of listpack that a server reads (see types.WidenListpack). It matters only for a "disputed"
// value, which has an element of one of three sizes. Holdfast reads both forms. Any other server loads the wrong one
// without a complaint, and crashes when it reads the element. No form of such a stream suits all servers.
type Dialect uint8

// The dialects. An unknown reader gets the wide form, if anything.
const (
	UnknownDialect Dialect = iota
	Wide
	Narrow
)

// lastWideValkey has the last patch release of each older Valkey that is known to be wide. A later one may have
// adopted the narrow form, as 8.0.8 did and 8.0.9 undid.
var lastWideValkey = map[int]int{702: 13, 800: 9, 801: 7, 900: 4}

// DialectOf returns the dialect of a server with the given versions. Redis has no Valkey version.
func DialectOf(redis, valkey string) Dialect {
	var major, minor, patch int
	_, err := fmt.Sscanf(cmp.Or(valkey, redis), "%d.%d.%d", &major, &minor, &patch)
	switch series := 100*major + minor; {
	case err != nil:
	case series >= 901, valkey == "" && series >= 808, valkey == "8.0.8":
		return Narrow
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
	if disputed && w.dialect == Narrow {
		lp = lp.Narrow()
	}
	w.disputed = w.disputed || disputed
	w.blob(lp)
}

// endKey reports the key if its value was disputed. outer is w.disputed of the key that this one has interrupted.
func (w *Writer) endKey(db int, key []byte, outer bool) {
	if w.disputed && w.dialect == UnknownDialect && w.report != nil {
		w.report(Dispute(db, key))
	}
	w.disputed = outer
}

// widen returns listpack b, which may be corrupt, in the form that the store uses.
func (l *loader) widen(b []byte) []byte {
	b = types.WidenListpack(b)
	l.disputed = l.disputed || types.Listpack(b).Disputed()
	return b
}
