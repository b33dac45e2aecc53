package archive

import (
	"slices"
	"strings"
	"testing"

	"holdfast/backend/internal/repl"
)

func TestObjectsKeepTheirOrderBeyondSixteenDigits(t *testing.T) {
	term, store := Term{"group", 1, strings.Repeat("a", repl.IDLen)}, memoryStore{}
	offsets := []uint64{9e15, 1e16 - 1, 1e16, 1e16 + 1, 9e16, 1e17}
	for _, offset := range offsets {
		store[term.Snapshot(offset, 0)] = storedObject{}
	}
	listed, _ := store.List(t.Context(), "")
	v, err := newInventory(t.Context(), store, listed)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.EqualFunc(v.objects[term.ID], offsets, func(o *object, offset uint64) bool { return o.from == offset }) {
		t.Error("the objects are not in the order of their offsets")
	}
}
