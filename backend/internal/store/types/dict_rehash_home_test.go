package types

import (
	"strconv"
	"testing"
)

func TestRehashUsesTheNewTableInOrder(t *testing.T) {
	a, err := NewArena(HashKey{})
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	const buckets = 1024
	d := NewDict(a)
	for i := range buckets + 100 {
		d.Put([]byte(strconv.Itoa(i)), nil)
	}
	if d.moved <= 0 {
		t.Fatal("no rehash is in progress")
	}
	for i, e := range d.tables[1].buckets {
		if e != 0 && i%buckets >= d.moved {
			t.Fatalf("bucket %d is in use when %d have moved", i, d.moved)
		}
	}
}
