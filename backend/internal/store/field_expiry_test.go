package store

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"holdfast/backend/internal/store/types"
	"holdfast/backend/netio/testkit"
)

type modelField struct {
	value string
	at    int64
}

type modelHash map[string]modelField

// fieldModel makes the same random changes to a store and to Go maps. A field leaves the maps by
// expiry only when the store reports that, as it does on a replica.
type fieldModel struct {
	*rand.Rand
	t   *testing.T
	s   *Store
	dbs [2]map[string]modelHash
}

func newFieldModel(t *testing.T, seed uint64) *fieldModel {
	m := &fieldModel{rand.New(rand.NewPCG(seed, 3)), t, newTestStore(t), [2]map[string]modelHash{{}, {}}}
	m.s.Hooks.Expired = func(db int, key []byte) { delete(m.dbs[db], string(key)) }
	m.s.Hooks.FieldsExpired = func(db int, key []byte, fields [][]byte, last bool) {
		h := m.dbs[db][string(key)]
		for _, name := range fields {
			if !m.expired(h[string(name)]) {
				t.Fatalf("field %q of %s was reported, but has not expired", name, key)
			}
			delete(h, string(name))
		}
		if last != (len(h) == 0) {
			t.Fatalf("%s: last is %v with %d fields left", key, last, len(h))
		}
	}
	return m
}

func (m *fieldModel) expired(f modelField) bool { return f.at != 0 && f.at < m.s.Now() }

// key returns keys of many lengths, so that some entries move when they get an expiry.
func (m *fieldModel) key() string { return strings.Repeat("k", 1+m.IntN(20)) }

func (m *fieldModel) step() {
	i, key, other := m.IntN(2), m.key(), m.key()
	db, dst := m.s.DB(i), m.s.DB(1-i)
	m.s.SetNow(m.s.Now() + m.Int64N(2))
	switch m.IntN(60) {
	case 0:
		if db.Move(b(key), dst, b(other)) == nil {
			m.dbs[1-i][other], m.dbs[i][key] = m.dbs[i][key], nil
		}
	case 1:
		if db.Copy(b(key), dst, b(other)) == nil {
			m.dbs[1-i][other] = maps.Clone(m.dbs[i][key])
		}
	case 2:
		db.Set(b(key), make([]byte, m.IntN(100)), KeepExpire)
		fallthrough
	case 3:
		db.Delete(b(key))
		delete(m.dbs[i], key)
	case 4, 5:
		db.SetExpire(b(key), m.s.Now()+m.Int64N(500))
	case 6:
		db.Persist(b(key))
	case 7:
		m.s.SwapDB(0, 1)
		m.dbs[0], m.dbs[1] = m.dbs[1], m.dbs[0]
	case 8:
		m.s.ActiveExpire(1 + m.IntN(50))
	case 9:
		db.ExpireDueFields(b(key))
	case 10, 11:
		m.s.Compact(1000)
		m.s.Tidy(100)
	case 12:
		for range 200 {
			m.edit(db, key, 300)
		}
	default:
		m.edit(db, key, 8)
	}
	m.compare(db, key)
}

func (m *fieldModel) edit(db *DB, key string, names int) {
	name := fmt.Sprint(m.IntN(names), strings.Repeat("f", m.IntN(2)))
	f := modelField{fmt.Sprint(m.IntN(100), strings.Repeat("v", m.IntN(3)*25)), m.Int64N(2) * (m.s.Now() + m.Int64N(200))}
	if m.IntN(2) == 0 { // the clients of a writable replica write without this
		db.ExpireFields(b(key), [][]byte{b(name)}, 1)
	}
	h, _ := db.MakeHash(b(key))
	defer h.Done(true)
	want := m.dbs[db.index][key]
	if want == nil {
		want = modelHash{}
		m.dbs[db.index][key] = want
	}
	old, exists := want[name]
	if m.expired(old) {
		old, exists = modelField{}, false
	}
	var found bool
	switch m.IntN(7) {
	case 0:
		found, want[name] = !h.Set(b(name), b(f.value)), modelField{f.value, 0}
	case 1:
		found, want[name] = !h.SetWithExpiry(b(name), b(f.value), types.KeepExpiry), modelField{f.value, old.at}
	case 2:
		if found = h.SetExpiry(b(name), f.at); found {
			want[name] = modelField{old.value, f.at}
		}
	case 3:
		if found = h.Delete(b(name)); found {
			delete(want, name)
		}
	default:
		found, want[name] = !h.SetWithExpiry(b(name), b(f.value), f.at), f
	}
	if found != exists {
		m.t.Fatalf("field %s of %s: found is %v, want %v", name, key, found, exists)
	}
}

