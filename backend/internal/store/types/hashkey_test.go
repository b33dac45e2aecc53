package types

import (
	"bytes"
	"fmt"
	"testing"
)

// Nodes on different machines, and of different releases, understand each other's cursors only if
// they compute the same hashes.
func TestHashesAreTheSameEverywhere(t *testing.T) {
	k := HashKey{0x0123456789abcdef, 0xfedcba9876543210, 0x0f1e2d3c4b5a6978, 0x8796a5b4c3d2e1f0}
	text := []byte("the quick brown fox jumps over the lazy dog")
	got := ""
	for _, n := range []int{0, 1, 3, 4, 7, 8, 16, 17, 32, 33, len(text)} {
		got += fmt.Sprintf("%d:%016x ", n, k.hash(text[:n]))
	}
	const want = "0:250005e51f0a92ce 1:37cd835ee13b0a6b 3:0084dba7cd297855 4:850af2b4e6c01d36 7:dfd6b2ab95e44863 8:2b6d3bb73d13a9a2 " +
		"16:b73d17ae52e1adfa 17:b844abc3601d1d76 32:bb6b69cb7ee73020 33:8b8b73464764efbd 43:4a508601a6efba9a "
	if got != want {
		t.Errorf("got\n%s, want\n%s", got, want)
	}
}

func TestEveryByteCountsForTheHash(t *testing.T) {
	k, seen := NewHashKey(), map[uint64]string{}
	note := func(b []byte) {
		h := k.hash(b)
		if other, ok := seen[h]; ok {
			t.Fatalf("%x and %s have the same hash", b, other)
		}
		seen[h] = fmt.Sprintf("%x", b)
	}
	for n := range 70 {
		b := make([]byte, n)
		note(b)
		for i := range b {
			b[i] = 1
			note(b)
			b[i] = 0
		}
	}
}

func TestHashKeyAsText(t *testing.T) {
	k := NewHashKey()
	if got, err := ParseHashKey(k.Secret()); err != nil || got != k {
		t.Errorf("the key is not what was written: %v", err)
	}
	for _, bad := range []string{"", "00", k.Secret() + "00", "x" + k.Secret()[1:]} {
		if _, err := ParseHashKey(bad); err == nil || bad != "" && bytes.Contains([]byte(err.Error()), []byte(bad)) {
			t.Errorf("%d digits: %v", len(bad), err)
		}
	}
	if shown := fmt.Sprintf("%v %+v %s", k, struct{ K HashKey }{k}, k); shown != "secret {K:secret} secret" {
		t.Errorf("logs would show %s", shown)
	}
}
