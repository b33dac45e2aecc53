package rdb

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"holdfast/backend/internal/store"
)

// Verify accepts a whole snapshot and nothing else, also when it has no memory for the largest value.
func TestVerify(t *testing.T) {
	data := sample(t, 1)
	if err := data.DB(0).Set([]byte("large"), []byte(incompressible(2<<20)), store.NoExpire); err != nil {
		t.Fatal(err)
	}
	whole := snapshotOf(t, data)
	denials := 0
	for _, watch := range []Watch{{}, {Take: func(int64) error { denials++; return errors.New("no memory") }}} {
		scratch := newStore(t)
		verify := func(b []byte) error { _, err := Verify(bytes.NewReader(b), scratch, watch); return err }
		if err := verify(whole); err != nil || scratch.Len() > 0 {
			t.Fatalf("a whole snapshot: %v, %d keys kept", err, scratch.Len())
		}
		if verify(append(slices.Clone(whole), 1)) == nil {
			t.Error("a byte after the end was accepted")
		}
		for at := len(whole) - 1; at > 0; at -= len(whole) / 7 {
			flipped := slices.Clone(whole)
			flipped[at] ^= 1
			if verify(flipped) == nil || verify(whole[:at]) == nil {
				t.Errorf("a flipped bit or a cut at %d was accepted", at)
			}
		}
	}
	if denials == 0 {
		t.Error("Verify never asked for memory")
	}
}

func TestVerifyRefusesACutAfterZeros(t *testing.T) {
	data, zeros := newStore(t), make([]byte, 8)
	if err := data.DB(0).Set([]byte("large"), append([]byte(incompressible(5<<20)), zeros...), store.NoExpire); err != nil {
		t.Fatal(err)
	}
	whole := snapshotOf(t, data)
	cut := whole[:bytes.LastIndex(whole, zeros)+len(zeros)]
	if _, err := Verify(bytes.NewReader(cut), newStore(t), Watch{Take: func(int64) error { return errors.New("no memory") }}); err == nil {
		t.Errorf("%d of %d bytes were accepted", len(cut), len(whole))
	}
}

func TestUsedMemory(t *testing.T) {
	for head, want := range map[string]int64{
		"REDIS0010\xfa\x05ctime\x011\xfa\x08used-mem\x041234\xfa\x07repl": 1234,
		"REDIS0010\xfa\x08used-mem\x02-1":                                 0,
		"REDIS0010\xfa\x08used-mem\x0412":                                 0,
		"REDIS0010\xfa\x13holdfast-scan-order\x01x":                       0,
		"REDIS0010\xff": 0,
		"":              0,
	} {
		if got := UsedMemory([]byte(head)); got != want {
			t.Errorf("%q: %d, want %d", head, got, want)
		}
	}
}
