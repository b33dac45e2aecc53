package maxmemory

import (
	"fmt"
	"testing"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/store"
)

func TestEvictBatchFreesTheOldTableBeforeMoreKeys(t *testing.T) {
	s, err := store.New(1)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	s.SetEviction(store.DefaultEviction())
	g := &Governor{Deps: Deps{State: &engine.State{Store: s}}, evicts: true}
	g.Role.Kind = role.Master
	const buckets = 1 << 16
	for i := range buckets - 1 {
		if err := s.DB(0).Set(fmt.Append(nil, i), nil, store.NoExpire); err != nil {
			t.Fatal(err)
		}
	}
	for (s.DB(0).Len() > buckets/3 || s.Rehash(0)) && g.evictBatch() {
	}
	if left := s.DB(0).Len(); left > buckets/3 || left < buckets/3-1 {
		t.Errorf("%d keys are left after the rehash that began at %d", left, buckets/3)
	}
}
