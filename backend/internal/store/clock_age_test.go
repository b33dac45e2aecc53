package store

import (
	"fmt"
	"testing"
)

// passTenYears calls check after each day. Key "used" is read every day, and "idle" never.
func passTenYears(s *Store, check func(days int)) {
	db := s.DB(1)
	for days := 1; days <= 3653; days++ {
		db.Get(b("used"))
		s.SetNow(s.Now() + daySeconds*1000)
		for range 8 {
			s.AgeClocks()
		}
		check(days)
	}
}

func TestIdleKeyNeverSeemsRecent(t *testing.T) {
	s := newTestStore(t)
	db := s.DB(1)
	db.Set(b("idle"), b("v"), NoExpire)
	db.Set(b("used"), b("v"), NoExpire)
	passTenYears(s, func(days int) {
		idle, _ := db.Idle(b("idle"))
		used, _ := db.Idle(b("used"))
		if idle != int64(min(days*daySeconds, maxIdleSeconds)) || used != daySeconds {
			t.Fatalf("after %d days, the keys are idle for %d s and %d s", days, idle, used)
		}
	})
}

func TestIdleKeyNeverRegainsItsCounter(t *testing.T) {
	for _, decay := range []int{0, 1, 1000, 7 * dayMinutes, maxIdleMinutes} {
		s := newTestStore(t)
		s.SetEviction(Eviction{Order: LFU, Samples: 5, DecayTime: decay})
		db := s.DB(1)
		db.Set(b("idle"), b("v"), NoExpire)
		db.SetFrequency(b("idle"), lfuMax)
		passTenYears(s, func(days int) {
			want := lfuMax
			if decay > 0 {
				want = max(lfuMax-days*dayMinutes/decay, 0)
			}
			if got, _ := db.Frequency(b("idle")); got != want {
				t.Fatalf("lfu-decay-time %d: after %d days, the counter is %d, want %d", decay, days, got, want)
			}
		})
	}
}

func TestAgeClocksReachesEveryKeyInADay(t *testing.T) {
	const keys = 5 * keysPerAgeStep
	s := newTestStore(t)
	db := s.DB(0)
	for i := range keys {
		db.Set(b(fmt.Sprint(i)), b("v"), NoExpire)
	}
	s.SetNow(s.Now() + 190*daySeconds*1000)
	for range daySeconds {
		s.AgeClocks()
	}
	s.SetNow(s.Now() + 10*daySeconds*1000)
	for i := range keys {
		if idle, _ := db.Idle(b(fmt.Sprint(i))); idle != maxIdleSeconds {
			t.Fatalf("key %d is idle for %d s", i, idle)
		}
	}
}
