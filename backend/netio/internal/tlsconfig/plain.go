package tlsconfig

import (
	"crypto/tls"
	"maps"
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
	mu      sync.Mutex
	missed  map[uint64]int // by inode: how many sweeps in a row have not found the socket
	sweepAt int            // the size of missed at which the closed sockets are forgotten
}

// addIf remembers conn if allowed, which it calls under the lock so that endUnless misses no connection.
func (p *plainSockets) addIf(allowed func() bool, conn net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	socket, ok := conn.(syscall.Conn)
	if !ok || !allowed() {
		return false
	}
	if len(p.missed) >= p.sweepAt {
		open, _ := p.sweep(func(int, uint64) {})
		p.sweepAt = len(p.missed) + open + 1024
	}
	raw, err := socket.SyscallConn()
	return err == nil && raw.Control(func(fd uintptr) { p.missed[inodeOf(int(fd))] = 0 }) == nil
}

// endUnless shuts down the remembered connections unless they are allowed, and returns their number. The next call
// finds those that it has missed.
func (p *plainSockets) endUnless(allowed func() bool) (ended int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.missed) == 0 || allowed() {
		return 0, nil
	}
	_, err = p.sweep(func(fd int, inode uint64) {
		// The owner may close fd at any time, and another connection may get the number. A duplicate stays what it is.
		if own, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0); err == nil {
			if inodeOf(own) == inode {
				_ = unix.Shutdown(own, unix.SHUT_RDWR) // fails if the connection has ended already
				delete(p.missed, inode)
				ended++
			}
			unix.Close(own)
		}
	})
	return ended, err
}

// sweep calls f for each remembered socket that it finds open, and counts them. It forgets a socket that it misses
// for the second time, because one that is just moving to another descriptor is missed once.
func (p *plainSockets) sweep(f func(fd int, inode uint64)) (open int, _ error) {
	entries, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return 0, err
	}
	for inode := range p.missed {
		p.missed[inode]++
	}
	for _, e := range entries {
		fd, _ := strconv.Atoi(e.Name())
		if inode := inodeOf(fd); inode != 0 && p.missed[inode] > 0 {
			p.missed[inode] = 0
			open++
			f(fd, inode)
		}
	}
	maps.DeleteFunc(p.missed, func(_ uint64, times int) bool { return times > 1 })
	return open, nil
}

// inodeOf returns the inode of a socket, or 0 if fd is none.
func inodeOf(fd int) uint64 {
	var s unix.Stat_t
	if unix.Fstat(fd, &s) != nil || s.Mode&unix.S_IFMT != unix.S_IFSOCK {
		return 0
	}
	return s.Ino
}
