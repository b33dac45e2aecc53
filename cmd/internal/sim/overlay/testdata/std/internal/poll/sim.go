package poll

import (
	"runtime"
	"syscall"
)

// simOpen registers a descriptor with the simulated poller. Outside a simulated process, all I/O blocks.
func simOpen(fd uintptr) (handle uintptr, errno int) {
	if !runtime.SimInProcess() {
		return 0, int(syscall.EPERM)
	}
	return syscall.SimPoller.Open(fd)
}
