package process

import (
	"fmt"
	"os"
	"strings"
	"syscall"
)

// ServiceMark is set in the environment of a component that gets SIGTERM when its supervisor dies.
const ServiceMark = "HOLDFAST_CHILD"

var firstParent = os.Getppid()

// Orphaned reports whether this process had such a supervisor, and has lost it.
func Orphaned() bool {
	return os.Getenv(ServiceMark) != "" && (isKilled(firstParent) || os.Getppid() != firstParent)
}

// isKilled reports whether a process has received SIGKILL. It remains the parent until its last thread has ended, which
// may be well after the SIGTERM.
func isKilled(pid int) bool {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, mask, _ := strings.Cut(string(status), "\nShdPnd:")
	var pending uint64
	_, _ = fmt.Sscanf(mask, "%x", &pending)
	return pending&(1<<(syscall.SIGKILL-1)) != 0
}
