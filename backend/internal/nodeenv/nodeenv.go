// Package nodeenv provides the services that all subsystems of a node share: the configuration, the
// logger, the engine lock and background goroutines. It gives no access to data or to clients.
package nodeenv

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"holdfast/backend/internal/enginelock"
	"holdfast/conf"
)

// Env holds the configuration, logger, data lock and background tasks of a node. Each of the node's
// subsystems embeds it.
type Env struct {
	Settings *conf.Settings[conf.NodeConfig]
	Log      *slog.Logger
	Mu       *enginelock.Lock
	Tasks    *Tasks
}

// Config returns the current configuration. It is safe for concurrent use.
func (e *Env) Config() *conf.NodeConfig { return e.Settings.Config() }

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
