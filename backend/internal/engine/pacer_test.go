package engine

import (
	"testing"
	"testing/synctest"
	"time"
)

const testStep, testSteps = 100 * time.Microsecond, 100

func TestRestKeepsWorkToAThirdMoreThanItsShare(t *testing.T) {
	const work = testStep * testSteps
	for percent, want := range map[int]time.Duration{15: 5 * work, 25: 3 * work, 75: work, 100: work} {
		synctest.Test(t, func(t *testing.T) {
			p, began := NewPacer(), time.Now()
			for range testSteps {
				time.Sleep(testStep)
				p.Rest(percent)
			}
			if took := time.Since(began); took != want || p.Worked() != work {
				t.Errorf("at %d%%, %v of work took %v, want %v in %v", percent, p.Worked(), took, work, want)
			}
		})
	}
}

// Steps that are each too short to earn a rest add up, and the time between them changes nothing.
func TestRestAfterCountsOnlyTheSteps(t *testing.T) {
	for _, between := range []time.Duration{0, time.Second} {
		synctest.Test(t, func(t *testing.T) {
			var p Pacer
			var rested time.Duration
			for range testSteps {
				time.Sleep(between + testStep)
				began := time.Now()
				p.RestAfter(testStep, 25)
				rested += time.Since(began)
			}
			if want := 2 * testStep * testSteps; rested != want {
				t.Errorf("with %v between the steps, the rests took %v, want %v", between, rested, want)
			}
		})
	}
}
