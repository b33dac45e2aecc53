package backend

import (
	"context"
	"testing"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/format/aof"
	"holdfast/backend/internal/persist"
)

// A replica whose append-only file makes no progress can still leave its master, and acknowledges nothing.
func TestStoppedLinkDoesNotWaitForTheDisk(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	f := &follower{State: engine.State{Tasks: engine.NewTasks()}}
	context.AfterFunc(ctx, f.Tasks.Cancel)
	if err := f.awaitDisk(new(aof.Log), persist.LagLimit+1); err == nil || ctx.Err() != nil {
		t.Errorf("the wait ended with %v; the deadline: %v", err, ctx.Err())
	}
}
