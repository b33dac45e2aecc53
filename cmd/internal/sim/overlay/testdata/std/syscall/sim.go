package syscall

import (
	"internal/runtime/syscall/linux"
	"unsafe"
)

// SimKernel handles the system calls of simulated processes. It gets each argument as a number and as a pointer,
// because only a pointer stays valid when the caller's stack grows. A negative result is an error number.
var SimKernel func(trap uintptr, numbers [6]uintptr, pointers [6]unsafe.Pointer) int

// SimPoller replaces Go's network poller for simulated processes. It is here because only the standard library may
// import internal/poll.
var SimPoller interface {
	Open(fd uintptr) (handle uintptr, errno int)
	Close(handle uintptr)
	Unblock(handle uintptr)
	Reset(handle uintptr, mode int) int
	Wait(handle uintptr, mode int) int
	SetDeadline(handle uintptr, nanoseconds int64, mode int)
}

//go:nosplit
func simCall(trap uintptr, numbers [6]uintptr) (r1, r2 uintptr, err Errno) {
	var pointers [6]unsafe.Pointer
	for i := range numbers {
		if numbers[i] >= 4096 { // the runtime rejects smaller pointers
			pointers[i] = unsafe.Pointer(numbers[i])
		}
	}
	result := SimKernel(trap, numbers, pointers)
	if result < 0 {
		return ^uintptr(0), 0, Errno(-result)
	}
	return uintptr(result), 0, 0
}

// SimHost passes a call on to the real kernel.
func SimHost(trap uintptr, n [6]uintptr, pointers [6]unsafe.Pointer) int {
	for i, p := range pointers {
		if p != nil {
			n[i] = uintptr(p)
		}
	}
	result, _, errno := linux.Syscall6(trap, n[0], n[1], n[2], n[3], n[4], n[5])
	if errno != 0 {
		return -int(errno)
	}
	return int(result)
}
