package kernel

import (
	"math/rand/v2"
	"slices"
)

// entry is a name in a directory.
type entry struct {
	dir  *inode
	name string
}

// nameChange is an atomic change of directories. A new file or link has no from, and a removal has no to.
type nameChange struct {
	serial   int
	subject  *inode
	from, to entry
	creates  bool
}

func (n nameChange) isIn(dir *inode) bool { return n.from.dir == dir || n.to.dir == dir }
func (n nameChange) touches(e entry) bool { return e.dir != nil && (n.from == e || n.to == e) }

// needs reports whether no file system could store n without an earlier change.
func (n nameChange) needs(earlier nameChange) bool {
	return n.touches(earlier.from) || n.touches(earlier.to) ||
		earlier.creates && n.isIn(earlier.subject) || n.to.dir == nil && earlier.isIn(n.subject)
}

func (n nameChange) store() {
	if n.from.dir != nil {
		delete(n.from.dir.names, n.from.name)
	}
	if n.to.dir != nil {
		n.to.dir.names[n.to.name] = n.subject
	}
}

// journal holds the changes of a disk's directories that are not durable yet.
type journal struct {
	pending []nameChange
	last    int // the latest serial
}

func (j *journal) add(n nameChange) {
	j.last++
	n.serial = j.last
	j.pending = append(j.pending, n)
}

// sync stores the changes of a directory up to a serial. As in ext4, XFS and btrfs, it also stores the name under which
// the file or directory was created, but none that it got later.
func (j *journal) sync(i *inode, upTo int) {
	j.store(func(n nameChange) bool { return n.serial <= upTo && (n.isIn(i) || n.creates && n.subject == i) })
}

// store makes the chosen changes durable, with those that they need.
func (j *journal) store(chosen func(nameChange) bool) {
	var stored []nameChange
	for i, n := range slices.Backward(j.pending) {
		if chosen(n) || slices.ContainsFunc(stored, func(later nameChange) bool { return later.needs(n) }) {
			stored, j.pending = append(stored, n), slices.Delete(j.pending, i, i+1)
		}
	}
	for _, n := range slices.Backward(stored) {
		n.store()
	}
}

// cutPower keeps none, some or all of the pending changes.
func (j *journal) cutPower(r *rand.Rand) {
	share := r.IntN(3)
	j.store(func(nameChange) bool { return r.IntN(2) < share })
	j.pending = nil
}
