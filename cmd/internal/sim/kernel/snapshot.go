package kernel

import (
	"maps"
	"slices"
)

// Snapshot syncs the machine's disk, and copies it as a hypervisor does. rollBack cuts the power, and returns the disk
// to that state. The files keep their inode numbers and times, so nothing on the machine shows the rollback.
func (m *Machine) Snapshot() (rollBack func()) {
	m.Sync()
	saved := m.disk.top.clone(map[*inode]*inode{})
	return func() {
		m.disk.journal.pending = nil
		m.disk.top.names = saved.clone(map[*inode]*inode{}).names
		m.PowerOff()
	}
}

// clone copies what is durable of a file or directory. With clones, the hard links of a file remain one file.
func (i *inode) clone(clones map[*inode]*inode) *inode {
	if c := clones[i]; c != nil {
		return c
	}
	c := &inode{
		number: i.number, born: i.born, modified: i.modified, mode: i.mode, disk: i.disk, names: maps.Clone(i.names),
		content: content{durable: slices.Clone(i.durable), flaws: slices.Clone(i.flaws)},
	}
	clones[i] = c
	for name, child := range i.names {
		c.names[name] = child.clone(clones)
	}
	return c
}
