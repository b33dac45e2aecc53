package rdb

import (
	"bytes"
	"testing"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

func TestKeysPredictTheirMemory(t *testing.T) {
	s := sample(t, 1)
	if err := s.DB(0).Set([]byte("read in place"), make([]byte, 2*step), store.NoExpire); err != nil {
		t.Fatal(err)
	}
	file := snapshotOf(t, s)
	loaded, _ := load(t, file)
	left := loaded.Len()
	_, _, err := Keys(bytes.NewReader(file), types.DefaultLimits(), func(k *Key) error {
		left--
		if want, _ := loaded.DB(k.DB).MemoryUsage(k.Name, 0); k.value.Root.Large == nil && k.Memory() != want {
			t.Errorf("%q takes %d bytes, not %d", k.Name, want, k.Memory())
		}
		return nil
	})
	if err != nil || left != 0 {
		t.Errorf("%d keys were not visited: %v", left, err)
	}
}
