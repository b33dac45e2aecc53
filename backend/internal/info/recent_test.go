package info

import (
	"testing"
	"time"
)

func TestRecent(t *testing.T) {
	var r Recent
	now, total := time.Now(), uint64(0)
	for _, step := range []struct {
		name       string
		samples    int
		every      time.Duration
		each, want uint64
	}{
		{"no sample", 0, 0, 0, 0},
		{"just started", 1, time.Millisecond, 7, 7},
		{"steady", 25, time.Second, 5, 50},
		{"idle for a while", 6, time.Second, 0, 20},
		{"idle", 4, time.Second, 0, 0},
		{"frozen", 1, time.Minute, 5, 0},
		{"thawed", 2, time.Second, 1, 2},
	} {
		for range step.samples {
			r.Sample(total, now)
			now, total = now.Add(step.every), total+step.each
		}
		if got := r.Rise(total, now); got != step.want {
			t.Errorf("%s: a rise of %d, want %d", step.name, got, step.want)
		}
	}
}
