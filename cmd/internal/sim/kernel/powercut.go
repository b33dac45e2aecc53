package kernel

import (
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"slices"
)

// cutPower decides what has reached the disk, and replaces the host's files with that.
func (d *disk) cutPower(r *rand.Rand) {
	d.journal.cutPower(r)
	outside(func() {
		entries, err := os.ReadDir(d.root)
		check(err)
		for _, e := range entries {
			if e.Name() != "proc" {
				check(os.RemoveAll(d.hostPath(e.Name())))
			}
		}
		remount{r, r.IntN(2) == 0, map[uint64]string{}}.fill(d.root, d.top)
	})
}

// remount creates the files that have survived a power cut.
type remount struct {
	r     *rand.Rand
	tears bool
	paths map[uint64]string // by inode number, for hard links
}

func (m remount) fill(hostDir string, dir *inode) {
	for _, name := range slices.Sorted(maps.Keys(dir.names)) {
		i, host := dir.names[name], path.Join(hostDir, name)
		switch {
		case i.isDir():
			check(os.Mkdir(host, i.mode))
			m.fill(host, i)
		case m.paths[i.number] != "":
			check(os.Link(m.paths[i.number], host))
		default:
			i.cutPower(m.r, m.tears)
			check(os.WriteFile(host, i.durable, i.mode))
		}
		m.paths[i.number], inodes[atHost(host).hostStat().Ino] = host, i
	}
}

// Sync makes all that the machine has written durable, like the command sync.
func (m *Machine) Sync() {
	m.disk.journal.store(func(nameChange) bool { return true })
	for _, name := range m.Files("/") {
		i := m.disk.inodeAt(name)
		i.settle(i.written(), allSectors)
	}
}
