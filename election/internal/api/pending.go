package api

import (
	"net"
	"slices"
	"strconv"
	"time"

	"holdfast/conf"
	"holdfast/election/internal/discovery"
	"holdfast/election/internal/group"
	"holdfast/election/internal/health"
)

// handlePending handles a SENTINEL subcommand for a group that cannot be in the raft log yet, because
// this sentinel is still looking for the others. It returns false if the regular handler must run.
func (c *conn) handlePending(sub string, args [][]byte) bool {
	s := c.server
	if s.Discovery == nil || len(args) == 0 || c.native { // the sentinel commits pending groups over a native connection
		return false
	}
	name, searching := string(args[0]), !s.Discovery.Member()
	added := slices.ContainsFunc(s.Discovery.Pending(), func(p discovery.Pending) bool { return p.Name == name && p.Master != "" })
	switch {
	case s.Machine.HasGroup(name) && (sub == "SET" || sub == "REMOVE"):
		s.awaitPending(name) // an earlier command must not undo this one
		return false
	case s.Machine.HasGroup(name):
		return false
	case searching && sub == "MONITOR" && s.configured(name):
		c.fail("ERR Duplicate master name.")
	case searching && sub == "MONITOR":
		c.replyPending(s.monitorLater(stringsOf(args)))
	case searching && sub == "SET" && (added || s.configured(name)):
		c.replyPending(s.setLater(name, args[1:]))
	case searching && sub == "REMOVE" && added:
		c.replyPending(s.Discovery.Forget(name))
	case added && sub != "MONITOR" && !s.awaitPending(name):
		c.fail("NOQUORUM " + s.Discovery.Waiting())
	default:
		return false
	}
	return true
}

func (c *conn) replyPending(err error) {
	if err != nil {
		c.fail("ERR " + err.Error())
		return
	}
	c.ok()
}

func (s *Server) monitorLater(words []string) error {
	if err := s.mayMonitor(words); err != nil {
		return err
	}
	quorum, _ := strconv.Atoi(words[3]) // validated by mayMonitor
	return s.Discovery.Monitor(words[0], net.JoinHostPort(words[1], words[2]), quorum)
}

func (s *Server) setLater(name string, args [][]byte) error {
	options, err := optionsOf(args)
	if err != nil {
		return err
	}
	_, shared, err := s.splitScripts(slices.Clone(options))
	if err != nil {
		return err
	}
	defaults := group.Settings{Lease: conf.NewMonitor(name, "").Lease}
	if err := s.mayCommit(&group.Group{Name: name, Settings: defaults}, shared); err != nil {
		return err
	}
	return s.Discovery.Set(name, options)
}

// awaitPending waits for the sentinels to find each other and commit the group, and reports whether they did.
func (s *Server) awaitPending(name string) bool {
	named := func(p discovery.Pending) bool { return p.Name == name }
	for deadline := time.After(2 * LeaderWait); slices.ContainsFunc(s.Discovery.Pending(), named); {
		select {
		case <-deadline:
			return false
		case <-s.Stopped:
			return false
		case <-time.After(health.Tick / 4):
		}
	}
	return true
}
