package rdb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/internal/store"
	"holdfast/backend/internal/store/types"
)

// encode writes an int or uint64 as a length, an int64 as eight bytes, a string with its length, and
// bytes as they are.
func encode(parts ...any) (out []byte) {
	for _, p := range parts {
		switch p := p.(type) {
		case int:
			out = appendLength(out, uint64(p))
		case uint64:
			out = appendLength(out, p)
		case int64:
			out = binary.LittleEndian.AppendUint64(out, uint64(p))
		case string:
			out = append(out, blob([]byte(p))...)
		default:
			out = append(out, p.([]byte)...)
		}
	}
	return out
}

func listpackOf(elements ...any) string {
	lp := types.InitListpack(nil)
	for _, e := range elements {
		lp = lp.Append(fmt.Append(nil, e))
	}
	return string(lp)
}

// foreign is a value as another server writes it.
type foreign struct {
	version int
	kind    byte
	value   []byte
}

// snapshot returns a snapshot with the given records, followed by the value under the key "k".
func (f foreign) snapshot(before ...[]byte) []byte {
	b := file(f.version, slices.Concat(before...), entry(f.kind, "k", f.value))
	if f.version >= valkeyVersion {
		copy(b, valkeyMagic)
	}
	return b
}

func (f foreign) payload() []byte {
	return seal(append([]byte{f.kind}, f.value...), 0, uint16(f.version))
}

// stores returns the value as loaded from a snapshot, from a payload, from the payload that replicas get,
// and from our own snapshot. It also checks that every truncation of the snapshot is refused.
func (f foreign) stores(t *testing.T) []*store.Store {
	t.Helper()
	b, scratch := f.snapshot(), newStore(t)
	for n := range len(b) + 1 {
		if _, err := Verify(bytes.NewReader(b[:n]), scratch, Watch{}); (err == nil) != (n == len(b)) {
			t.Errorf("verifying %d of %d bytes: %v", n, len(b), err)
		}
	}
	loaded, _ := load(t, b)
	again, _ := load(t, snapshotOf(t, loaded))
	v := entries(loaded, 0)["k"]
	own, _ := AppendDump(nil, v)
	portable, _ := Portable(f.payload(), v)
	if portable[0] != own[0] || payloadVersion(portable) != payloadVersion(own) {
		t.Errorf("replicas get type %d of version %d", portable[0], payloadVersion(portable))
	}
	return []*store.Store{loaded, again, restored(t, f.payload()), restored(t, portable)}
}

