package copies_test

import (
	"fmt"
	"maps"
	"math"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/format/keyhash"
	"holdfast/backend/internal/format/snapshot"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/store"
	"holdfast/backend/resp"
)

// samples has the requests that add element # to the key K. If a sum changes, keyhash.Version must change too.
var samples = []struct {
	name, requests string
	sum            uint64 // of 3000 elements
}{
	{"string", "APPEND K #:the-quick-brown-fox-jumps-over-the-lazy-dog; PEXPIREAT K 9000", 0xd0855655fa3046c0},
	{"hll", "PFADD K #", 0x5091fa17a51c2739},
	{"list", "RPUSH K element:#", 0xcd03fd56acddb030},
	{"numbers", "RPUSH K #", 0xdb269317c14aa1bb},
	{"set", "SADD K member:#", 0x33946de1e0ef3649},
	{"intset", "SADD K #", 0x90ae0b3f12b83c3b},
	{"zset", "ZADD K #.5 member:# -0 zero", 0x4d761a3d8d68e83c},
	{"hash", "HSET K field:# value:#", 0x737431e5d1e411c7},
	{"deadlines", "HSET K # v; HPEXPIREAT K 9000# FIELDS 1 #", 0x607a90ce7c9a5859},
	{"stream", "XADD K * field value:#", 0xce96a7247763d193},
	{"groups", "XGROUP CREATE K g 0 MKSTREAM; XADD K * f #; XREADGROUP GROUP g c# STREAMS K >", 0xb7a78db42aa8775b},
}

// data is a store that runs requests. It is also the reader of its large keys.
type data struct {
	commands.Ctx
	t        testing.TB
	handlers map[string]commands.Handler
	paused   func()
}

func newData(t testing.TB) *data {
	s, err := store.New(1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	d := &data{t: t, handlers: map[string]commands.Handler{}}
	d.Store, d.DB, d.Now, d.Options = s, s.DB(0), 1000, &commands.Options{StringMax: resp.MaxBulk, HLLSparseMax: 3000}
	s.SetNow(d.Now)
	for _, row := range commands.Rows() {
		d.handlers[strings.ToUpper(strings.TrimSuffix(row.Name, "|create"))] = row.Run
	}
	return d
}

func (d *data) fill(key, requests string, elements int) *data {
	for i := range elements {
		for request := range strings.SplitSeq(strings.ReplaceAll(requests, "#", strconv.Itoa(i*7919%100003)), ";") {
			args, _ := resp.SplitArgs([]byte(strings.Replace(request, " K ", " "+key+" ", 1)))
			d.Out = d.Out[:0]
			d.Begin(args)
			d.handlers[string(args[0])](&d.Ctx)
		}
	}
	return d
}

func (d *data) Pace(int)   { d.paused() }
func (d *data) Assist(int) {}

// encode passes all keys to enc. It freezes the large ones if d.paused is set.
func (d *data) encode(enc snapshot.Encoder) {
	walk, err := d.Store.StartWalk(enc.Entry)
	large := new(store.Freezer)
	if d.paused != nil {
		large = walk.FreezeLarge(d, math.MaxInt)
	}
	for done := false; !done && err == nil; {
		for done, err = walk.Step(math.MaxInt); large.Len() > 0; large.ReleaseFirst(math.MaxInt) {
			enc.Frozen(large.First())
		}
	}
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *data) sum() (sum uint64) {
	d.encode(keyhash.NewEncoder(func(_ int, _ []byte, s uint64) { sum += s }))
	return sum
}

func TestSumsArePinnedForEveryEncoding(t *testing.T) {
	for _, s := range samples {
		usual, compact := newData(t), newData(t)
		l := &compact.Store.Space().Limits
		l.HashMaxListpackEntries, l.SetMaxListpackEntries, l.SetMaxIntsetEntries, l.ZSetMaxListpackEntries = 9000, 9000, 9000, 9000
		l.ListMaxListpackSize, l.StreamNodeMaxEntries, compact.Options.HLLSparseMax = -5, 7, 90000
		for _, d := range []*data{usual, compact} {
			if got := d.fill("k", s.requests, 3000).sum(); got != s.sum {
				t.Errorf("%s: the sum is %#x, want %#x", s.name, got, s.sum)
			}
		}
	}
}

// A large value is hashed with pauses, in which it may change and other keys may be hashed.
func TestFrozenPausesAndEqualsEntry(t *testing.T) {
	check := func(requests string, elements int) {
		d := newData(t).fill("k", requests, elements)
		want, got, pauses := d.sum(), uint64(0), 0
		enc := keyhash.NewEncoder(func(_ int, _ []byte, sum uint64) { got = sum })
		d.paused = func() {
			if pauses++; pauses < 5 {
				d.fill("k", requests, 1)
				_ = enc.Entry(0, nil, store.Value{Type: store.String}, store.NoExpire) // never fails
			}
		}
		if d.encode(enc); got != want || pauses < 5 {
			t.Errorf("%.40s: %#x after %d pauses, want %#x", requests, got, pauses, want)
		}
	}
	for _, s := range samples {
		if s.name != "hll" { // never large
			check(s.requests, 15000)
		}
	}
	for _, request := range []string{"SET K ", "RPUSH K ", "SADD K ", "ZADD K 1 ", "HSET K f ", "XADD K * f "} {
		for _, size := range []int{1<<18 - 1, 1 << 18, 1<<18 + 1} { // around the end of a chunk
			check(request+strings.Repeat("v", size), 1)
		}
	}
}

func TestLibrariesAreReportedByName(t *testing.T) {
	got := map[string]uint64{}
	enc := keyhash.NewEncoder(func(db int, key []byte, sum uint64) { got[fmt.Sprint(db, " ", string(key))] = sum })
	enc.Header(rdb.Info{Functions: []string{"#!lua name=a\nx=1", "#!LUA  \"NAME=b\" \r\nx=1"}})
	if want := map[string]uint64{"-1 a": 0x256d2415c2fbc0a, "-1 b": 0x13f9cf5fbdbc5aec}; !maps.Equal(got, want) {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

func manyKeys(t testing.TB, requests string, keys, elements int) *data {
	d := newData(t)
	for i := range keys {
		d.fill("key:"+strconv.Itoa(i), requests, elements)
	}
	return d
}

func TestNoAllocationsPerKey(t *testing.T) {
	for _, s := range samples {
		d := manyKeys(t, s.requests, 100, 20)
		if n := testing.AllocsPerRun(3, func() { d.sum() }); n > 10 {
			t.Errorf("%s: %v allocations for 100 keys", s.name, n)
		}
	}
}

func BenchmarkAgainstRDB(b *testing.B) {
	for _, s := range samples {
		for _, elements := range []int{1, 20, 20000} {
			d := manyKeys(b, s.requests, 20000/elements, elements)
			d.paused = func() {}
			for _, enc := range []snapshot.Encoder{keyhash.NewEncoder(func(int, []byte, uint64) {}), rdb.NewWriter(true)} {
				b.Run(fmt.Sprintf("%s/%d/%T", s.name, elements, enc), func(b *testing.B) {
					var piece rdb.Piece
					for b.Loop() {
						d.encode(enc)
						piece = enc.Take(piece)
						enc.Seal(piece, false)
					}
				})
			}
		}
	}
}
