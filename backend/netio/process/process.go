// Package process detects that another process on the same machine has exited, which is stronger evidence
// than a timeout. A process name consists of the kernel's boot ID, the PID namespace and the PID. The empty
// name means that the process cannot be identified.
package process

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Name returns an identifier of this process in the form "boot ID/PID namespace/PID", or "" if /proc
// cannot be read.
func Name() string {
	here := place()
	if here == "" {
		return ""
	}
	return fmt.Sprintf("%s/%d", here, os.Getpid())
}

// place returns the boot ID and the PID namespace of this process.
func place() string {
	boot, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	space, err := os.Readlink("/proc/self/ns/pid")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(boot)) + "/" + space
}

// Gone reports whether the named process is known to have exited. It returns false if the process is on
// another machine or its PID was reused.
func Gone(name string) bool {
	i := strings.LastIndexByte(name, '/')
	pid, err := strconv.Atoi(name[i+1:])
	if i < 0 || err != nil || pid <= 0 || name[:i] != place() {
		return false
	}
	return errors.Is(unix.Kill(pid, 0), unix.ESRCH)
}
