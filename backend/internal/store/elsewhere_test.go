package store

import (
	"fmt"
	"math"
	"testing"
)

func TestAccessElsewhereOnlyShortensIdleTime(t *testing.T) {
	s := newTestStore(t)
	db := s.DB(0)
	for ago, want := range map[int64]int64{-5: 0, 0: 0, 30: 30, 200: 100} {
		batch := s.AccessedElsewhere(s.Now() - 1000*ago)
		for i := range 300 {
			key := b(fmt.Sprint(i))
			db.Set(key, key, NoExpire)
			db.SetIdle(key, 100)
			batch.Add(0, key, 0)
			batch.Add(0, b(fmt.Sprint("missing", i)), 0)
		}
		batch.Add(s.Databases(), b("0"), 0)
		batch.Flush()
		for i := range 300 {
			if got, _ := db.Idle(b(fmt.Sprint(i))); got != want {
				t.Fatalf("key %d, read %d s ago, is idle for %d s, want %d", i, ago, got, want)
			}
		}
	}
}

func TestLFUMergeWeighsTheOtherCounter(t *testing.T) {
	for _, c := range []struct {
		n, theirs uint8
		mean      float64
	}{{9, 0, 9}, {5, 6, 6}, {100, 101, 101}, {255, 255, 255}, {105, 6, 105}, {105, 56, 105.5}, {5, 9, 7.9}} {
		const draws = 10_000 // the tolerance is 20 standard deviations
		sum := 0.0
		for range draws {
			sum += float64(lfuMerge(c.n, c.theirs, 10))
		}
		if math.Abs(sum/draws-c.mean) > 0.1 {
			t.Errorf("%+v: the mean is %v", c, sum/draws)
		}
	}
}

func TestKeysStayRecentUnderASlowerClock(t *testing.T) {
	for order, want := range map[Order]uint64{LRU: 0, LFU: lfuMax - lfuInit} {
		s := newTestStore(t)
		s.SetEviction(Eviction{Order: order, DecayTime: 1})
		db, behind := s.DB(0), s.Now()
		s.SetNow(behind + 90_000)
		db.Set(b("k"), b("v"), NoExpire)
		s.SetNow(behind)
		if got := db.score(db.find(b("k"))); got != want {
			t.Errorf("order %d: the score is %d, want %d", order, got, want)
		}
	}
}

func TestUnchangedLevelIsNoRise(t *testing.T) {
	s := newTestStore(t)
	s.SetEviction(Eviction{Order: LFU, LogFactor: 1 << 23})
	a := Accesses{s: s, Levels: true}
	if same, higher := a.merge(250, 250), a.merge(5, 100); same != 250 || higher != 100 {
		t.Errorf("counters %d and %d", same, higher)
	}
}
