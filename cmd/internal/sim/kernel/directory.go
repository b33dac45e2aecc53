package kernel

import (
	"io/fs"
	"path"

	"golang.org/x/sys/unix"
)

// entry returns the name that the path of a resolved call stands for.
func (c call) entry() entry {
	name := path.Clean(unix.BytePtrToString(argument[byte](c, 1)))
	return entry{c.withPath(1, path.Dir(name)).inode(), path.Base(name)}
}

// created notes that the path of a resolved call is a new file or directory.
func (c call) created() *inode {
	i, e := newInode(c.hostStat()), c.entry()
	i.disk = e.dir.disk
	note(nameChange{subject: i, to: e, creates: true})
	return i
}

func note(n nameChange) {
	if d := n.subject.disk; d != nil {
		d.journal.add(n)
	}
}

func makeDirectory(c call) int {
	c = c.resolve(0)
	result := c.host()
	if result == 0 {
		c.created()
	}
	return result
}

func unlink(c call) int {
	c = c.resolve(0)
	subject, result := c.inode(), c.host()
	if result == 0 {
		note(nameChange{subject: subject, from: c.entry()})
	}
	return result
}

func renameOrLink(c call) int {
	c = c.resolve(0).resolve(2)
	target := c.with(0, c.int(2))
	target.pointers[1] = c.pointers[3]
	n, replaced := nameChange{subject: c.inode(), to: target.entry()}, target.inode()
	if n.subject != nil && n.to.dir != nil && n.subject.disk != n.to.dir.disk {
		return fail(unix.EXDEV)
	}
	if c.trap != unix.SYS_LINKAT {
		n.from = c.entry()
	}
	result := c.host()
	if result == 0 && replaced != n.subject {
		note(n)
	}
	return result
}

func chmodPath(c call) int {
	c = c.resolve(0)
	result := c.host()
	if result == 0 {
		c.inode().mode = fs.FileMode(c.int(2)).Perm()
	}
	return result
}
