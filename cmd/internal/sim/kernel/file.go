package kernel

import (
	"bytes"
	"io"
	"io/fs"
	"math/rand/v2"
	"time"

	"golang.org/x/sys/unix"
)

// file is an open file or directory of the host.
type file struct {
	fd          int
	inode       *inode
	failedSyncs int // those of the inode that it has reported, or that preceded it
}

func openFile(c call) int {
	c = c.resolve(0)
	i, fd, flags := c.inode(), c.host(), c.int(2)
	switch {
	case fd < 0:
		return fd
	case flags&unix.O_TMPFILE == unix.O_TMPFILE:
		i = newInode(c.with(0, fd).withPath(1, "").hostStat())
	case i == nil:
		i = c.created()
	case flags&unix.O_TRUNC != 0:
		i.wrote(write{})
	}
	return c.open(&file{fd, i, i.failedSyncs}, flags)
}

func (f *file) forward(c call) int { return c.with(0, f.fd).host() }

func (f *file) read(c call) int {
	if f.inode.readFaults > 0 {
		return fail(unix.EIO)
	}
	return f.forward(c)
}

func (f *file) write(c call) int {
	if c.diskFaults > 0 {
		return fail(unix.ENOSPC)
	}
	n, offset := f.forward(c), c.int(3)
	if c.trap != unix.SYS_PWRITE64 {
		offset = f.forward(call{trap: unix.SYS_LSEEK}.with(2, io.SeekCurrent)) - n
	}
	if n > 0 && c.trap == unix.SYS_WRITEV {
		f.inode.wrote(write{offset, gather(argument[unix.Iovec](c, 1), c.int(2))[:n]})
	} else if n > 0 {
		f.inode.wrote(write{offset, bytes.Clone(c.bytes(1)[:n])})
	}
	return n
}

func (f *file) truncate(c call) int {
	result := f.forward(c)
	if result == 0 {
		f.inode.wrote(write{offset: c.int(1)})
	}
	return result
}

// sync makes durable what has preceded its start. Each open file learns of a failure once.
func (f *file) sync(c call) int {
	d, i := c.machine.disk, f.inode
	writes, names := i.written(), d.journal.last
	d.wait()
	time.Sleep(rand.N(2 * time.Millisecond))
	if d.syncFaults > 0 {
		i.settle(writes, noSector)
		i.failedSyncs++
	} else {
		i.settle(writes, allSectors)
		d.journal.sync(i, names)
	}
	if f.failedSyncs != i.failedSyncs {
		f.failedSyncs = i.failedSyncs
		return fail(unix.EIO)
	}
	return 0
}

func (f *file) chmod(c call) int {
	f.inode.mode = fs.FileMode(c.int(1)).Perm()
	return f.forward(c)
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
