package netio

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"holdfast/conf"
)

// Scheduler applies the policy of Batch only while the process receives many commands at a time, and the cores have
// time to spare. Under a light load the policy saves nothing, and beside processes that never sleep each request would
// wait milliseconds for a core. The methods of a nil Scheduler do nothing.
type Scheduler struct {
	log    *slog.Logger
	shared atomic.Int64  // commands that have arrived behind another one since the last Adjust
	wake   chan struct{} // tells Run that there may be a load

	cores    idleCores
	adjusted time.Time
	policy   uint32
	failed   bool
}

// batchRate is how many commands a second must arrive behind another one for a Scheduler to select SCHED_BATCH.
const batchRate = 10_000

// adjustsPerSecond is the pace of Run under load.
const adjustsPerSecond = 20

// NewScheduler returns nil if the process does not have the default policy, because its operator has chosen another.
// It also returns nil if changing the policy may kill the process. That check can start a child process, so it must not
// be left to the first Adjust under load.
func NewScheduler(log *slog.Logger) *Scheduler {
	if err := conf.CheckSystemCall(unix.SYS_SCHED_SETATTR); err != nil {
		log.Info("Running without adaptive scheduling: " + err.Error())
		return nil
	}
	if attr, err := unix.SchedGetAttr(0, 0); err != nil || attr.Policy != unix.SCHED_NORMAL {
		return nil
	}
	return &Scheduler{log: log, wake: make(chan struct{}, 1), adjusted: time.Now(), policy: unix.SCHED_NORMAL}
}

// Count records commands that have arrived together. It is safe for concurrent use.
func (s *Scheduler) Count(commands int) {
	if s != nil && commands > 1 && s.shared.Add(int64(commands-1)) > batchRate/adjustsPerSecond {
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
}

// countReady records connections that were ready together. One behind another counts as several commands, because it
// has saved a wake-up and a write, and may hold a pipeline.
func (s *Scheduler) countReady(connections int) {
	const weight = 5
	s.Count(1 + weight*(connections-1))
}

// Run calls Adjust until ctx is done, for a process that has no periodic task to do so. It sleeps while there is no load.
// It leaves the normal policy behind, because a replaced proxy still relays connections and starts its successors.
func (s *Scheduler) Run(ctx context.Context) {
	for s != nil && !s.failed {
		if s.policy == unix.SCHED_NORMAL {
			select {
			case <-ctx.Done():
			case <-s.wake:
			}
			s.shared.Store(0)
			s.adjusted = time.Now()
		}
		select {
		case <-ctx.Done():
			s.apply(unix.SCHED_NORMAL)
			return
		case <-time.After(time.Second / adjustsPerSecond):
			s.Adjust(time.Now())
		}
	}
}

// Adjust selects the policy for the load since its last call. One goroutine calls it periodically.
func (s *Scheduler) Adjust(now time.Time) {
	if s == nil || s.failed {
		return
	}
	policy := uint32(unix.SCHED_NORMAL)
	if float64(s.shared.Swap(0)) > batchRate*now.Sub(s.adjusted).Seconds() && !s.cores.allBusy(now) {
		policy = unix.SCHED_BATCH
	}
	s.adjusted = now
	s.apply(policy)
}

func (s *Scheduler) apply(policy uint32) {
	if policy != s.policy {
		if err := switchPolicy(s.policy, policy); err != nil { // not fatal: a container may forbid it
			s.log.Warn("Cannot change the scheduling policy: " + err.Error() + "; to silence this, set adaptive-scheduling no in a node, or cpu-scheduling normal in a proxy")
			s.failed = true
		} else {
			s.log.Debug("Changed the scheduling policy", "batch", policy == unix.SCHED_BATCH)
		}
	}
	s.policy = policy
}
