package main

import (
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"holdfast/backend"
)

// logCrashes logs fatal signals sent by another process, in the wording that Redis tools expect. It then
// raises the signal again, so that the Go runtime prints all goroutine stacks to standard error.
func logCrashes(log *slog.Logger, flush func()) (stop func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGABRT, syscall.SIGSEGV, syscall.SIGBUS, syscall.SIGFPE, syscall.SIGILL)
	go func() {
		for sig := range signals {
			number := sig.(syscall.Signal)
			log.Error(fmt.Sprintf("Holdfast %s crashed by signal: %d", backend.Version, number))
			flush()
			signal.Reset(sig)
			_ = syscall.Kill(os.Getpid(), number)
		}
	}()
	return func() {
		signal.Stop(signals)
		close(signals)
	}
}
