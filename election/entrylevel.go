package election

import "holdfast/election/internal/group"

// levelToRaise returns the command that allows log entries which sentinels of earlier releases
// cannot read; nil while it is not time for it. It is time when every member of raft has
// reported to this leader that its program can read them. From then on no member should go back
// to a release below group.LevelMembers.
func (l *loop) levelToRaise(state *group.State) group.Command {
	level := group.KnownLevel
	for _, m := range l.members.voters {
		if m.ID != l.id {
			level = min(level, l.reports[m.ID].Level) // 0 while it has not reported
		}
	}
	if level <= state.Level {
		return nil
	}
	c := &group.Raise{Level: level, Foundings: map[string]string{}}
	for name, g := range state.Groups {
		c.Foundings[name] = l.foundingOf(g)
	}
	return c
}

// writableLevel returns the level of the entries that this leader may write now. It is below the
// committed one while a member has gone back to an earlier release.
func (l *loop) writableLevel(state *group.State) int {
	level := state.Level
	for id, r := range l.reports {
		if l.members.has(id) {
			level = min(level, max(r.Level, group.LevelMembers))
		}
	}
	return level
}

// foundingOf names the present founding of a group's sentinels. A founding that an earlier
// release created has no name, unless its nodes were told one.
func (l *loop) foundingOf(g *group.Group) string {
	if g.Founding != "" {
		return g.Founding
	}
	if m := l.groups[g.Name]; m != nil && m.answers != nil {
		for _, addr := range g.Addrs() {
			if p := m.answers.Probe(addr); p != nil && p.Founding != "" {
				return p.Founding
			}
		}
	}
	return randomID()
}
