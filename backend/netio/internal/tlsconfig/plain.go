package tlsconfig

import (
	"crypto/tls"
	"net"
	"os"
	"strconv"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// policy is the resolver.Policy of a Group.
type policy struct{ g *Group }

func (policy) Get(string) (*tls.ClientSessionState, bool) { return nil, false }
func (policy) Put(string, *tls.ClientSessionState)        {}
func (p policy) Optional() bool                           { return p.g.optional() }
func (p policy) AdmitPlain(conn net.Conn) bool            { return p.g.plain.addIf(p.g.optional, conn) }

func (p policy) Failed(addr string, err error) error {
	err = advised(err)
	if news(addr, err) {
		p.g.log.Warn("Cannot connect to another component with TLS: "+err.Error(), "addr", addr)
	}
	return err
}

// plainSockets remembers the connections that tls-group-optional has allowed, so that they can be ended. It knows them
// by inode, because a socket moves between owners and descriptors: from a net.Conn to an event loop, and from there
// to a replica's feed. Each owner then sees an ordinary end of the connection.
type plainSockets struct {
	mu     sync.Mutex
	inodes map[uint64]bool
	open   int // how many were open when the closed ones were last forgotten
}

// addIf remembers conn if allowed, which it calls under the lock so that endUnless misses no connection.
func (p *plainSockets) addIf(allowed func() bool, conn net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	socket, ok := conn.(syscall.Conn)
	if !ok || !allowed() {
		return false
	}
	if p.inodes == nil || len(p.inodes) > 2*p.open+1024 {
		p.inodes = p.each(func(int) {})
		p.open = len(p.inodes)
	}
	raw, err := socket.SyscallConn()
	return err == nil && raw.Control(func(fd uintptr) { p.inodes[inodeOf(int(fd))] = true }) == nil
}

// endUnless shuts down all remembered connections unless they are allowed, and returns their number.
func (p *plainSockets) endUnless(allowed func() bool) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.inodes) == 0 || allowed() {
		return 0
	}
	defer clear(p.inodes)
	return len(p.each(func(fd int) { _ = unix.Shutdown(fd, unix.SHUT_RDWR) }))
}

// each calls f with a descriptor of each remembered socket that is still open, and returns their inodes.
func (p *plainSockets) each(f func(fd int)) map[uint64]bool {
	open := map[uint64]bool{}
	entries, _ := os.ReadDir("/proc/self/fd")
	for _, e := range entries {
		fd, _ := strconv.Atoi(e.Name())
		if !p.inodes[inodeOf(fd)] {
			continue
		}
		// The owner may close fd at any time, and another connection may get the number. A duplicate stays what it is.
		if own, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0); err == nil {
			if inode := inodeOf(own); p.inodes[inode] {
				open[inode] = true
				f(own)
			}
			unix.Close(own)
		}
	}
	return open
}

// inodeOf returns the inode of a socket, or 0 if fd is none.
func inodeOf(fd int) uint64 {
	var s unix.Stat_t
	if unix.Fstat(fd, &s) != nil || s.Mode&unix.S_IFMT != unix.S_IFSOCK {
		return 0
	}
	return s.Ino
}
