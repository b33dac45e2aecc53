package lua

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// Tables that use shortcuts have the content and the order that they have in Lua 5.1.
func TestShortcutsChangeNoResult(t *testing.T) {
	const history = `
		local state = %d
		local function draw(n) state = state * 16807 %% 2147483647 return state %% n + 1 end
		local function key(i) return %s end
		local t, sum = {}, 0
		local function see(v) sum = (sum * 31 + (v or 0)) %% 1000003 end
		for round = 1, 4 do
			for i = 1, 300 + draw(700) do t[key(i)] = i end
			for _ = 1, 1500 do
				local k, v = next(t)
				see(v)
				if k then t[k] = nil end
				local i = draw(1000)
				see(t[key(i)])
				if draw(4) == 1 then t[key(i)] = i end
				if draw(50) == 1 then table.insert(t, i) end
				if draw(50) == 1 then for _, v in pairs(t) do see(v) end end
			end
			print(sum, #t)
		end`
	var scripts []string
	for n := range testkit.Histories(uint64(10)) {
		for _, key := range []string{"i", "-i", "i * 1023", "i * 511", "i * 4294967295", "i % 2 == 0 and i or i * 511"} {
			scripts = append(scripts, fmt.Sprintf(history, *seed*1000+n, key))
		}
	}
	compareScripts(t, scripts)
}

// Whatever the keys, a table agrees with a map, and its shortcuts know every key and value.
func TestCollidingKeys(t *testing.T) {
	for name, key := range map[string]func(int) Value{
		"numbers": func(i int) Value { return Int(i * 1023) },
		"strings": func(i int) Value { return Of(&String{s: strconv.Itoa(i), hash: uint32(1 + i%3)}) },
	} {
		t.Run(name, func(t *testing.T) {
			r := rand.New(rand.NewPCG(*seed, 1))
			table, model := new(Table), map[int]Value{}
			indexed, skipped := false, false
			for step := range 30_000 {
				i, value := r.IntN(900), Int(step)
				if isDraining := step/5000%2 == 1; isDraining && r.IntN(100) > 0 {
					value = nilValue
				}
				if got := table.Get(key(i)); got != model[i] {
					t.Fatalf("step %d: key %d has the value %v, want %v", step, i, got, model[i])
				}
				table.Set(key(i), value)
				model[i] = value
				if got, want := table.seek(0), firstUsed(table); got != want {
					t.Fatalf("step %d: the first value is in slot %d, not %d", step, want, got)
				}
				if s := table.shortcuts; s != nil {
					indexed, skipped = indexed || s.keys != nil, skipped || s.used != nil
				}
			}
			if !indexed || !skipped {
				t.Errorf("long chains were bypassed: %v; long gaps: %v", indexed, skipped)
			}
		})
	}
}

func firstUsed(t *Table) int {
	for slot := range t.slots() {
		if !t.valueAt(slot).IsNil() {
			return slot
		}
	}
	return none
}

func TestSlotSetFindsTheNextMember(t *testing.T) {
	r := rand.New(rand.NewPCG(*seed, 2))
	for _, size := range []int{1, 64, 65, 4096, 4097, 300_000} {
		set, members := newSlotSet(size), make([]int, 5)
		for range 2000 {
			for i := range members {
				members[i] = r.IntN(size)
				set.add(members[i])
			}
			from, want := r.IntN(size+1), none
			for _, member := range members {
				if member >= from && (want == none || member < want) {
					want = member
				}
			}
			if got := set.next(from); got != want {
				t.Fatalf("of %v, the next from %d on is %d", members, from, got)
			}
			for _, member := range members {
				set.remove(member)
			}
		}
	}
}

// Long strings have different hashes, wherever they differ.
func TestLongStringsAreHashedWhole(t *testing.T) {
	const count = 500
	for _, length := range []int{32, 100, 400, 5000} {
		for _, at := range []int{0, 1, length / 3, length - 7, length - 6} {
			hashes := map[uint32]bool{}
			for i := range count {
				s := String{s: strings.Repeat("x", at) + strconv.Itoa(100_000+i) + strings.Repeat("x", length-at-6)}
				hashes[s.hashed()] = true
			}
			if len(hashes) < count*99/100 {
				t.Errorf("%d strings of %d bytes that differ at %d have %d hashes", count, length, at, len(hashes))
			}
		}
	}
}

func TestLongStringIsNotHashedForTableOfShortKeys(t *testing.T) {
	table, long := new(Table), &String{s: strings.Repeat("x", 1000)}
	table.SetString("x", True)
	if v := table.Get(Of(long)); !v.IsNil() || long.hash != 0 {
		t.Errorf("the value is %v, the hash %x", v, long.hash)
	}
}

// While keys come and go, rehashes visit a bounded number of slots for each new key, whatever the table's size.
func TestPassingKeysRehashLittle(t *testing.T) {
	const passing = 20_000
	for _, size := range []struct{ list, window int }{{0, 255}, {0, 1000}, {0, 1023}, {0, 1024}, {0, 4094}, {0, 4095}, {5000, 1}, {5000, 3}, {8192, 60}} {
		table := NewList(size.list, func() Value { return True })
		visited := 0
		for i := range passing {
			before := table.nodes
			table.SetString("key"+strconv.Itoa(i), True)
			if len(before) == 0 || &before[0] != &table.nodes[0] {
				visited += table.slots()
			}
			if i >= size.window {
				table.SetString("key"+strconv.Itoa(i-size.window), nilValue)
			}
		}
		if visited > 64*passing {
			t.Errorf("%+v: rehashes visited %d slots for each key", size, visited/passing)
		}
	}
}
