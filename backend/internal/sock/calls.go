// Package sock does socket I/O with fewer system calls and thread wake-ups than package net.
//
// The Go runtime adds two costs that matter when small messages follow each other within microseconds.
// Its poller watches every net.Conn, so each packet wakes a thread even if an event loop reads the
// socket. And a system call that is announced to the scheduler may wake the monitor thread, which may
// then pass the caller's processor to yet another thread. Conn avoids the first cost, and Read and
// Write avoid the second.
package sock

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxUnannounced is the largest read or write, in bytes, that uses a raw system call, which does not
// notify the Go scheduler. The garbage collector cannot stop the world during a raw call, so the call
// has to be short.
const maxUnannounced = 64 << 10

// Read is read(2) for a socket. It never blocks: it returns unix.EAGAIN instead.
func Read(fd int, p []byte) (int, error) { return recv(fd, p, unix.MSG_DONTWAIT) }

func recv(fd int, p []byte, flags uintptr) (int, error) {
	n, err := transfer(unix.SYS_RECVFROM, fd, p, flags)
	if err == nil {
		raceReceived(fd, p[:n])
	}
	return n, err
}

// Write is write(2) for a socket. It never blocks: it writes a part of p or returns unix.EAGAIN instead.
func Write(fd int, p []byte) (int, error) {
	raceSend(p)
	return transfer(unix.SYS_SENDTO, fd, p, unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL)
}

func transfer(call uintptr, fd int, p []byte, flags uintptr) (int, error) {
	var n uintptr
	var errno unix.Errno
	data := unsafe.Pointer(unsafe.SliceData(p))
	if flags&unix.MSG_DONTWAIT != 0 && len(p) <= maxUnannounced {
		n, _, errno = unix.RawSyscall6(call, uintptr(fd), uintptr(data), uintptr(len(p)), flags, 0, 0)
	} else {
		n, _, errno = unix.Syscall6(call, uintptr(fd), uintptr(data), uintptr(len(p)), flags, 0, 0)
	}
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
