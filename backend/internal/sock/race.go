//go:build race

package sock

import (
	"runtime"
	"syscall"
	"unsafe"
)

// The race detector does not see raw system calls. Package syscall tells the detector, through a
// private variable, that every Write happens before every later successful Read. The functions below
// make zero-length syscall.Write and syscall.Read calls to create those happens-before edges, which
// also works if the peer uses package net.

// raceSend tells the race detector that a raw system call is about to send pieces.
func raceSend(pieces ...[]byte) {
	for _, p := range pieces {
		runtime.RaceReadRange(unsafe.Pointer(unsafe.SliceData(p)), len(p))
	}
	_, _ = syscall.Write(-1, nil)
}

// raceReceived tells the race detector that a raw system call has filled p from the socket fd.
func raceReceived(fd int, p []byte) {
	runtime.RaceWriteRange(unsafe.Pointer(unsafe.SliceData(p)), len(p))
	_, _ = syscall.Read(fd, nil) // a zero-length read never blocks
}
