package election

import (
	"time"

	"holdfast/conf"
	"holdfast/election/internal/group"
)

// register proposes the next raft entry that is needed to bring the sentinels' shared state up to
// date. The entry adds this sentinel, a sentinel that has reported to it, or a group from the
// configuration. It may also delete a removed sentinel or upgrade the log format.
func (l *loop) register(state *group.State, now time.Time) {
	if l.proposing {
		return
	}
	name, c := l.unregistered(state)
	if c == nil {
		return
	}
	l.proposing = true
	l.commit(name, c, now, func(error) { l.proposing = false })
}

func (l *loop) unregistered(state *group.State) (string, group.Command) {
	if me := l.self(); state.Sentinels[l.id] != me {
		return "", &group.Join{Sentinel: me}
	}
	for id, r := range l.reports {
		if s := r.sentinel(); state.Sentinels[id] != s {
			return "", &group.Join{Sentinel: s}
		}
	}
	for _, m := range l.cfg.Monitors {
		if state.Groups[m.Name] == nil && !state.Removed[m.Name] {
			return m.Name, createOf(m)
		}
	}
	if c := l.leaver(state); c != nil {
		return "", c
	}
	if c := l.levelToRaise(state); c != nil {
		return "", c
	}
	return "", nil
}

func (l *loop) self() group.Sentinel {
	return group.Sentinel{ID: l.id, Addr: l.s.announced(), RunID: l.s.runID}
}

func createOf(m conf.Monitor) *group.Create {
	lease := m.Lease
	if !m.Fencing {
		lease = 0
	}
	return &group.Create{
		Name: m.Name, ID: randomID(), Master: m.Master, Nodes: m.Replicas,
		Settings: group.Settings{
			Quorum: m.Quorum, DownAfter: m.DownAfter, FailoverTimeout: m.FailoverTimeout, ParallelSyncs: m.ParallelSyncs,
			WriteAcks: m.WriteAcks, FastDown: m.FastDown, Strict: m.WriteAcksPolicy == "strict", Lease: lease, Available: m.Promotion == "available",
		},
	}
}

// leaver returns the raft command that deletes from the shared state a sentinel that is no longer a
// raft member, or nil if there is none. Earlier releases cannot read that command, but never have to:
// no member can be removed while any sentinel runs such a release.
func (l *loop) leaver(state *group.State) group.Command {
	for _, id := range state.SentinelIDs() {
		if state.Level >= group.LevelMembers && !l.members.has(id) {
			return &group.Leave{ID: id}
		}
	}
	return nil
}

// levelToRaise returns the command that raises the raft log's format version (level) to the newest one
// that every voter supports, or nil if no raise is possible. Once the command is committed, no
// sentinel should be downgraded to a release that lacks support for group.LevelMembers.
func (l *loop) levelToRaise(state *group.State) group.Command {
	level := group.KnownLevel
	for _, m := range l.members.voters {
		if m.ID != l.id {
			level = min(level, l.reports[m.ID].Level) // 0 if the member has not reported yet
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

// writableLevel returns the newest log format version (level) that this leader may write now. It is
// lower than state.Level while a member has been downgraded to an earlier release.
func (l *loop) writableLevel(state *group.State) int {
	level := state.Level
	for id, r := range l.reports {
		if l.members.has(id) {
			level = min(level, max(r.Level, group.LevelMembers))
		}
	}
	return level
}

// foundingOf returns the ID of the raft log that manages g (group.Group.Founding). A group created by
// an earlier release has no such ID, so it gets the ID that its nodes report, or else a new random ID.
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
