package deploy

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// maxDamagedCopies is the number of repairs after which a component needs the operator.
const maxDamagedCopies = 3

// inspectedNode is what the overlay adds to backend.Node.
type inspectedNode interface {
	DamagedFiles() []string
	DataEpoch() (epoch uint64, damaged bool)
}

// IsIncremental reports whether a file is an incremental append-only file.
func IsIncremental(file string) bool { return strings.HasSuffix(file, ".incr.aof") }

// CheckDamage checks that nothing is called damaged without a cause. A power cut is a cause only for an incremental file
// that it has torn, because all other files are synced before they count. A failed read is none.
func (g *Group) CheckDamage() error {
	for _, m := range g.machines {
		if n := m.Backend(); n != nil && !m.Node.wasDamaged() {
			for _, file := range any(n).(inspectedNode).DamagedFiles() {
				if !IsIncremental(file) || !slices.Contains(m.torn, file) {
					return fmt.Errorf("damage: %s calls %s damaged, which no fault explains", m.Name, file)
				}
			}
		}
		if kept := m.Sentinel.damagedCopies(); len(kept) > 0 && !m.Sentinel.wasDamaged() {
			return fmt.Errorf("damage: %s has moved its raft log to %s, which no fault explains", m.Name, kept[0])
		}
	}
	return nil
}

// CheckRollback checks that no failover has waited because of a rolled-back file, unless a fault has damaged a file.
func (g *Group) CheckRollback() error {
	if g.seen.rollback == "" || slices.ContainsFunc(g.machines, func(m *Machine) bool { return len(m.damaged) > 0 }) {
		return nil
	}
	return fmt.Errorf("losses: no fault explains +waiting %s", g.seen.rollback)
}

func (c *Component) wasDamaged() bool {
	return slices.ContainsFunc(c.machine.damaged, func(file string) bool { return strings.HasPrefix(file, c.Dir()) })
}

// damagedCopies returns the directories in which the component has kept damaged files.
func (c *Component) damagedCopies() (dirs []string) {
	for _, file := range c.machine.Files(c.Dir()) {
		if dir := filepath.Dir(file); strings.HasPrefix(filepath.Base(dir), "unused-damaged-") {
			dirs = append(dirs, dir)
		}
	}
	return slices.Compact(dirs)
}

// ClearDamagedCopies allows another repair to each node that has reached its limit.
func (g *Group) ClearDamagedCopies() {
	for _, m := range g.DamagedNodes() {
		if kept := m.Node.damagedCopies(); len(kept) >= maxDamagedCopies {
			m.RemoveAll(kept[0])
		}
	}
}

// dataEpoch returns the last epoch of which the machine's node has verified data.
func (m *Machine) dataEpoch() (epoch uint64, damaged bool) {
	if n := m.Backend(); n != nil {
		return any(n).(inspectedNode).DataEpoch()
	}
	return 0, false
}

// DamagedNodes returns the machines whose nodes run without data, because their files are damaged.
func (g *Group) DamagedNodes() []*Machine {
	return slices.DeleteFunc(g.servers(), func(m *Machine) bool { _, damaged := m.dataEpoch(); return !damaged })
}

// HasIntactCopy reports whether an undamaged node has data of the last master.
func (g *Group) HasIntactCopy() bool { return g.hasIntactCopyOf(g.seen.opened) }

func (g *Group) hasIntactCopyOf(epoch uint64) bool {
	return g.find(func(m *Machine) bool { has, damaged := m.dataEpoch(); return !damaged && has >= epoch }) != nil
}

// MayWaitForRepair reports whether the group has no master, while damaged files may be the only copy of acknowledged
// writes. For a single damaged node, that takes a master that needed no replica, or a second node that has lost its data.
func (g *Group) MayWaitForRepair() bool {
	damaged := g.DamagedNodes()
	if g.Master() != nil || len(damaged) == 0 {
		return false
	}
	verified, _ := damaged[0].dataEpoch()
	empty := g.find(func(m *Machine) bool { epoch, damaged := m.dataEpoch(); return !damaged && epoch == 0 })
	return len(damaged) > 1 || g.WriteAcks() == 0 || empty != nil || !g.hasIntactCopyOf(max(verified, g.seen.opened))
}
