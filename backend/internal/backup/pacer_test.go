package backup

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPacerKeepsItsRateUntilUrgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		urgent := false
		p := pacer{urgent: func() bool { return urgent }}
		expect := func(when string, want time.Duration) {
			began := time.Now()
			for range 1000 {
				p.pace(1, 100)
			}
			if took := time.Since(began); took != want {
				t.Errorf("%s, the bytes took %v, want %v", when, took, want)
			}
		}
		expect("at first", 10*time.Second)
		time.Sleep(time.Minute)
		expect("after a delay", 10*time.Second)
		urgent = true
		expect("while urgent", 0)
		urgent = false
		expect("afterwards", 0)
	})
}
