package store

import (
	"bytes"
	"testing"
)

// SET of a string that is shorter than a root may move the entry. It must still find the collection
// that it replaces.
func TestShortStringReplacesLargeCollection(t *testing.T) {
	s, err := New(1)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	db := s.DB(0)
	put := func(key []byte, expire int64) {
		set := s.Space().NewSet(key, 1000)
		set.Add(key)
		if err := db.Put(key, Set, set.Root(), expire); err != nil {
			t.Fatal(err)
		}
	}
	for i := range largeSlots {
		put([]byte{0, byte(i)}, NoExpire)
	}
	for n := range 40 {
		key := bytes.Repeat([]byte("k"), n)
		put(key, 1<<50)
		db.Persist(key) // leaves the entry in a block that is too large
		if err := db.Set(key, nil, NoExpire); err != nil {
			t.Fatal(err)
		}
	}
	for i := range largeSlots {
		if v, _ := db.Look([]byte{0, byte(i)}); v.Root.Large == nil {
			t.Fatalf("key %d has lost its value", i)
		}
	}
}
