package repl

import (
	"errors"
	"io"
	"testing"
	"time"
)

func TestRetries(t *testing.T) {
	const ms = time.Millisecond
	snapshot, stream := &refusal{error: errors.New("snapshot")}, &refusal{errors.New("stream"), true}
	r := retries{least: 5 * ms, most: time.Second}
	for i, step := range []struct {
		outcome
		pause time.Duration
		full  bool
	}{
		{outcome{err: io.EOF}, 5 * ms, false},
		{outcome{err: io.EOF}, 10 * ms, false},
		{outcome{err: stream}, time.Second, false},
		{outcome{err: stream}, 2 * time.Second, true},
		{outcome{err: ErrAskAgain, took: time.Minute}, 5 * ms, true},
		{outcome{err: snapshot, took: time.Hour}, 4 * time.Second, false}, // a long transfer is no success
		{outcome{err: io.EOF}, 10 * ms, false},
		{outcome{err: stream, streamed: time.Second}, 8 * time.Second, true}, // nor is a short stream
		{outcome{err: snapshot}, 16 * time.Second, false},
		{outcome{err: snapshot}, refusalMost, false},
		{outcome{err: snapshot}, refusalMost, false},
		{outcome{err: stream, streamed: time.Hour}, time.Second, false},
	} {
		if pause := r.after(step.outcome); pause != step.pause || r.full != step.full {
			t.Errorf("step %d: pause %v, full resync %v; want %v, %v", i, pause, r.full, step.pause, step.full)
		}
	}
}
