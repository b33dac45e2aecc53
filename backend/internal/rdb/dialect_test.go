package rdb

import (
	"bytes"
	"encoding/binary"
	"strings"
	"testing"
)

func TestDialectOf(t *testing.T) {
	for want, servers := range map[Dialect]string{
		Wide:           "7.0.15/ 7.4.1/ 8.6.3/ 7.2.4/7.2.13 7.2.4/8.0.7 /8.0.9 /8.1.0 /9.0.4",
		narrowRedis:    "8.8.0/ 8.10.1/ 9.0.0/ 255.255.255/",
		narrowValkey8:  "7.2.4/8.0.8",
		narrowValkey:   "7.2.4/9.1.0 /10.0.0",
		UnknownDialect: "/ x/ 8.7.240/ 7.2.4/8.1.8 /9.0.5",
	} {
		for _, server := range strings.Fields(servers) {
			redis, valkey, _ := strings.Cut(server, "/")
			if got := DialectOf(redis, valkey); got != want {
				t.Errorf("%s: dialect %d, want %d", server, got, want)
			}
		}
	}
}

func TestPayloadHasReadersDialect(t *testing.T) {
	for size, disputed := range map[int]bool{16377: false, 16378: true, 16379: false, 2097146: true} {
		long := strings.Repeat("v", size)
		wide := listpackOf(1, 0, 1, long, 0, 2, 0, 1, long, 4)
		narrow := []byte(strings.ReplaceAll(wide, "v\x00\xff", "v\x7f"))
		binary.LittleEndian.PutUint32(narrow, uint32(len(narrow)))
		stream := encode(1, string(make([]byte, 16)), wide, 1, 0, 1, 0, 1, 0, 0, 1, 0)
		s := restored(t, foreign{10, typeStream2, stream}.payload())
		for reader, want := range map[Dialect][]byte{Wide: []byte(wide), narrowRedis: narrow, narrowValkey: narrow, narrowValkey8: narrow, UnknownDialect: []byte(wide)} {
			payload, got, _ := AppendDumpFor(nil, entries(s, 0)["k"], reader)
			if !bytes.Contains(payload, want) || got != disputed || payloadVersion(payload) != map[bool]int{true: int(reader), false: 10}[disputed] {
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
