package rdb

import (
	"bytes"
	"errors"
	"runtime"
	"strings"
	"testing"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// holders put a text into a key of each type whose elements can be loaded in place.
var holders = map[string]func(db *store.DB, key, text []byte) error{
	"string": func(db *store.DB, key, text []byte) error { return db.Set(key, text, farAway) },
	"hash": func(db *store.DB, key, text []byte) error {
		h, err := db.MakeHash(key)
		h.Set(key, text)
		h.Done(true)
		return err
	},
	"list": func(db *store.DB, key, text []byte) error {
		l, err := db.MakeList(key)
		l.Push(types.Tail, text)
		l.Done(true)
		return err
	},
	"stream": func(db *store.DB, key, text []byte) error {
		s, err := db.MakeStream(key)
		defer s.Done(true)
		return errors.Join(err, s.Append(types.StreamID{Ms: 1}, [][]byte{key, text}))
	},
}

func within(s *store.Store, limit int64) Watch {
	return Watch{Take: func(bytes int64) error {
		if s.UsedMemory()+bytes > limit {
			return errors.New("no memory")
		}
		return nil
	}}
}

func allocatedBy(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// A long string loads where there is memory for only one copy. A torn one is an error.
func TestLongStringsAreLoadedInPlace(t *testing.T) {
	const size = 4 << 20
	texts := map[string]string{"plain": incompressible(size), "compressed": strings.Repeat(incompressible(64), size/64)}
	for form, text := range texts {
		for name, hold := range holders {
			t.Run(form+" "+name, func(t *testing.T) {
				from, into := newStore(t), newStore(t)
				err := hold(from.DB(0), []byte("k"), []byte(text))
				if err != nil {
					t.Fatal(err)
				}
				file := snapshotOf(t, from)
				extra := allocatedBy(func() { _, err = LoadWhole(bytes.NewReader(file), into, within(into, size*5/4)) })
				if err != nil || into.Digest() != from.Digest() {
					t.Fatalf("loaded other data (error: %v)", err)
				}
				if extra > size/2 || into.ResidentMemory() > size*3/2 {
					t.Errorf("%d bytes of buffers and %d in the store for a string of %d", extra, into.ResidentMemory(), size)
				}
				if _, err := Load(bytes.NewReader(file[:len(file)/2]), newStore(t)); err == nil {
					t.Error("loaded half of the file")
				}
			})
		}
	}
}

// Tokens of a compressed string lie across the ends of the reader's buffer.
func TestLongCompressedStringArrivesInParts(t *testing.T) {
	text := []byte(strings.Repeat(incompressible(1000), 1100))
	packed := new(packer).pack(text)
	for _, size := range []int{len(text) - 1, len(text), len(text) + 1} {
		r := newReader(bytes.NewReader(packed), 100)
		got, err := r.longCompressed(func(n int) []byte { return make([]byte, n) }, len(packed), size)
		if sound := size == len(text); sound != (err == nil) || sound && !bytes.Equal(got, text) {
			t.Errorf("announced as %d of %d bytes: read %d, error %v", size, len(text), len(got), err)
		}
	}
}
