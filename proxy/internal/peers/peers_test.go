package peers

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/backend/resp"
)

func TestCallersShareOnlyACallThatBeginsAfterThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Shared
		var callers sync.WaitGroup
		var calls, arrived atomic.Int32
		for range 100 {
			callers.Go(func() {
				own, began := arrived.Add(1), time.Now()
				seen := s.Do("list", func() []byte {
					calls.Add(1)
					defer time.Sleep(time.Second)
					return []byte{byte(arrived.Load())}
				})
				if took := time.Since(began); int32(seen[0]) < own || took > time.Second+shareWait {
					t.Errorf("caller %d sees %d callers after %v", own, seen[0], took)
				}
			})
			time.Sleep(time.Millisecond)
		}
		if callers.Wait(); calls.Load() > 3 {
			t.Errorf("%d calls", calls.Load())
		}
	})
}

func TestARoundIsBoundedInTimeAndMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &Peers{Budget: func() int64 { return 5 }, self: enlistment{key: "key"}}
		master := func(_ context.Context, args ...string) (resp.Value, error) {
			p.deliver(args[3], "3", part{"text", "abc"})
			p.deliver(args[3], "4", part{"text", "def"})
			return resp.Parse(resp.AppendCommand(nil, "1", "a", "frozen", "2", "b", "frozen too", "3", "c", "fine", "4", "d", "large"))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		r := p.Ask(ctx, master, Question{}, func() string { return "own" }, func(Result) bool { return false })
		if time.Since(began) != time.Second || len(r.Answers) != 2 || p.held != 0 || !slices.Equal(r.Gaps, []Gap{{"a", "frozen", Silent}, {"b", "frozen too", Silent}, {"d", "large", TooLarge}}) {
			t.Errorf("after %v: %+v, %d bytes held", time.Since(began), r, p.held)
		}
		// This would deadlock if it waited for the frozen proxies.
		p.Ask(t.Context(), master, Question{}, func() string { return "own" }, func(r Result) bool { return len(r.Answers) == 2 })
	})
}
