package aof

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// maxPieces is how many buffers one writev accepts (IOV_MAX).
const maxPieces = 1024

// writePieces writes the pieces in order and returns how many bytes it has written.
func writePieces(f File, pieces [][]byte) (written int64, err error) {
	done := writev(f, pieces)
	written = int64(done)
	for _, p := range pieces {
		skip := min(done, len(p))
		if done -= skip; skip == len(p) {
			continue
		}
		n, err := f.Write(p[skip:])
		if written += int64(n); err != nil {
			return written, err
		}
	}
	return written, nil
}

// writev writes as much of pieces as a single writev system call accepts, and returns the number of
// bytes written. It ignores errors, because the caller gets them when it writes the remainder.
func writev(f File, pieces [][]byte) (written int) {
	file, ok := f.(syscall.Conn)
	if !ok || len(pieces) < 2 {
		return 0
	}
	if raw, err := file.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { written, _ = unix.Writev(int(fd), pieces[:min(len(pieces), maxPieces)]) })
	}
	return max(written, 0)
}
