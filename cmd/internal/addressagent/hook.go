package addressagent

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"

	"holdfast/cmd/internal/child"
	"holdfast/cmd/internal/poll"
)

const (
	hookTimeout   = time.Minute
	hookRetry     = time.Second
	failureCounts = 10 * time.Second // how long a failed take is an obstacle, so that another machine gets its turn
)

// hook runs floating-address-hook in the background, one call at a time. Only check is safe for concurrent use.
type hook struct {
	path    string // "" if there is no hook
	addr    netip.Addr
	log     *slog.Logger
	idle    chan struct{} // closed when the latest call has ended
	failure atomic.Pointer[hookFailure]
}

type hookFailure struct {
	err error
	at  time.Time
}

func newHook(path string, addr netip.Addr, log *slog.Logger) *hook {
	h := &hook{path: path, addr: addr, log: log, idle: make(chan struct{})}
	close(h.idle)
	return h
}

func (h *hook) check() error {
	if _, err := exec.LookPath(h.path); err != nil {
		return fmt.Errorf("cannot run floating-address-hook (%w): name a program that the user of holdfast serve may execute", err)
	}
	if f := h.failure.Load(); f != nil && time.Since(f.at) < failureCounts {
		return f.err
	}
	return nil
}

// take calls the hook until it succeeds, and then closes taken. The end of ctx kills it, or it might take the
// address from the next holder.
func (h *hook) take(ctx context.Context) (taken chan struct{}) {
	taken = make(chan struct{})
	h.enqueue(func() {
		for ; ctx.Err() == nil; poll.Sleep(ctx, hookRetry) {
			if err := h.run(ctx, "take"); err == nil {
				h.failure.Store(nil)
				close(taken)
				return
			} else if ctx.Err() == nil {
				h.log.Warn(err.Error())
				h.failure.Store(&hookFailure{err, time.Now()})
			}
		}
	})
	return taken
}

func (h *hook) release() {
	h.enqueue(func() {
		if err := h.run(context.Background(), "release"); err != nil {
			h.log.Warn(err.Error())
		}
	})
}

func (h *hook) enqueue(call func()) {
	previous, done := h.idle, make(chan struct{})
	h.idle = done
	go func() {
		defer close(done)
		<-previous
		call()
	}()
}

func (h *hook) run(ctx context.Context, verb string) error {
	if h.path == "" {
		return nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, hookTimeout, fmt.Errorf("it took longer than %v", hookTimeout))
	defer cancel()
	cmd := exec.Command(h.path, verb, h.addr.String())
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	p, err := child.Unprivileged.Start(cmd)
	if err == nil {
		select {
		case <-p.Done():
			err = p.Err()
		case <-ctx.Done():
			_ = syscall.Kill(-p.PID, syscall.SIGKILL) // with the programs that it has started
			_ = p.Signal(syscall.SIGKILL)             // it may have left its group
			<-p.Done()
			err = context.Cause(ctx)
		}
	}
	if err != nil {
		return fmt.Errorf("floating-address-hook has failed (%s: %w): see its output in the log of holdfast serve", cmd, err)
	}
	return nil
}
