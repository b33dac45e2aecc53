package store

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"holdfast/backend/netio/testkit"
)

// scanned is a store that a client scans, with keys and members that come and go.
type scanned struct {
	*Store
	rng   *rand.Rand
	extra int // there are as many keys, and members of each collection, beside those that stay
}

var collection = []byte("set")

func (s *scanned) member(name string, there bool) {
	set, _ := s.DB(0).MakeSet(collection, []byte(name), 0)
	if there {
		s.DB(0).Set([]byte(name), nil, NoExpire)
		set.Done(set.Add([]byte(name)))
		return
	}
	s.DB(0).Delete([]byte(name))
	set.Done(set.Remove([]byte(name)))
}

// change adds or removes many at once, so that tables grow and shrink between two steps of a scan.
func (s *scanned) change() {
	for to := s.rng.IntN(2000); s.extra != to; {
		if s.extra < to {
			s.member(fmt.Sprint("extra", s.extra), true)
			s.extra++
		} else {
			s.extra--
			s.member(fmt.Sprint("extra", s.extra), false)
		}
	}
}

// step scans keys, or members if ofSet, as a command does, and returns the next cursor.
func (s *scanned) step(cursor uint64, ofSet bool, seen map[string]bool) uint64 {
	note := func(name []byte) { seen[string(name)] = true }
	if ofSet {
		set, ok, _ := s.DB(0).SetOf(collection)
		if !ok {
			return 0
		}
		return s.Cursor(set.Scan(s.Position(cursor), 10, note))
	}
	return s.Cursor(s.DB(0).Scan(s.Position(cursor), 10, func(key []byte, _ Type) { note(key) }))
}

// A client goes from node to node with its cursor. It gets every member that stays,
// though the nodes' tables differ in size, and one node has another order.
func TestScanAcrossStoresSeesWhatStays(t *testing.T) {
	rng := rand.New(rand.NewPCG(7, 8))
	for round := range testkit.Histories(60) {
		order, stores := NewScanOrder(), []*scanned{}
		for i := range 3 {
			s := &scanned{Store: newTestStore(t), rng: rng}
			if i < 2 {
				s.SetScanOrder(order)
			}
			for i == 2 && s.ScanOrder().Name() == order.Name() { // two random orders may have the same tag
				s.SetScanOrder(NewScanOrder())
			}
			stores = append(stores, s)
		}
		stay := rng.IntN(600)
		for _, s := range stores {
			s.change()
			for i := range stay {
				s.member(fmt.Sprint("stay", i), true)
			}
		}
		for _, ofSet := range []bool{false, true} {
			seen := map[string]bool{}
			at, steps := stores[0], 0
			for cursor := at.step(0, ofSet, seen); cursor != 0; cursor = at.step(cursor, ofSet, seen) {
				if cursor >= 1<<53 {
					t.Fatalf("a client that reads cursor %d as a double gets another number", cursor)
				}
				if at = stores[rng.IntN(2)]; steps > 20 && round%2 == 0 {
					at = stores[2] // the node of another order is the master from now on
				}
				if steps++; steps%4 == 0 {
					at.change()
				}
			}
			for i := range stay {
				if !seen[fmt.Sprint("stay", i)] {
					t.Fatalf("round %d, of a set %v: stay%d of %d was not returned", round, ofSet, i, stay)
				}
			}
		}
	}
}

func TestScanOrderStaysWithTheStore(t *testing.T) {
	s, order := newTestStore(t), NewScanOrder()
	s.SetScanOrder(order)
	fill(s, 100)
	s.SetScanOrder(NewScanOrder())
	if s.ScanOrder() != order || !s.DB(0).Has(keyName(nil, 7)) {
		t.Error("the order was replaced while there were keys")
	}
	s.FlushAll()
	fill(s, 100)
	other := newTestStore(t)
	other.SetScanOrder(order)
	fill(other, 100)
	var here, there string
	s.DB(0).Each(func(key []byte, _ Type) bool { here += string(key); return true })
	other.DB(0).Each(func(key []byte, _ Type) bool { there += string(key); return true })
	if here != there {
		t.Error("after FlushAll the order is another one")
	}
	if got := s.Position(uint64(5)); got != 0 {
		t.Errorf("the cursor 5 of a node without an order means position %d", got)
	}
}
