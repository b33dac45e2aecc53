package rdb

import (
	"maps"
	"testing"
)

// An unsanitized listpack may hold a field twice. An expiry in it must not spoil the next snapshot.
func TestExpiryAmongDuplicateFields(t *testing.T) {
	s, _ := load(t, foreign{writeVersion, typeHashPack, encode(listpackOf("a", "x", "b", "y", "a", "x"))}.snapshot())
	h, ok, err := s.DB(0).EditHash([]byte("k"))
	if !ok {
		t.Fatalf("the hash was not loaded: %v", err)
	}
	h.Done(h.SetExpiry([]byte("b"), farAway))
	again, _ := load(t, snapshotOf(t, s))
	if got := fieldTimes(again); !maps.Equal(got, map[string]int64{"a=x": 0, "b=y": farAway}) {
		t.Errorf("the snapshot holds %v", got)
	}
}
