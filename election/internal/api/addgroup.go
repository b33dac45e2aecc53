package api

import (
	"net"
	"slices"
	"strconv"
	"sync"

	"holdfast/conf"
	"holdfast/election/internal/group"
)

// addedGroups remembers the groups for which this sentinel has accepted SENTINEL MONITOR since it
// started. It maps each name to Group.Founding, which changes when a group is removed and added again.
type addedGroups struct{ foundings sync.Map }

// note records g, and reports whether it is new.
func (a *addedGroups) note(g *group.Group) bool {
	before, _ := a.foundings.Swap(g.Name, g.Founding)
	return before != g.Founding
}

// addGroup executes a valid SENTINEL MONITOR. One command adds the group to all sentinels, but scripts
// written for Redis send it to each of them. So each sentinel accepts the same command once.
func (c *conn) addGroup(words []string) {
	s, name, at := c.server, words[0], len(c.out)
	exists := func(state *group.State) bool { return state.Groups[name] != nil }
	c.leadGroups("MONITOR", words, exists)
	switch string(c.out[at:]) {
	case "+OK\r\n":
		if g := s.Machine.State().Groups[name]; g != nil {
			s.added.note(g)
		}
		if options := s.changedDefaults(); len(options) > 0 {
			c.out = c.out[:at]
			c.commitOptions(name, options)
		}
	case "-ERR " + group.ErrDuplicate.Error() + "\r\n":
		c.await(exists)
		if g := s.Machine.State().Groups[name]; g != nil && describes(words, g) && !s.fromOwnFile(g) && s.added.note(g) {
			c.out = c.out[:at]
			c.ok()
		}
	}
}

// describes reports whether the arguments of SENTINEL MONITOR name the quorum of g, and its first or
// current master.
func describes(words []string, g *group.Group) bool {
	addr := net.JoinHostPort(words[1], words[2])
	return (addr == g.AskedAt || addr == g.ClientMaster()) && words[3] == strconv.Itoa(g.Settings.Quorum)
}

func (s *Server) fromOwnFile(g *group.Group) bool {
	return g.AskedAt == "" && slices.ContainsFunc(s.cfg.Monitors, func(m conf.Monitor) bool { return m.Name == g.Name })
}

// changedDefaults returns the settings of a new group if SENTINEL DEBUG has changed their defaults.
func (s *Server) changedDefaults() []group.Option {
	now, standard := s.Timings(), defaultTimings()
	if now.DownAfter == standard.DownAfter && now.FailoverTimeout == standard.FailoverTimeout {
		return nil
	}
	return []group.Option{
		{Name: "down-after-milliseconds", Value: strconv.FormatInt(now.DownAfter.Milliseconds(), 10)},
		{Name: "failover-timeout", Value: strconv.FormatInt(now.FailoverTimeout.Milliseconds(), 10)},
	}
}
