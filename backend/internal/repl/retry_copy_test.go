package repl

import (
	"io"
	"testing"
	"time"
)

func TestRetriesOfACopy(t *testing.T) {
	const ms = time.Millisecond
	r := retries{least: 5 * ms, most: time.Second}
	for i, step := range []struct {
		outcome
		pause time.Duration
	}{
		{outcome{err: errCopyFailed, took: time.Hour}, 5 * ms},
		{outcome{err: errCopyFailed}, 4 * time.Second},
		{outcome{err: io.EOF}, 10 * ms},
		{outcome{err: errCopyFailed}, 16 * time.Second},
		{outcome{err: errCopyFailed, took: time.Minute}, 2 * time.Minute},
		{outcome{err: errCopyFailed}, copyMost},
	} {
		if pause := r.after(step.outcome); pause != step.pause {
			t.Errorf("step %d: pause %v, want %v", i, pause, step.pause)
		}
	}
}
