package conf

import (
	"cmp"
	"slices"
	"strings"
)

// RaftOffset is added to a sentinel's client port to get its raft port, if no directive names one.
const RaftOffset = 1000

// Discovery configures a sentinel that has no member list, and finds the others through the nodes.
type Discovery struct {
	MyID  string            // from the line `sentinel myid`, which redis-sentinel writes; may be empty
	Known map[string]string // from the `sentinel known-sentinel` lines: each sentinel's ID, by its host:port

	Protected bool // protected-mode yes is set explicitly, so that without a password the raft port stays on loopback
}

// discovery validates a sentinel without raft.members, raft.single and join.
func (v validator) discovery(c *SentinelConfig) {
	if len(c.Monitors) == 0 && !inRedisSyntax(v.file) {
		v.problems.add(Place{File: v.file}, "", errNoMembers)
		return
	}
	port := max(cmp.Or(c.Port, c.TLS.Port), c.AnnouncePort)
	if c.Raft.Listen == "" && c.Raft.Advertise == "" && (port == 0 || port+RaftOffset > 65535) {
		v.fault("port", "must be between 1 and %d, because the raft port is port + %d; or set raft.listen", 65535-RaftOffset, RaftOffset)
	}
	c.Discovery = &v.discovered
	c.Discovery.Protected = c.ProtectedMode && v.find(Lookup(Sentinel, "protected-mode"), "") != nil
	v.warnings = slices.DeleteFunc(v.warnings, func(w Warning) bool { return w.Key == "sentinel myid" || w.Key == "sentinel known-sentinel" })
	if v.asksToListenEverywhere(c) {
		bind, at := Lookup(Sentinel, "bind"), v.at("protected-mode", "")
		c.Bind = strings.Fields(bind.Redis)
		v.all = append(v.all, &directiveSources{directive: bind, at: at, texts: []string{bind.Redis}})
		v.warnings = append(v.warnings, Warning{Place: at, Why: "WARNING: with protected-mode no and without bind, this sentinel listens on all addresses, " +
			"as redis-sentinel does, and so does its raft port. Set bind or password unless the network is trusted"})
	}
}

// asksToListenEverywhere reports whether the configuration is a plain sentinel.conf that turns protected
// mode off and has no bind. Earlier releases refused such a file, so no upgrade opens a port.
func (v validator) asksToListenEverywhere(c *SentinelConfig) bool {
	at := v.at("protected-mode", "")
	restricts := func(s *directiveSources) bool {
		return s.directive.Name == "bind" || strings.HasPrefix(s.directive.Name, "raft.")
	}
	return !c.ProtectedMode && at.Line > 0 && inRedisSyntax(at.File) && !slices.ContainsFunc(v.all, restricts)
}
