package kernel

import (
	"math/rand/v2"
	"time"

	"golang.org/x/sys/unix"
)

// file is an open file or directory of the host.
type file struct {
	fd    int
	inode *inode
}

func openFile(c call) int {
	c = c.resolve(0)
	number := c.hostInode()
	fd := c.host()
	if fd < 0 {
		return fd
	}
	if number == 0 {
		number = c.hostInode()
		newInode(number)
	}
	return c.open(&file{fd, inodeOf(number)}, c.int(2))
}

func (f *file) forward(c call) int { return c.with(0, f.fd).host() }
func (f *file) read(c call) int    { return f.forward(c) }

func (f *file) write(c call) int {
	if c.diskFaults > 0 && c.trap != unix.SYS_FTRUNCATE {
		return fail(unix.ENOSPC)
	}
	f.inode.modified = time.Now()
	return f.forward(c)
}

func (f *file) sync(c call) int {
	c.machine.disk.wait()
	time.Sleep(rand.N(2 * time.Millisecond))
	return 0
}

func (f *file) lock(c call) int {
	if c.int(1)&(unix.LOCK_NB|unix.LOCK_UN) == 0 {
		panic("the simulated kernel cannot wait in flock")
	}
	return f.forward(c)
}

func (f *file) stat(c call) int { return translateStat(f.forward(c), argument[unix.Stat_t](c, 1)) }

func (f *file) close() {
	f.forward(call{trap: unix.SYS_FLOCK}.with(1, unix.LOCK_UN)) // the mappings of a killed process remain, and would keep its lock
	f.forward(call{trap: unix.SYS_CLOSE})
}
