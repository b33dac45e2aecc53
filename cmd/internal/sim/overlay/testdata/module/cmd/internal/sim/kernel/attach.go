package kernel

import (
	"runtime"
	"syscall"
	"time"
)

// init connects the kernel to the names that the overlay adds to the standard library.
func init() {
	scheduler, hostCall = runtime.Simulator{}, syscall.SimHost
	syscall.SimKernel, syscall.SimPoller = SystemCall, Poller{}
	advanceClock = func(seconds int64) { time.SimSkipped += seconds }
}
