package engine

import (
	"context"
	"sync"
	"time"
)

// Tasks owns the background goroutines of a node.
type Tasks struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// NewTasks returns an empty set of tasks.
func NewTasks() *Tasks {
	ctx, cancel := context.WithCancel(context.Background())
	return &Tasks{ctx: ctx, cancel: cancel}
}

// Context returns a context that is canceled when the node stops.
func (t *Tasks) Context() context.Context { return t.ctx }

// Cancel tells all tasks to stop.
func (t *Tasks) Cancel() { t.cancel() }

// Canceled reports whether Cancel has been called.
func (t *Tasks) Canceled() bool { return t.ctx.Err() != nil }

// Go runs f in a new goroutine.
func (t *Tasks) Go(f func()) { t.running.Go(f) }

// Wait blocks until all goroutines started by Go have exited.
func (t *Tasks) Wait() { t.running.Wait() }

// Sleep waits for d, or until ctx ends.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err()
}
