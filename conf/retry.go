package conf

import (
	"context"
	"sync"
	"time"
)

// Retrier repeats a write that a full disk has refused, so that freeing space is enough to bring a file up
// to date. It keeps only the latest write. The zero value is ready, and safe for concurrent use.
type Retrier struct {
	mu    sync.Mutex
	timer *time.Timer // starts the next attempt; nil if none is due
}

const retryPause = time.Second

// Do calls write and returns its error. If the disk is full, it calls write again in the background until
// there is space, ctx ends, or Do is called again.
func (r *Retrier) Do(ctx context.Context, write func() error) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.attempt(ctx, write)
}

func (r *Retrier) attempt(ctx context.Context, write func() error) error {
	err := write()
	if r.timer = nil; !isFull(err) {
		return err
	}
	var own *time.Timer
	own = time.AfterFunc(retryPause, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.timer == own && ctx.Err() == nil {
			_ = r.attempt(ctx, write) // the caller of Do has reported the failure
		}
	})
	r.timer = own
	return err
}
