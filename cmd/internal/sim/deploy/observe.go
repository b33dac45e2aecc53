package deploy

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/election/topology"
)

// switchLimit tells a planned switchover from one that has lost its master, and has ended as a failover
// without +odown.
const switchLimit = 500 * time.Millisecond

// observedSentinel is what the overlay adds to election.Sentinel.
type observedSentinel interface {
	Observe(group string, see func(*topology.Topology), seeEvent func(epoch uint64, name, text string))
	LeadingTerm() uint64
}

// observations holds what the sentinels have committed, as of when the first of them applied it.
type observations struct {
	newest  topology.Topology
	opened  uint64 // the last epoch that had a master
	lossy   uint64 // the last epoch with +possible-loss
	forced  uint64 // the last epoch that began with +odown
	changes []time.Time
	masters []string // the address of each of changes
	deposed []string // the master before each of changes; empty after a planned switchover
	losses  []time.Time

	served      topology.Topology   // the last one with a master
	beforeLoss  []topology.Topology // served, at each of losses
	switchBegan time.Time
	discarded   string      // see Group.Discarded
	rollback    string      // see Group.BlamedRollback
	ended       []uint64    // the epoch that each of changes has ended
	revealed    []time.Time // see Group.RevealedLosses
}

func (o *observations) see(t *topology.Topology) {
	if !t.Newer(&o.newest) {
		return
	}
	if t.Serves() && t.Epoch != o.opened {
		if o.opened != 0 {
			o.changes, o.masters = append(o.changes, time.Now()), append(o.masters, t.Master.Addr)
			o.deposed, o.ended = append(o.deposed, o.served.Master.Addr), append(o.ended, o.opened)
			if time.Since(o.switchBegan) < switchLimit && o.forced <= o.opened {
				o.deposed[len(o.deposed)-1] = ""
			}
		}
		o.opened = t.Epoch
	}
	if t.Phase == topology.Switching && o.newest.Phase != t.Phase {
		o.switchBegan = time.Now()
	}
	if o.newest = *t; t.Serves() {
		o.served = *t
	}
}

func (o *observations) seeEvent(epoch uint64, name, text string) {
	if name == "+odown" {
		o.forced = max(o.forced, epoch)
	} else if name == "+waiting" {
		if strings.Contains(text, "files lack writes") {
			o.rollback = text
		}
	} else if strings.Contains(text, "discarded acknowledged writes") {
		o.discarded = text
		isNamed := func(ended uint64) bool { return strings.Contains(text, fmt.Sprintf("writes of epoch %d ", ended)) }
		if i := slices.IndexFunc(o.ended, isNamed); i >= 0 {
			o.revealed = append(o.revealed, o.changes[i])
		}
	} else if epoch > o.lossy {
		o.lossy, o.losses = epoch, append(o.losses, time.Now())
		o.beforeLoss = append(o.beforeLoss, o.served)
	}
}

// Master returns the machine whose node the sentinels have made the master, even if it has failed since. During a
// failover it returns nil.
func (g *Group) Master() *Machine {
	t := &g.seen.newest
	return g.find(func(m *Machine) bool { return t.Serves() && m.NodeAddr() == t.Master.Addr })
}

// Leader returns the machine whose sentinel leads in the highest term, or nil.
func (g *Group) Leader() (leader *Machine) {
	var highest uint64
	for _, m := range g.machines {
		if term := m.leadingTerm(); term > highest {
			leader, highest = m, term
		}
	}
	return leader
}

// Holder returns the machine to which the sentinels have given the floating address, or nil.
func (g *Group) Holder() *Machine {
	return g.find(func(m *Machine) bool { return m.Addr.String() == g.seen.newest.Floating.Holder })
}

// MasterChanges returns when each master after the first began to serve. A node may succeed itself.
func (g *Group) MasterChanges() []time.Time { return slices.Clone(g.seen.changes) }

// MasterAfter returns the machine that became the master in the change with this index, or nil if it has left.
func (g *Group) MasterAfter(change int) *Machine {
	return g.find(func(m *Machine) bool { return m.NodeAddr() == g.seen.masters[change] })
}

// Deposed returns the address of the master that the change with this index has replaced, or "" if that was planned.
func (g *Group) Deposed(change int) string { return g.seen.deposed[change] }

// AnnouncedLosses returns when the sentinels have chosen a master with +possible-loss.
func (g *Group) AnnouncedLosses() []time.Time { return slices.Clone(g.seen.losses) }

// Discarded returns the last +possible-loss that a node has caused after a failover that announced none, or "".
func (g *Group) Discarded() string { return g.seen.discarded }

// BlamedRollback returns the last +waiting that blames a rolled-back file, or "".
func (g *Group) BlamedRollback() string { return g.seen.rollback }

// RevealedLosses returns the times of the failovers that announced no loss, but whose loss a node has reported since.
// Checks use them as excuses, so it returns none unless a fault has rolled back a file.
func (g *Group) RevealedLosses() []time.Time {
	if !g.RolledBack {
		return nil
	}
	return slices.Clone(g.seen.revealed)
}

// BeforeLoss returns the address and the write-acks of the last master before one of AnnouncedLosses.
func (g *Group) BeforeLoss(announced time.Time) (master string, writeAcks int) {
	t := g.seen.beforeLoss[slices.IndexFunc(g.seen.losses, announced.Equal)]
	return t.Master.Addr, t.WriteAcks
}

// EndedWithLoss reports whether the master of an epoch was replaced with +possible-loss.
func (g *Group) EndedWithLoss(epoch uint64) bool {
	return slices.ContainsFunc(g.seen.beforeLoss, func(t topology.Topology) bool { return t.Epoch == epoch })
}

// IsSingle reports whether the sentinels know no node but the latest master.
func (g *Group) IsSingle() bool { return len(g.seen.served.Replicas) == 0 }

// WriteAcks returns the write-acks in effect at the latest master.
func (g *Group) WriteAcks() int { return g.seen.served.WriteAcks }
