// Package freeport finds free ports for test servers.
//
// An ephemeral port is not safe for a test server: any outgoing connection or other test can take it
// before the server binds it. This package uses ports below the ephemeral range. Each process reserves
// a block of consecutive ports and hands them out round-robin. Reserving port p also reserves p+10000,
// a node's default control port.
package freeport

import (
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
)

// The port range that is divided into blocks. A process reserves a block by listening on its first port until
// it exits. All control ports are below 32768, where Linux's ip_local_port_range begins. Lower ports
// are left to peerbench.
const (
	first     = 12500
	end       = 22500
	blockSize = 500
	control   = 10000 // offset from a node's port to its control port
)

var block struct {
	sync.Mutex
	claim net.Listener // reserves a range of ports for this process by listening on the first of them; nil until a range is reserved
	base  int
	next  int            // offset within the reserved block at which the next search for a free port starts
	users [blockSize]int // by offset, the number of running tests that were given the port
}

// Port returns a free port on 127.0.0.1 whose control port is also free.
func Port(t testing.TB) int {
	t.Helper()
	return Range(t, 1)
}

// Addr is like Port, but returns host:port.
func Addr(t testing.TB) string {
	t.Helper()
	return addr(Port(t))
}

// Range returns the first of n consecutive free ports. It avoids ports that a running test was given,
// because that test may have stopped its server only for a moment.
func Range(t testing.TB, n int) int {
	t.Helper()
	block.Lock()
	defer block.Unlock()
	if block.claim == nil && !claim() {
		t.Fatal("all blocks of ports are taken")
	}
	at, ok := search(n, false)
	if !ok { // a test that takes more than a block gets its earlier ports again
		at, ok = search(n, true)
	}
	if !ok {
		t.Fatalf("no %d consecutive free ports in the block at %d", n, block.base)
	}
	block.next = at + n
	useUntilEnd(t, block.users[at:at+n])
	return block.base + at
}

// search returns the offset of n consecutive free ports. Offset 0 is the port that reserves the block.
func search(n int, reuse bool) (at int, ok bool) {
	for i := range blockSize {
		at = (block.next + i) % blockSize
		if at > 0 && at+n <= blockSize && (reuse || slices.Max(block.users[at:at+n]) == 0) && allFree(block.base+at, n) {
			return at, true
		}
	}
	return 0, false
}

// useUntilEnd counts t among the users of some ports until it ends. The caller holds the block's lock.
func useUntilEnd(t testing.TB, users []int) {
	add := func(n int) {
		for i := range users {
			users[i] += n
		}
	}
	add(1)
	t.Cleanup(func() {
		block.Lock()
		defer block.Unlock()
		add(-1)
	})
}

func allFree(from, n int) bool {
	for port := from; port < from+n; port++ {
		if !free(port) || !free(port+control) {
			return false
		}
	}
	return true
}

// claim reserves a block of ports for this process by listening on the block's first port. It returns
// false if all blocks are taken.
func claim() bool {
	const blocks = (end - first) / blockSize
	for _, i := range rand.Perm(blocks) {
		block.base = first + i*blockSize
		if block.claim = listen(block.base); block.claim != nil {
			return true
		}
	}
	return false
}

// free reports whether a port is free by binding a socket to it. It deliberately does not listen: a
// child process forked at that moment holds a copy of the socket until exec, and a listening copy
// would accept and then reset the first connection meant for the test server.
func free(port int) bool {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return false
	}
	defer syscall.Close(fd)
	return syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) == nil &&
		syscall.Bind(fd, &syscall.SockaddrInet4{Port: port, Addr: [4]byte{127, 0, 0, 1}}) == nil
}

// listen returns a listener, or nil if the port is in use.
func listen(port int) net.Listener {
	ln, err := net.Listen("tcp", addr(port))
	if err != nil {
		return nil
	}
	return ln
}

func addr(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
