// Package poll waits for a time or a condition, unless a context ends first.
package poll

import (
	"context"
	"time"
)

// Sleep returns true after d, or false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// Until calls check, with the given pause between calls, until it returns nil. If ctx ends first, Until returns
// the last error of check.
func Until(ctx context.Context, pause time.Duration, check func() error) error {
	for {
		if err := check(); err == nil || !Sleep(ctx, pause) {
			return err
		}
	}
}
