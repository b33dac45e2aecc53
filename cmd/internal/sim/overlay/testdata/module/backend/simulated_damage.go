package backend

import (
	"maps"
	"slices"
)

// DamagedFiles returns the files that this process has found damaged. It takes no lock.
func (n *Node) DamagedFiles() []string { return slices.Sorted(maps.Keys(n.repair.found)) }

// DataEpoch returns the epoch of the node's data or, if its files are damaged, the last one before the damage.
func (n *Node) DataEpoch() (epoch uint64, damaged bool) {
	if fault := n.Fitness.Fault(); fault != nil && fault.Damaged {
		return fault.VerifiedEpoch, true
	}
	return n.Stream.History().DataEpoch(), false
}
