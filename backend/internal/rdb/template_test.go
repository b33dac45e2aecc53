package rdb

import (
	"bytes"
	"maps"
	"testing"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

func TestHashTemplates(t *testing.T) {
	values, packed := encode("8", "x", ""), listpackOf(300, 8, "x", "")
	var stores []*store.Store
	for _, names := range [][]byte{encode(0, listpackOf(7, "a", "cc")), encode(1, 3, "7", "a", "cc")} {
		stores = append(stores, foreign{15, 29, encode(names, packed)}.stores(t)...)
		stores = append(stores, foreign{15, 31, encode(names, values)}.stores(t)...)
	}
	for _, f := range []foreign{{15, 30, encode(packed)}, {15, 32, encode(300, values)}} {
		b := f.snapshot(encode([]byte{242}, 300, 3, "7", "a", "cc", []byte{242}, 0, 1, "other"))
		s, _ := load(t, b)
		stores = append(stores, s)
		if _, err := Verify(bytes.NewReader(b), newStore(t), Watch{}); err != nil {
			t.Error(err)
		}
		var payload []byte
		dump := func(k *Key) (err error) { payload, err = k.AppendDump(nil); return err }
		if _, _, err := Keys(bytes.NewReader(b), types.DefaultLimits(), dump); err != nil {
			t.Fatal(err)
		}
		stores = append(stores, restored(t, payload))
	}
	for i, s := range stores {
		if got := fieldTimes(s); !maps.Equal(got, map[string]int64{"7=8": 0, "a=x": 0, "cc=": 0}) {
			t.Errorf("store %d: %v", i, got)
		}
	}
}

func TestCorruptHashTemplates(t *testing.T) {
	definition := encode([]byte{242}, 0, 1, "a")
	for name, f := range map[string]foreign{
		"unknown tag":       {15, 31, encode(2, 1, "a", "x")},
		"no names":          {15, 31, encode(1, 0)},
		"name twice":        {15, 31, encode(1, 2, "a", "a", "x", "y")},
		"no listpack":       {15, 31, encode(0, "a", "x")},
		"too few values":    {15, 29, encode(1, 2, "a", "b", listpackOf(0, "x"))},
		"too many values":   {15, 30, encode(listpackOf(0, "x", "y"))},
		"no ID":             {15, 30, encode(listpackOf())},
		"ID is text":        {15, 30, encode(listpackOf("id", "x"))},
		"unknown packed ID": {15, 30, encode(listpackOf(1))},
		"unknown ID":        {15, 32, encode(1)},
		"defined twice":     {15, 32, encode(0, "x", definition)},
		"other maker":       {81, 32, encode(0, "x")},
	} {
		if _, err := Load(bytes.NewReader(f.snapshot(definition)), newStore(t)); err == nil {
			t.Errorf("%s: the snapshot loads", name)
		}
		if _, err := Undump(newStore(t), f.payload(), Undumping{}); err == nil {
			t.Errorf("%s: the payload loads", name)
		}
	}
}

func TestPayloadWithoutChecksum(t *testing.T) {
	for version, valid := range map[int]bool{10: false, 12: false, 13: true, 15: true, 80: false} {
		payload := foreign{version, typeString, encode("v")}.payload()
		clear(payload[len(payload)-8:])
		if valid {
			forReplicas, _ := Portable(payload, entries(restored(t, payload), 0)["k"])
			if !bytes.Equal(forReplicas, Seal(encode(typeString, "v"))) {
				t.Errorf("version %d: replicas get %q", version, forReplicas)
			}
			payload[len(payload)-1] = 1 // a wrong checksum is still refused
		}
		if _, err := Undump(newStore(t), payload, Undumping{}); err != ErrDumpVersion {
			t.Errorf("version %d: %v", version, err)
		}
	}
}
