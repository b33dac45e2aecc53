package load

import "testing"

func TestSkewPrefersLowKeys(t *testing.T) {
	const keys, draws = 1000, 10_000
	for skew, want := range map[float64][2]int{0: {50, 200}, 1.1: {4000, 6000}} {
		key := keySource(&Options{Keyspace: keys, Skew: skew}, 1)
		low := 0
		for range draws {
			if k := key(); k >= keys {
				t.Fatalf("skew %v: key %d is outside the keyspace", skew, k)
			} else if k < keys/100 {
				low++
			}
		}
		if low < want[0] || low > want[1] {
			t.Errorf("skew %v: %d of %d draws hit the lowest 1 %% of the keys, want %v", skew, low, draws, want)
		}
	}
}
