package rdb

import (
	"io"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// Entry describes a key for Check.
type Entry struct {
	DB       int
	Key      []byte // valid only until the visit callback returns
	Type     store.Type
	Elements int   // number of elements or, for a string, its length in bytes
	Bytes    int64 // size of the key and its value in the file
	End      int64 // file offset just after the value
	Expires  bool
	Disputed bool // see types.Dialect
}

// checkedDatabases is the maximum number of databases that Check accepts in a snapshot. Hardly any
// node is configured to have more.
const checkedDatabases = 1 << 10

// Check reads a snapshot and calls visit for every key. Only one value at a time is in memory. If the
// reader is a *bufio.Reader with a buffer of at least readAhead bytes, Check consumes nothing past the
// end of the snapshot. It returns the offset of that end, or of the first error. A value with a
// corrupt listpack is an error here, although a node would load and preserve it.
func Check(in io.Reader, visit func(Entry)) (info Info, at int64, err error) {
	return eachKey(in, types.DefaultLimits(), true, func(l *loader, v store.Value, began, expire int64) error {
		e := Entry{DB: l.db.Index(), Key: l.name, Type: v.Type, Elements: v.Len(), Bytes: l.at - began, End: l.at, Expires: expire != store.NoExpire, Disputed: l.disputed}
		if v.Type == store.String {
			e.Elements = len(v.Bytes)
		}
		visit(e)
		return nil
	})
}

// eachKey reads a snapshot and calls visit with each key, which is discarded afterwards.
func eachKey(in io.Reader, limits types.Limits, strict bool, visit func(l *loader, v store.Value, began, expire int64) error) (info Info, at int64, err error) {
	scratch, err := store.New(checkedDatabases)
	if err != nil {
		return Info{}, 0, err
	}
	defer scratch.Close()
	scratch.SetLimits(limits)
	l := newLoader(in, scratch)
	l.strict = strict
	l.visit = func(it item, began, expire int64) error {
		if it.kind == store.None {
			return nil // an empty collection; loaders drop it
		}
		err := visit(l, scratch.ValueOf(it.kind, it.bytes, it.root), began, expire)
		l.disputed = false
		if it.drop(scratch); it.placed {
			l.db.Delete(l.name)
		}
		for (it.placed || it.kind != store.String) && scratch.Tidy(tidyStep) {
		}
		return err
	}
	err = l.load()
	return l.info, l.at, err
}

const tidyStep = 1 << 16 // number of elements freed at a time
