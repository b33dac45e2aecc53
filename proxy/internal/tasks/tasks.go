// Package tasks owns the background goroutines of a proxy.
package tasks

import (
	"context"
	"sync"
)

// Group is a set of goroutines that end together.
type Group struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// New returns an empty group.
func New() *Group {
	ctx, cancel := context.WithCancel(context.Background())
	return &Group{ctx: ctx, cancel: cancel}
}

// Go runs task in a goroutine. Its context is done after Stop.
func (g *Group) Go(task func(context.Context)) { g.running.Go(func() { task(g.ctx) }) }

// Context returns the context that Stop cancels.
func (g *Group) Context() context.Context { return g.ctx }

// Stop tells the goroutines to end.
func (g *Group) Stop() { g.cancel() }

// Wait waits until they have ended.
func (g *Group) Wait() { g.running.Wait() }

// TrySend sends v unless the channel is full.
func TrySend[T any](to chan<- T, v T) {
	select {
	case to <- v:
	default:
	}
}
