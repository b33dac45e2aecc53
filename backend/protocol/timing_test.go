package protocol

import (
	"slices"
	"testing"
	"time"

	"holdfast/backend/resp"
)

// One slow command among many stays visible for a minute, and no longer.
func TestTimingWindow(t *testing.T) {
	var w TimingWindow
	var fresh Timing
	fresh.Add(time.Second, "keys")
	fresh.Add(time.Second/2, "sort")
	for second := range int64(TimingSeconds) {
		fresh.Add(time.Millisecond, "get")
		w.Take(&fresh, time.Unix(second, 0))
	}
	for second, want := range map[int64]Timing{
		59:  {StageCommand, "keys", 62, 2, 1560 * time.Millisecond, time.Second, time.Second},
		60:  {StageCommand, "get", 59, 0, 59 * time.Millisecond, time.Millisecond, 0},
		119: {Stage: StageCommand},
		-1:  {Stage: StageCommand},
	} {
		text := Timings{w.Sum(StageCommand, time.Unix(second, 0))}.InfoLines()
		if got := ParseTimings(resp.ParseInfo(text)); !slices.Equal(got, Timings{want}) {
			t.Errorf("at %d s: got %+v, want %+v", second, got, want)
		}
	}
}