func restored(t *testing.T, payload []byte) *store.Store {
	t.Helper()
	s := newStore(t)
	v, err := Undump(s, payload, Undumping{Deep: true})
	if err == nil {
		err = v.Put(s.DB(0), []byte("k"), store.NoExpire)
	}
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func fieldTimes(s *store.Store) map[string]int64 {
	all, v := map[string]int64{}, entries(s, 0)["k"]
	h := v.Hash()
	h.EachWithExpiry(func(field, value []byte, at int64) bool { all[string(field)+"="+string(value)] = at; return true })
	return all
}

func TestLayoutsOfExpiringFields(t *testing.T) {
	const at int64 = farAway
	want := map[string]int64{"a=x": at + 5, "7=8": 0, "c=": at}
	packed := listpackOf("c", "", at, "a", "x", at+5, 7, 8, 0)
	for _, f := range []foreign{
		{12, 22, encode(3, uint64(at+5), "a", "x", 0, "7", "8", uint64(at), "c", "")},
		{12, 23, encode(packed)},
		{12, 24, encode(at, 3, 6, "a", "x", 0, "7", "8", 1, "c", "")},
		{14, 24, encode(at, 3, 6, "a", "x", 0, "7", "8", 1, "c", "")},
		{14, 25, encode(at, packed)},
		{80, 22, encode(3, "a", "x", at+5, "7", "8", int64(-1), "c", "", at)},
	} {
		for i, s := range f.stores(t) {
			if got := fieldTimes(s); !maps.Equal(got, want) || s.ExpiringHashes() != 1 {
				t.Errorf("type %d of version %d, store %d: %v", f.kind, f.version, i, got)
			}
		}
	}
}

func TestExtremeExpiringFields(t *testing.T) {
	long := strings.Repeat("v", step+1)
	s, _ := load(t, foreign{80, 22, encode(3, "a", "x", int64(0), "b", long, int64(math.MaxInt64), "c", long, int64(-1))}.snapshot())
	s.SetNow(farAway)
	s, _ = load(t, snapshotOf(t, s))
	if !maps.Equal(fieldTimes(s), map[string]int64{"a=x": 1, "b=" + long: math.MaxInt64, "c=" + long: 0}) {
		t.Error("the fields have changed")
	}
}

func TestVersionRisesOnlyForExpiringFields(t *testing.T) {
	for at, want := range map[int64]int{0: 10, farAway: 12} {
		s := foreign{12, 25, encode(at, listpackOf("a", "x", at))}.stores(t)[0]
		payload, _ := AppendDump(nil, entries(s, 0)["k"])
		if _, info := load(t, snapshotOf(t, s)); info.Version != want || payloadVersion(payload) != want {
			t.Errorf("versions %d and %d, want %d", info.Version, payloadVersion(payload), want)
		}
	}
}

func TestStreamsOfRedis8(t *testing.T) {
	id := append(make([]byte, 15), 1)
	group := encode(0, 0, 0, 1, 0, 0, 0, 1, 1, 1, "g", 0, 1, 1, 1, id, int64(0), 2) // one pending entry, which was deleted
	owner := func(name string) []byte { return encode(1, name, int64(0), int64(0), 1, id) }
	unused, used := encode(100, 100, 0, 0, 0), encode(100, 100, 1, "producer", 1, "message", 0, 1, 1, 0)
	for _, c := range []struct {
		foreign
		owner, warning string
	}{
		{foreign{13, 26, encode(group, owner("c"), unused)}, "c", ""},
		{foreign{14, 27, encode(group, owner("c"), 0, unused)}, "c", ""},
		{foreign{14, 27, encode(group, owner("c"), 0, used)}, "c", `producer IDs of stream "k"`},
		{foreign{14, 27, encode(group, 0, 1, id, unused)}, "", "XNACK"},
	} {
		old, _ := load(t, foreign{11, 21, encode(group, owner(c.owner))}.snapshot())
		want, _ := AppendDump(nil, entries(old, 0)["k"])
		for _, s := range c.stores(t) {
			if got, _ := AppendDump(nil, entries(s, 0)["k"]); !bytes.Equal(got, want) {
				t.Errorf("%q, want %q", got, want)
			}
		}
		_, info := load(t, c.snapshot())
		if got := strings.Join(info.Warnings, ""); !strings.Contains(got, c.warning) || c.warning == "" && got != "" {
			t.Errorf("warning %q, want %q", got, c.warning)
		}
	}
}

// jsonType is the ID of the module type "ReJSON-RL", version 3.
const jsonType uint64 = 0x45e25238df912c03

func TestSideDataIsSkippedWithAWarning(t *testing.T) {
	items := encode(2, 1, 1, uint64(math.MaxUint64), 3, make([]byte, 4), 4, int64(0), 5, "text", 0)
	keyMeta := encode([]byte{243}, 1, make([]byte, 4), items)
	for _, c := range []struct {
		version int
		record  []byte
		want    string
	}{
		{9, encode([]byte{247}, jsonType, items), "ReJSON-RL"},
		{13, keyMeta, "metadata"},
		{80, encode([]byte{243}, "job", 2, 0, 5, 100, 16383), "slots"},
	} {
		s, info := load(t, foreign{c.version, 0, encode("v")}.snapshot(c.record, c.record))
		if s.Len() != 1 || len(info.Warnings) != 1 || !strings.Contains(info.Warnings[0], c.want) {
			t.Errorf("%d keys and warnings %q, want %q", s.Len(), info.Warnings, c.want)
		}
	}
	if got := entries(restored(t, seal(encode(keyMeta, 0, "v"), 0, 14)), 0)["k"].Bytes; string(got) != "v" {
		t.Errorf("a payload with metadata holds %q", got)
	}
}

func TestUnsupportedTypesAreNamed(t *testing.T) {
	for want, f := range map[string]foreign{
		"of type ReJSON-RL":           {11, 7, encode(jsonType, 5, "{}", 0)},
		"an array":                    {14, 28, encode(0)},
		"(type 34) of RDB version 17": {17, 34, encode(0)},
		"(type 24) of RDB version 81": {81, 24, encode(0)},
	} {
		_, err := Load(bytes.NewReader(f.snapshot([]byte{opSelectDB, 3})), newStore(t))
		for _, part := range []string{`key "k" in database 3`, want, "Delete such keys"} {
			if !errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), part) {
				t.Errorf("%v, want %q", err, part)
			}
		}
	}
}

