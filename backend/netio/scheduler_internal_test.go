package netio

import (
	"context"
	"log/slog"
	"testing"

	"golang.org/x/sys/unix"
)

func TestSchedulerLeavesTheNormalPolicyBehind(t *testing.T) {
	s := &Scheduler{log: slog.Default(), policy: unix.SCHED_BATCH}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if s.Run(ctx); s.policy != unix.SCHED_NORMAL {
		t.Errorf("the policy is %d after Run", s.policy)
	}
}
