package engine

import (
	"context"
	"time"
)

// Signal wakes one goroutine. It needs no lock.
type Signal chan struct{}

// NewSignal returns a Signal that has not been sent.
func NewSignal() Signal { return make(Signal, 1) }

// Send ends the current or the next Wait. It does not block.
func (s Signal) Send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Wait returns after a Send, after d, or when ctx ends.
func (s Signal) Wait(ctx context.Context, d time.Duration) {
	select {
	case <-s:
	case <-time.After(d):
	case <-ctx.Done():
	}
}
