package election

import (
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

// conditions collects what `holdfast status` must say about this sentinel and its groups.
func (l *loop) conditions() (cs protocol.Conditions) {
	l.s.raft.ReportStrangers(&cs)
	reportDisk(&cs, l.s.raft.Disk())
	state := l.machine.state.Load()
	for _, name := range state.Names() {
		if m := l.groups[name]; m != nil {
			cs = append(cs, l.groupConditions(m, state.Groups[name]).InGroup(name)...)
		}
	}
	return cs
}

// groupConditions collects the conditions of one group.
func (l *loop) groupConditions(m *monitored, g *group.Group) (cs protocol.Conditions) {
	if m.answers != nil {
		cs = append(cs, m.answers.Conditions(g)...)
	}
	m.strangers.Report(&cs, time.Now())
	return cs
}
