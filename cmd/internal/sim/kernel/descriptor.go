package kernel

import "golang.org/x/sys/unix"

// object is what a descriptor refers to.
type object interface {
	read(call) int
	write(call) int
	close()
}

// description is an open object. Duplicates of a descriptor share it.
type description struct {
	object     object
	flags      int
	references int
}

// firstDescriptor follows the standard streams, which are the host's.
const firstDescriptor = 3

func (p *Process) open(o object, flags int) (fd int) {
	return p.install(&description{object: o, flags: flags})
}

// install takes the lowest free number, as Linux does. A descriptor that is used after it was closed therefore hits
// another object.
func (p *Process) install(d *description) (fd int) {
	for fd = firstDescriptor; p.object(fd) != nil; {
		fd++
	}
	for len(p.descriptors) <= fd {
		p.descriptors = append(p.descriptors, nil)
	}
	p.descriptors[fd] = d
	d.references++
	return fd
}

// object returns nil if the descriptor is not open.
func (p *Process) object(fd int) object {
	if fd < 0 || fd >= len(p.descriptors) || p.descriptors[fd] == nil {
		return nil
	}
	return p.descriptors[fd].object
}

func (p *Process) close(fd int) int {
	if p.object(fd) == nil {
		return fail(unix.EBADF)
	}
	d := p.descriptors[fd]
	p.descriptors[fd] = nil
	if d.references--; d.references == 0 {
		d.object.close()
	}
	return 0
}

func fcntl(c call) int {
	if c.object(c.int(0)) == nil {
		return fail(unix.EBADF)
	}
	switch d := c.descriptors[c.int(0)]; c.int(1) {
	case unix.F_DUPFD_CLOEXEC:
		return c.install(d)
	case unix.F_GETFL:
		return d.flags
	case unix.F_SETFL:
		d.flags = c.int(2)
	}
	return 0
}
