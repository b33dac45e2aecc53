package logqueue

import (
	"bytes"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// slowSink checks that the numbered lines and the reports of dropped ones leave no gap.
type slowSink struct {
	t           *testing.T
	delay, next atomic.Int64
}

func (s *slowSink) Write(text []byte) (int, error) {
	time.Sleep(time.Duration(s.delay.Load()))
	number, dropped, isReport := strings.Cut(string(bytes.TrimSpace(text)), "dropped=")
	if isReport {
		n, _ := strconv.ParseInt(dropped, 10, 64)
		s.next.Add(n)
	} else if want := fmt.Sprint(s.next.Add(1) - 1); number != want {
		s.t.Errorf("line %s, want %s", number, want)
	}
	return len(text), nil
}

func TestQueue(t *testing.T) {
	for name, c := range map[string]struct {
		lines                int64
		delay, pause, waited time.Duration
		keepsUp              bool
	}{
		"burst":      {3000, 50 * time.Microsecond, 0, time.Second, true},
		"busy cores": {4, 10 * time.Millisecond, 0, maxBudget, true},
		"slow":       {1000, 10 * time.Millisecond, 11 * time.Millisecond, 500 * time.Millisecond, false},
		"overrun":    {5000, 10 * time.Millisecond, time.Millisecond, 300 * time.Millisecond, false},
		"hung":       {3000, time.Hour, time.Millisecond, maxBudget, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				sink := &slowSink{t: t}
				sink.delay.Store(int64(c.delay))
				q, began := New(sink, slog.New(slog.NewTextHandler(sink, nil))), time.Now()
				for i := range c.lines {
					fmt.Fprintf(q, "%1000d\n", i)
					if c.keepsUp && sink.next.Load() <= i {
						t.Fatalf("a panic would lose line %d", i)
					}
					time.Sleep(c.pause)
				}
				if waited := time.Since(began) - time.Duration(c.lines)*c.pause; waited > c.waited {
					t.Errorf("the caller has waited %v", waited)
				}
				q.mu.Lock()
				if q.size > maxBytes {
					t.Errorf("%d bytes wait", q.size)
				}
				q.mu.Unlock()
				began = time.Now()
				if q.Flush(); time.Since(began) > flushLimit {
					t.Errorf("an exit waits %v", time.Since(began))
				}
				sink.delay.Store(1)
				time.Sleep(time.Hour)
				if fmt.Fprintln(q, c.lines); sink.next.Load() != c.lines+1 {
					t.Errorf("after the recovery, %d lines are accounted for", sink.next.Load())
				}
			})
		})
	}
}
