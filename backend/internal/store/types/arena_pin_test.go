package types

import (
	"bytes"
	"testing"
)

func TestFreedBlockIsReusedAfterItsLastPin(t *testing.T) {
	const size = 1 << 20
	a := newTestArena(t)
	r := a.Alloc(size)
	first, second := a.Pin(r), a.Pin(r)
	a.Free(r)
	if first.Release(); a.Allocated() != 0 || a.Alloc(size) == r {
		t.Fatal("the block counts as allocated, or was reused while pinned")
	}
	if second.Release(); a.Alloc(size) != r || a.Pinned(r) || a.pins.size.Load() != 0 {
		t.Error("the released block was not reused")
	}
}

func TestClosedArenaKeepsOnlyPinnedBlocks(t *testing.T) {
	const size = 1 << 20
	before, a := Occupied(), newTestArena(t)
	blocks := []Ref{a.Alloc(size), a.Alloc(size), a.Alloc(size)}
	value, pin := a.Bytes(blocks[1], size), a.Pin(blocks[1])
	value[0], value[size-1] = 1, 2
	for !a.CloseStep(size / 3) {
	}
	if value[0] != 1 || value[size-1] != 2 || Occupied()-before != size {
		t.Errorf("the block has %d and %d, and %d bytes are occupied", value[0], value[size-1], Occupied()-before)
	}
	if pin.Release(); Occupied() != before {
		t.Errorf("%d bytes stay occupied", Occupied()-before)
	}
}

func TestPinnedFieldSurvivesAnOverwrite(t *testing.T) {
	h, field := NewSpace(newTestArena(t)).NewHash(), []byte("f")
	old, next := bytes.Repeat([]byte("a"), 200<<10), bytes.Repeat([]byte("b"), 200<<10)
	h.Set(field, old)
	value, pin, _ := h.GetPinned(field, len(old))
	defer pin.Release()
	h.Set(field, next)
	if now, _ := h.Get(field); !bytes.Equal(value, old) || !bytes.Equal(now, next) || h.Len() != 1 {
		t.Errorf("the pinned value is %.5q, the field %.5q, one of %d", value, now, h.Len())
	}
}

func TestArenaKeepsPagesOnlyWhileLargeBlocksReturn(t *testing.T) {
	const size = 3 * keepDirty
	a := newTestArena(t)
	cycle := func() (kept int64) {
		a.Free(a.Alloc(size))
		a.FreeStep(size)
		return a.Spare()
	}
	for range 2 {
		if kept := cycle(); kept > keepDirty {
			t.Errorf("%d bytes are kept after a single deletion", kept)
		}
		if kept := cycle(); kept != size {
			t.Errorf("%d of %d bytes are kept for a block that returns", kept, size)
		}
		a.Trim(size)
	}
}
