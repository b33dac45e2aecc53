package netio

import (
	"math"
	"testing"
)

func TestWatchKeysStayUniqueAcrossTheWrap(t *testing.T) {
	var w watches
	w.add(func() {})
	w.last = math.MinInt32 + 1
	for _, want := range []int32{math.MinInt32, -2, -3} {
		if key := w.add(func() {}); key != want {
			t.Errorf("key %d, want %d", key, want)
		}
	}
}