// compare checks that all ways to read a hash agree with the model.
func (m *fieldModel) compare(db *DB, key string) {
	h, ok, _ := db.Hash(b(key))
	stored, live, listed := m.dbs[db.index][key], modelHash{}, modelHash{}
	if ok != (len(stored) > 0) {
		m.t.Fatalf("%s: exists is %v, want %d fields", key, ok, len(stored))
	}
	if !ok {
		return
	}
	for name, f := range stored {
		at, _ := h.Expiry(b(name))
		value, found := h.Get(b(name))
		if found == m.expired(f) || found && f != (modelField{string(value), at}) {
			m.t.Fatalf("field %s of %s is %q until %d, want %v", name, key, value, at, f)
		}
		if found {
			live[name] = f
		}
	}
	h.EachWithExpiry(func(name, value []byte, at int64) bool {
		listed[string(name)] = modelField{string(value), at}
		return true
	})
	if !maps.Equal(listed, live) || h.LiveLen() != len(live) || h.Len() != len(stored) {
		m.t.Fatalf("%s has %d of %d fields: %v, want %v", key, h.LiveLen(), h.Len(), listed, live)
	}
	mustLive := func(name, value []byte) {
		if live[string(name)].value != string(value) {
			m.t.Fatalf("%s returned field %s with %q", key, name, value)
		}
	}
	if h.Scan(0, 20, mustLive); len(live) > 0 {
		mustLive(h.Random())
	}
}

func TestExpiringFieldsMatchAModel(t *testing.T) {
	testkit.Long(t)
	for seed := range *compactSeeds {
		m := newFieldModel(t, seed)
		for range 2000 {
			m.step()
		}
		m.s.SetNow(m.s.Now() + 200)
		m.s.ExpireAll()
		for _, db := range m.dbs {
			for key, h := range db {
				for name, f := range h {
					if f.at != 0 {
						t.Fatalf("seed %d: field %s of %s was never deleted", seed, name, key)
					}
				}
			}
		}
		if n := m.s.ExpiringHashes(); n != 0 || m.s.Stats.ExpiredFields < 100 {
			t.Fatalf("seed %d: %d hashes are still listed after %d fields expired", seed, n, m.s.Stats.ExpiredFields)
		}
		m.s.Close()
	}
}

// putExpiring gives the hash at key n fields that expire one millisecond from now.
func putExpiring(db *DB, key string, n int) {
	h, _ := db.MakeHash(b(key))
	for i := range n {
		h.SetWithExpiry(fmt.Append(nil, "field:", i), b("v"), db.s.Now()+1)
	}
	h.Done(true)
}

func TestExpiryConvertsALongListpack(t *testing.T) {
	sp := newTestStore(t).Space()
	sp.Limits.HashMaxListpackEntries = 512
	for n, want := range map[int]types.Encoding{128: types.EncodingListpackEx, 129: types.EncodingHashtable} {
		h := sp.NewHash()
		for i := range n {
			h.Set(fmt.Append(nil, i), b("value"))
		}
		h.SetExpiry(b("7"), 1000)
		if value, _ := h.Get(b("7")); string(value) != "value" || h.Encoding() != want || h.Len() != n || h.NextExpiry() != 1000 {
			t.Errorf("%d fields became %d in a %v, with %q until %d", n, h.Len(), h.Encoding(), value, h.NextExpiry())
		}
	}
}

func TestExpiredFieldsByRole(t *testing.T) {
	for _, n := range []int{3, 300} {
		for mode, want := range map[Expiry][2]int{ExpiryDelete: {1, 1}, ExpiryHide: {n + 1, 1}, ExpiryIgnore: {n + 1, n + 1}} {
			s := newTestStore(t)
			db := s.DB(0)
			putExpiring(db, "h", n)
			edit, _ := db.MakeHash(b("h"))
			edit.Set(b("lasting"), b("v"))
			edit.Done(true)
			s.SetNow(s.Now() + 2)
			s.SetExpiry(mode)
			db.ExpireFields(b("h"), [][]byte{b("field:0")}, 1)
			db.ExpireDueFields(b("h"))
			s.ExpireAll()
			h, _, _ := db.Hash(b("h"))
			if got := [2]int{h.Len(), h.LiveLen()}; got != want {
				t.Errorf("mode %d: stored and visible fields are %v, want %v", mode, got, want)
			}
			for range 20 {
				if name, _ := h.Random(); !h.Has(name) {
					t.Fatalf("mode %d: drew the expired field %s", mode, name)
				}
			}
		}
	}
}

