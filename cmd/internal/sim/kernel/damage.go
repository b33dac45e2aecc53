package kernel

import (
	"bytes"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Damage is what a bad disk does to a file.
type Damage string

// The kinds of damage.
const (
	FlippedBit  Damage = "flipped bit"
	ZeroedBlock Damage = "zeroed block" // of 512 or 4,096 bytes
	ZeroedEnd   Damage = "zeroed end"
	Cut         Damage = "cut"
	Empty       Damage = "empty"
	Missing     Damage = "missing"
	Older       Damage = "older" // as at Machine.Remember
)

// Damages lists all kinds.
var Damages = []Damage{FlippedBit, ZeroedBlock, ZeroedEnd, Cut, Empty, Missing, Older}

// Damage damages a file durably, also while the machine is off, and reports whether that has changed it. The file keeps
// its inode and its times. Do not shorten a file that a running process has mapped.
func (m *Machine) Damage(name string, how Damage, r *rand.Rand) bool {
	before, exists := m.ReadFile(name)
	after := bytes.Clone(before)
	switch {
	case !exists:
	case how == Missing:
		m.RemoveAll(name)
		return true
	case how == Older:
		after, exists = m.disk.remembered[name]
	case len(after) > 0:
		after = how.apply(after, r)
	}
	if !exists || bytes.Equal(before, after) {
		return false
	}
	m.Overwrite(name, after)
	return true
}

func (how Damage) apply(data []byte, r *rand.Rand) []byte {
	at := r.IntN(max(len(bytes.TrimRight(data, "\x00")), 1)) // not in space that is only reserved
	switch how {
	case FlippedBit:
		data[at] ^= 1 << r.IntN(8)
	case ZeroedBlock:
		size := sectorSize << (3 * r.IntN(2))
		at -= at % size
		clear(data[at:min(at+size, len(data))])
	case ZeroedEnd:
		clear(data[at:])
	case Cut:
		return data[:max(at, 1)]
	case Empty:
		return nil
	}
	return data
}

// Overwrite is Damage with a given result. The file must exist.
func (m *Machine) Overwrite(name string, data []byte) {
	i := m.disk.inodeAt(name)
	i.content = content{durable: bytes.Clone(data), settled: i.written()}
	outside(func() { check(os.WriteFile(m.disk.hostPath(name), data, 0)) })
}

// Remember notes the contents of the files below a directory, for Older.
func (m *Machine) Remember(dir string) {
	m.disk.remembered = map[string][]byte{}
	for _, name := range m.Files(dir) {
		m.disk.remembered[name], _ = m.ReadFile(name)
	}
}

// ReadFile returns what a file contains, also while the machine is off or its reads fail.
func (m *Machine) ReadFile(name string) (data []byte, exists bool) {
	var err error
	outside(func() { data, err = os.ReadFile(m.disk.hostPath(name)) })
	return data, err == nil
}

// Files returns the paths of the regular files below a directory, in order.
func (m *Machine) Files(dir string) (names []string) {
	outside(func() {
		check(filepath.WalkDir(m.disk.hostPath(dir), func(host string, e fs.DirEntry, err error) error {
			if err == nil && e.Type().IsRegular() {
				names = append(names, strings.TrimPrefix(host, m.disk.root))
			}
			return nil
		}))
	})
	return names
}

// Torn returns those of Files in which a power cut or a failed sync has left a gap on the disk. A file that only ends
// early has none.
func (m *Machine) Torn(dir string) []string {
	return slices.DeleteFunc(m.Files(dir), func(name string) bool { return len(m.disk.inodeAt(name).flaws) == 0 })
}

// FailReads makes reading or mapping a file fail with EIO. The file must exist. One that replaces it can be read.
func (m *Machine) FailReads(name string) (end func()) {
	i := m.disk.inodeAt(name)
	i.readFaults++
	return func() { i.readFaults-- }
}

// FailSyncs makes the machine's syncs fail with EIO. As in Linux, the writes that such a sync covers never reach the
// disk, although reads show them until the power is cut, and later syncs succeed.
func (m *Machine) FailSyncs() (end func()) {
	m.disk.syncFaults++
	return func() { m.disk.syncFaults-- }
}
