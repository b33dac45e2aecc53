package election

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"holdfast/conf"
	"holdfast/election/internal/group"
	"holdfast/election/internal/membership"
)

// Unapplied returns what the last reload has left of the changes in the file: the directives that need a
// restart, and a sentence for each change that a restart would not apply either.
func (s *Sentinel) Unapplied() (restart, notes []string) {
	restart, notes = s.settings.Unapplied()
	restart = slices.DeleteFunc(restart, func(name string) bool { return slices.Contains(bootstrapOnly, name) })
	if read := s.reread.Load(); read != nil {
		notes = slices.Concat(notes, s.unappliedMembers(read), s.unappliedGroups(read.Monitors))
	}
	return restart, append(notes, s.overriddenInGroups()...)
}

// NotInForce returns a warning for each line of the configuration that is overridden or waits for a restart.
func (s *Sentinel) NotInForce() []string {
	return append(s.settings.NotInForce(), s.overriddenInGroups()...)
}

func (s *Sentinel) overriddenInGroups() (warnings []string) {
	select {
	case <-s.running:
		for _, g := range s.machine.State().Groups {
			warnings = append(warnings, conf.WarningsOf(s.server.ExplainGroup(g))...)
		}
	default:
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
		agreed, before, asked := options(g.Settings), options(createOf(was).Settings), options(createOf(is).Settings)
		maps.DeleteFunc(asked, func(option string, v any) bool { return v == agreed[option] || v == before[option] })
		if is.AuthUser != was.AuthUser && is.AuthUser != valueOr(g.Settings.AuthUser, is.AuthUser) {
			asked["auth-user"] = nil
		}
		if is.AuthPass != was.AuthPass && is.AuthPass != valueOr(g.Settings.AuthPass, is.AuthPass) {
			asked["auth-pass"] = nil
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

// options returns a group's settings by the names that they have in the file.
func options(s group.Settings) map[string]any {
	return map[string]any{
		"quorum": s.Quorum, "down-after-milliseconds": s.DownAfter, "failover-timeout": s.FailoverTimeout, "parallel-syncs": s.ParallelSyncs,
		"write-acks": s.WriteAcks, "write-acks-policy": s.Strict, "fast-down": s.FastDown, "promotion": s.Available,
		"fencing": s.Lease > 0, "lease-milliseconds": s.Lease,
	}
}