func TestFieldsExpireInBoundedSteps(t *testing.T) {
	s := newTestStore(t)
	putExpiring(s.DB(0), "large", 5000)
	for i := range 1000 {
		putExpiring(s.DB(5), fmt.Sprint(i), 5)
	}
	s.SetNow(s.Now() + 2)
	for more := true; more; {
		before := s.Stats.ExpiredFields
		if more = s.ActiveExpire(99); s.Stats.ExpiredFields-before > 99 {
			t.Fatalf("one step deleted %d fields", s.Stats.ExpiredFields-before)
		}
	}
	if s.Len() != 0 || s.Stats.ExpiredFields != 10_000 || s.Stats.Expired != 0 {
		t.Errorf("%d keys are left; %+v", s.Len(), s.Stats)
	}
}

func TestExpiringFieldsReturnTheirMemory(t *testing.T) {
	for name, remove := range map[string]func(*DB){
		"delete": func(db *DB) { db.Delete(b("small")); db.Delete(b("large")) },
		"flush":  (*DB).Flush,
		"expire": func(db *DB) { db.s.SetNow(db.s.Now() + 2); db.s.ExpireAll() },
	} {
		s := newTestStore(t)
		s.DB(1).Set(b("k"), b("keeps the heap in use"), NoExpire)
		before := s.UsedMemory()
		putExpiring(s.DB(0), "small", 5)
		putExpiring(s.DB(0), "large", 5000)
		remove(s.DB(0))
		for s.Tidy(7) {
		}
		if s.UsedMemory() != before || s.ExpiringHashes() != 0 {
			t.Errorf("%s: %d bytes and %d hashes are left", name, s.UsedMemory()-before, s.ExpiringHashes())
		}
	}
}

func TestFieldsStillExpireAfterCompaction(t *testing.T) {
	const n = 10_000
	s := newTestStore(t)
	db := s.DB(0)
	putExpiring(db, "large", n)
	for i := range n {
		putExpiring(db, fmt.Sprint(i), 1)
	}
	for i := 0; i < n; i += 2 {
		db.Delete(fmt.Append(nil, i))
		h, _ := db.MakeHash(b("large"))
		h.Delete(fmt.Append(nil, "field:", i))
		h.Done(true)
	}
	for !s.Compact(100) {
	}
	s.SetNow(s.Now() + 2)
	if s.ExpireAll(); s.Len() != 0 || s.Stats.ExpiredFields != n || s.Stats.Compact.Moved < 1000 {
		t.Errorf("%d keys are left; %+v", s.Len(), s.Stats)
	}
}

// A snapshot sees the fields and expiries of its start, while they change and expire.
func TestSnapshotKeepsFieldExpiries(t *testing.T) {
	testkit.Long(t)
	for seed := range *compactSeeds {
		m := newFieldModel(t, seed)
		db := m.s.DB(0)
		for range 4000 {
			m.edit(db, "h", 2000)
		}
		want, got := maps.Clone(m.dbs[0]["h"]), modelHash{}
		w, _ := m.s.StartWalk(func(int, []byte, Value, int64) error { return nil })
		f := w.FreezeLarge(between(func() {
			m.edit(db, "h", 2000)
			m.s.SetNow(m.s.Now() + m.Int64N(2))
			m.s.ActiveExpire(1)
			m.s.Compact(1)
			if m.s.Tidy(1); len(got) == len(want)/2 {
				db.Delete(b("h"))
				clear(m.dbs[0])
			}
		}), 1<<30)
		w.Step(1000)
		f.First().Value.(*types.FrozenHash).EachWithExpiry(func(name, value []byte, at int64) {
			got[string(name)] = modelField{string(value), at}
		})
		if !maps.Equal(got, want) {
			t.Fatalf("seed %d: the snapshot's %d fields differ from the %d at its start", seed, len(got), len(want))
		}
		m.compare(db, "h")
		m.s.Close()
	}
}
