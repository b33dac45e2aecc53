package pacing

import (
	"testing"
	"testing/synctest"
	"time"
)

const stepTime = 50 * time.Microsecond

// turn does one turn of a job that never ends, and returns its number of steps.
func turn(p *Pacer, commands time.Duration, share int) (steps int) {
	p.Begin(commands, share)
	p.Repeat(func() (more bool) {
		time.Sleep(stepTime)
		steps++
		return true
	})
	return steps
}

// Commands of one length run back to back, and the job gets the lock only between two of them.
func TestJobGetsItsShareBesideAnyCommands(t *testing.T) {
	for _, length := range []time.Duration{0, time.Millisecond, 20 * time.Millisecond, 150 * time.Millisecond} {
		for _, share := range []int{1, 25, 50, MaxShare} {
			synctest.Test(t, func(t *testing.T) {
				var commands, worked time.Duration
				p, began := New(0), time.Now()
				for worked < 50*time.Millisecond || commands < 20*length && share == 1 {
					worked += time.Duration(turn(p, commands, share)) * stepTime
					ended := time.Now()
					p.Rest(p.End())
					if length > 0 {
						held := time.Since(ended).Truncate(length) + length
						time.Sleep(held - time.Since(ended))
						commands += held
					}
				}
				worked += time.Duration(turn(p, commands, share)) * stepTime
				got := 100 * worked.Seconds() / time.Since(began).Seconds()
				if got < 0.95*float64(share) || got > 1.1*float64(share) {
					t.Errorf("beside commands of %v, a job with a share of %d%% got %.1f%%", length, share, got)
				}
			})
		}
	}
}

func TestLengthOfATurn(t *testing.T) {
	for _, c := range []struct {
		name             string
		commands, rested time.Duration
		share            int
		want             time.Duration
	}{
		{"no commands", 0, 0, 25, MinTurn},
		{"short commands during a rest", 5 * time.Millisecond, 6 * time.Millisecond, 25, MinTurn},
		{"a script", 30 * time.Millisecond, 0, 25, MinTurn + 10*time.Millisecond},
		{"a script that outlasts a rest", 36 * time.Millisecond, 6 * time.Millisecond, 25, MinTurn + 10*time.Millisecond},
		{"a job that never rests", time.Millisecond, 0, 100, MinTurn + 3*time.Millisecond},
		{"a very long script", time.Minute, 0, 25, MaxTurn},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := New(time.Hour)
			p.Rested(c.rested)
			for _, want := range []time.Duration{c.want, MinTurn} { // the second turn has earned nothing
				if got := time.Duration(turn(p, time.Hour+c.commands, c.share)) * stepTime; got != want {
					t.Errorf("%s: a turn of %v, want %v", c.name, got, want)
				}
			}
		})
	}
}
