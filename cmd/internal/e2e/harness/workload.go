package harness

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/sim/workload"
)

// Workload runs the clients of the simulation against real processes, and checks the history of their requests.
type Workload struct {
	*workload.Workload
	t     *testing.T
	began time.Time
	stop  func()
}

// StartWorkload starts clients on new keys. Each client pauses for about think between two actions.
func StartWorkload(t *testing.T, seed uint64, think time.Duration, target workload.Target) *Workload {
	mix := workload.Broad(seed, fmt.Sprint("history", LoadID.Add(1), ":"), think)
	w := &Workload{t: t, began: time.Now(), Workload: workload.Start(mix, target)}
	w.stop = sync.OnceFunc(w.Stop)
	t.Cleanup(w.stop)
	return w
}

// AwaitRequests waits until the clients have sent n more requests.
func (w *Workload) AwaitRequests(n int) {
	w.t.Helper()
	want := w.Requests() + n
	testkit.Eventually(w.t, "the workload continues", func() bool { return w.Requests() >= want })
}

// Expect adds a span that begins now, at all endpoints, to one of the facts. A test calls it before a fault.
// Verify ends the span.
func Expect(fact *workload.Spans) { *fact = append(*fact, workload.Span{From: time.Now()}) }

// endExpected ends the spans that Expect has added to the facts. If there were any, the clients then send requests
// that these no longer excuse.
func (w *Workload) endExpected(facts ...workload.Spans) {
	w.t.Helper()
	want := 0
	for _, spans := range facts {
		for i, s := range spans {
			if s.To.IsZero() && s.Endpoint == "" {
				spans[i].To, want = time.Now(), w.Requests()+2500
			}
		}
	}
	Await(w.t, 20*time.Second, "the workload continues after the faults", func() error {
		if missing := want - w.Requests(); missing > 0 {
			w.Burst() // idle clients would take minutes
			return fmt.Errorf("%d requests are missing", missing)
		}
		return nil
	})
}

// Verify stops the clients, and fails the test for each reply that the facts do not explain. Call it when all faults
// have healed and, if the test has called Expect, each endpoint has acknowledged a write again.
//
// A busy machine can stall a process at any time, and so cause failovers. Verify therefore always excuses what these
// may cause: late replies, UNKNOWN, NOTAPPLIED, aborted transactions, closed subscribers, and session reads that
// miss another proxy's writes. It does not excuse a lost or repeated write or message, or a stale fresh read outside
// of f.CutOffs and f.Standby.
func (w *Workload) Verify(f workload.Facts) {
	w.t.Helper()
	w.endExpected(f.CutOffs, f.FullDisks, f.FullMemory, f.Standby)
	w.stop()
	always, ended := workload.Spans{{From: w.began}}, time.Now()
	f.Delays, f.LostLinks, f.Stalls, f.SilentMasters = always, always, always, always
	for at := w.began; at.Before(ended); at = at.Add(time.Second) { // a master may have taken over in any second
		f.Masters = append(f.Masters, workload.Reign{Span: workload.Span{From: at}, Loaded: ended, LeftBehind: f.CutOffs})
	}
	for _, violation := range w.Check(f) {
		w.t.Error(violation)
	}
	w.t.Logf("checked a history of %d requests in %v", w.Requests(), time.Since(ended).Round(time.Millisecond))
}