func TestCorruptExpiringFields(t *testing.T) {
	for name, f := range map[string]foreign{
		"time overflows":      {12, 24, encode(int64(math.MaxInt64), 1, 2, "a", "x")},
		"time wraps around":   {12, 24, encode(int64(-1), 1, 9, "a", "x")},
		"field twice":         {12, 24, encode(int64(5), 2, 1, "a", "x", 1, "a", "y")},
		"packed field twice":  {12, 25, encode(int64(5), listpackOf("a", "x", 5, "a", "y", 0))},
		"time is missing":     {12, 25, encode(int64(5), listpackOf("a", "x"))},
		"time is text":        {12, 25, encode(int64(5), listpackOf("a", "x", "soon"))},
		"time is negative":    {80, 22, encode(1, "a", "x", int64(-2))},
		"type of other maker": {80, 24, encode(int64(5), 1, 1, "a", "x")},
	} {
		if _, err := Undump(newStore(t), f.payload(), Undumping{}); !errors.Is(err, ErrDumpData) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Every type that is made of listpacks loads alike from both forms of their length fields.
func TestNarrowLengthFields(t *testing.T) {
	narrow := func(elements ...any) string {
		b := []byte(strings.ReplaceAll(listpackOf(elements...), "v\x00\xff", "v\x7f"))
		binary.LittleEndian.PutUint32(b, uint32(len(b)))
		return string(b)
	}
	for _, size := range []int{16377, 16378, 16379, 2097146} {
		long := strings.Repeat("v", size)
		values := func(pack func(...any) string) map[byte][]byte {
			node := pack(1, 0, 1, long, 0, 2, 0, 1, long, 4)
			return map[byte][]byte{
				typeQuicklist2:   encode(1, nodePacked, pack("a", long, long, "b")),
				typeSetPack:      encode(pack(long)),
				typeZSetPack:     encode(pack(long, 1)),
				typeHashPack:     encode(pack(long, long)),
				typeHashPackTTL:  encode(int64(farAway), pack("a", long, int64(farAway))),
				typeTemplatePack: encode(0, pack(long), pack(0, long)),
				typeStream3:      encode(1, string(make([]byte, 16)), node, 1, 0, 1, 0, 1, 0, 0, 1, 0),
			}
		}
		dump := func(kind byte, value []byte) []byte {
			b, _ := AppendDump(nil, entries(restored(t, foreign{15, kind, value}.payload()), 0)["k"])
			return b
		}
		wide := values(listpackOf)
		for kind, value := range values(narrow) {
			if !bytes.Equal(dump(kind, value), dump(kind, wide[kind])) {
				t.Errorf("type %d differs with an element of %d bytes", kind, size)
			}
		}
		plain := dump(typeList, encode(1, long))[2] == nodePlain
		if disputed := narrow(long) != listpackOf(long); plain != disputed {
			t.Errorf("a list element of %d bytes: plain node: %v, want %v", size, plain, disputed)
		}
	}
}
