package sock

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// MaxVector is the maximum number of byte slices that one call of WriteVector writes.
const MaxVector = 64

// WriteVector is like Write for the concatenation of pieces. It does not allocate.
func WriteVector(fd int, pieces [][]byte) (int, error) {
	const flags = unix.MSG_DONTWAIT | unix.MSG_NOSIGNAL
	var vector [MaxVector]unix.Iovec
	pieces, size := pieces[:min(len(pieces), MaxVector)], 0
	for i, p := range pieces {
		vector[i].Base = unsafe.SliceData(p)
		vector[i].SetLen(len(p))
		size += len(p)
	}
	message := unix.Msghdr{Iov: &vector[0]}
	message.SetIovlen(len(pieces))
	raceSend(pieces...)
	var n uintptr
	var errno unix.Errno
	if size <= maxUnannounced {
		n, _, errno = unix.RawSyscall(unix.SYS_SENDMSG, uintptr(fd), uintptr(unsafe.Pointer(&message)), flags)
	} else {
		n, _, errno = unix.Syscall(unix.SYS_SENDMSG, uintptr(fd), uintptr(unsafe.Pointer(&message)), flags)
	}
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
