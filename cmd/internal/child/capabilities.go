package child

import (
	"errors"

	"golang.org/x/sys/unix"

	"holdfast/conf"
)

const networkCapabilities = 1<<unix.CAP_NET_ADMIN | 1<<unix.CAP_NET_RAW

// capabilities returns those of the calling thread, or none if the kernel does not tell.
func capabilities() (header unix.CapUserHeader, sets [2]unix.CapUserData) {
	header.Version = unix.LINUX_CAPABILITY_VERSION_3
	_ = unix.Capget(&header, &sets[0])
	return header, sets
}

// CanManageNetwork reports whether this process has CAP_NET_ADMIN and CAP_NET_RAW.
func CanManageNetwork() bool {
	_, sets := capabilities()
	return sets[0].Effective&networkCapabilities == networkCapabilities
}

// dropNetworkCapabilities takes both from the calling thread and from the programs that it starts.
func dropNetworkCapabilities() {
	header, sets := capabilities()
	if sets[0].Permitted&networkCapabilities == 0 {
		return
	}
	sets[0].Effective &^= networkCapabilities
	sets[0].Permitted &^= networkCapabilities
	sets[0].Inheritable &^= networkCapabilities
	// Without no_new_privs, exec would return them to root, and to an executable with file capabilities.
	if conf.CheckSystemCall(unix.SYS_CAPSET) == nil && errors.Join(unix.Capset(&header, &sets[0]), unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)) == nil {
		return
	}
	// A system call filter forbids capset. The first call suffices for a user, and the second one is for root.
	for _, c := range []uintptr{unix.CAP_NET_ADMIN, unix.CAP_NET_RAW} {
		_ = unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_LOWER, c, 0, 0)
		_ = unix.Prctl(unix.PR_CAPBSET_DROP, c, 0, 0, 0)
	}
}
