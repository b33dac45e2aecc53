package kernel

import (
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// findProcess is kill with the signal 0.
func findProcess(c call) int {
	pid := c.int(0)
	switch {
	case c.int(1) != 0:
		panic("the simulated kernel has no signals")
	case !slices.ContainsFunc(c.machine.processes, func(p *Process) bool { return p.pid == pid }):
		return fail(unix.ESRCH)
	}
	return 0
}

func uname(c call) int {
	names := argument[unix.Utsname](c, 0)
	copy(names.Sysname[:], "Linux")
	copy(names.Nodename[:], c.machine.Name)
	return 0
}

// uptime is clock_gettime for CLOCK_BOOTTIME. Package time reads the other clocks from the bubble.
func uptime(c call) int {
	const bootTime = 10 * time.Second
	*argument[unix.Timespec](c, 1) = unix.NsecToTimespec(int64(bootTime + time.Since(c.machine.booted)))
	return 0
}

func resourceLimit(resource int, current *unix.Rlimit) int {
	limit := uint64(unix.RLIM_INFINITY)
	if resource == unix.RLIMIT_NOFILE {
		limit = 1 << 16
	}
	if current != nil {
		*current = unix.Rlimit{Cur: limit, Max: limit}
	}
	return 0
}

func mapMemory(c call) int {
	if c.int(3)&unix.MAP_ANONYMOUS != 0 {
		return c.host()
	}
	scheduler.Checkpoint() // a process that was just killed has no descriptors
	f := c.object(c.int(4)).(*file)
	if f.inode.readFaults > 0 {
		return fail(unix.EIO) // in place of SIGBUS
	}
	return c.with(4, f.fd).host()
}
