package election

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"holdfast/conf"
	"holdfast/election/internal/api"
	"holdfast/election/internal/membership"
)

// Unapplied returns what the last reload has left of the changes in the file: the directives that need a
// restart, and a sentence for each change that a restart would not apply either.
func (s *Sentinel) Unapplied() (restart, notes []string) {
	restart, notes = s.settings.Unapplied()
	restart = slices.DeleteFunc(restart, func(name string) bool { return slices.Contains(bootstrapOnly, name) })
	if read := s.reread.Load(); read != nil {
		notes = slices.Concat(notes, s.unappliedMembers(read), s.unappliedGroups(read.Monitors), s.overriddenInGroups())
	}
	return restart, notes
}

// logNotInForce logs the lines of the configuration that have ceased to be in force. It checks every few seconds,
// because the cause may be a command at another sentinel.
func (l *loop) logNotInForce(now time.Time) {
	if s := l.s; now.Sub(l.explained) > 2*time.Second {
		l.explained = now
		s.settings.LogNew(append(s.settings.NotInForce(), s.overriddenInGroups()...), l.log.Warn)
	}
}

func (s *Sentinel) overriddenInGroups() (warnings []string) {
	for _, g := range s.machine.State().Groups {
		warnings = append(warnings, conf.WarningsOf(s.server.ExplainGroup(g))...)
	}
	return warnings
}

// unappliedMembers reports changes of bootstrapOnly, except those with which the file follows the raft log.
func (s *Sentinel) unappliedMembers(read *conf.SentinelConfig) (notes []string) {
	listed, _ := conf.Of(*read).Value("raft.members")
	sorted := func(list string) []string { return slices.Sorted(strings.FieldsSeq(list)) }
	members := s.raft.Members()
	for i, differs := range []bool{
		!slices.Equal(read.Raft.Members, s.cfg.Raft.Members) && !slices.Equal(sorted(listed), sorted(membership.Format(members))),
		read.Raft.Single != s.cfg.Raft.Single && read.Raft.Single != (len(members) == 1),
		read.Join != s.cfg.Join && read.Join != "",
	} {
		if differs {
			notes = append(notes, "The changed "+bootstrapOnly[i]+" counts only at the first start: use SENTINEL RAFT ADD or REMOVE")
		}
	}
	return notes
}

// unappliedGroups reports the settings that have changed since a group's table was first read, and differ from
// the raft log because their lines were deleted.
func (s *Sentinel) unappliedGroups(read []conf.Monitor) (notes []string) {
	state := s.machine.State()
	for _, name := range state.Names() {
		first, known := s.firstTables.Load(name)
		i := slices.IndexFunc(read, func(m conf.Monitor) bool { return m.Name == name })
		if known && i < 0 {
			notes = append(notes, name+" is no longer in the configuration file, but is still monitored: use SENTINEL REMOVE")
		}
		if !known || i < 0 {
			continue
		}
		g, was, is := state.Groups[name], first.(conf.Monitor), read[i]
		agreed, before, asked := api.GroupOptions(g.Settings), api.GroupOptions(createOf(was).Settings), api.GroupOptions(createOf(is).Settings)
		maps.DeleteFunc(asked, func(option, v string) bool { return v == agreed[option] || v == before[option] })
		if is.AuthUser != was.AuthUser && is.AuthUser != valueOr(g.Settings.AuthUser, is.AuthUser) {
			asked["auth-user"] = ""
		}
		if is.AuthPass != was.AuthPass && is.AuthPass != valueOr(g.Settings.AuthPass, is.AuthPass) {
			asked["auth-pass"] = ""
		}
		for _, v := range s.server.ExplainGroup(g) {
			if v.Warning != "" {
				delete(asked, v.Name)
			}
		}
		if len(asked) > 0 {
			notes = append(notes, fmt.Sprintf("The changed settings of %s in the configuration file have no effect (%s): use SENTINEL SET to change them on all sentinels",
				name, strings.Join(slices.Sorted(maps.Keys(asked)), ", ")))
		}
		isNew := func(addr string) bool {
			_, member := g.Nodes[addr]
			return !member && addr != was.Master && !slices.Contains(was.Replicas, addr)
		}
		if isNew(is.Master) || slices.ContainsFunc(is.Replicas, isNew) {
			notes = append(notes, "The changed master or replicas of "+name+" count only at the first start: add a node with REPLICAOF")
		}
	}
	return notes
}
