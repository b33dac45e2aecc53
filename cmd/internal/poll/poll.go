// Package poll waits for a time or a condition, unless a context ends first.
package poll

import (
	"context"
	"errors"
	"net"
	"os"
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

// Connect calls connect, and repeats it for the duration in HOLDFAST_CONNECT_WAIT, if any, while its dial fails.
// A network policy admits a new pod only some seconds after its start. Earlier releases would refuse a flag.
func Connect(ctx context.Context, connect func() error) error {
	wait, _ := time.ParseDuration(os.Getenv("HOLDFAST_CONNECT_WAIT"))
	for deadline := time.Now().Add(wait); ; {
		err := connect()
		failed, ok := errors.AsType[*net.OpError](err)
		if !ok || failed.Op != "dial" || time.Now().After(deadline) || !Sleep(ctx, time.Second) {
			return err
		}
	}
}
