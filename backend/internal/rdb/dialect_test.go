package rdb

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"

	"holdfast/backend/internal/store/types"
)

func TestPayloadHasReadersDialect(t *testing.T) {
	for size, disputed := range map[int]bool{16377: false, 16378: true, 16379: false, 2097146: true} {
		long := strings.Repeat("v", size)
		wide := listpackOf(1, 0, 1, long, 0, 2, 0, 1, long, 4)
		narrow := []byte(strings.ReplaceAll(wide, "v\x00\xff", "v\x7f"))
		binary.LittleEndian.PutUint32(narrow, uint32(len(narrow)))
		stream := encode(1, string(make([]byte, 16)), wide, 1, 0, 1, 0, 1, 0, 0, 1, 0)
		s := restored(t, foreign{10, typeStream2, stream}.payload())
		for reader, want := range map[types.Dialect][]byte{types.Wide: []byte(wide), types.NarrowRedis: narrow, types.NarrowValkey: narrow, types.NarrowValkey8: narrow, types.UnknownDialect: []byte(wide)} {
			payload, got, _ := AppendDumpFor(nil, entries(s, 0)["k"], reader)
			if !bytes.Contains(payload, want) || got != disputed || payloadVersion(payload) != map[bool]int{true: int(disputedVersions[reader]), false: 10}[disputed] {
				t.Errorf("size %d, dialect %d: wrong payload (disputed: %v)", size, reader, got)
			}
			v, err := Undump(s, payload, Undumping{Deep: true})
			if err != nil || v.Disputed != disputed {
				t.Fatalf("size %d, dialect %d: disputed: %v, error: %v", size, reader, v.Disputed, err)
			}
			v.Drop(s)
		}
	}
}
