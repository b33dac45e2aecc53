//lint:file-ignore ST1005 the error texts are those of Redis Sentinel

package api

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/internal/group"
)

// monitor handles SENTINEL MONITOR name host port quorum. All sentinels start monitoring the group, with
// default settings.
func monitor(c *conn, args [][]byte) {
	words := stringsOf(args)
	if err := c.server.mayMonitor(words); err != nil {
		c.fail("ERR " + err.Error())
		return
	}
	c.addGroup(words)
}

// mayMonitor validates the arguments of SENTINEL MONITOR, with Redis's error texts (sentinel.c,
// sentinelCommand).
func (s *Server) mayMonitor(words []string) error {
	port, err := strconv.Atoi(words[2])
	if err != nil || strconv.Itoa(port) != words[2] {
		return errors.New("Invalid port")
	}
	quorum, err := strconv.Atoi(words[3])
	switch {
	case err != nil:
		return errors.New("Invalid quorum")
	case quorum <= 0:
		return errors.New("Quorum must be 1 or greater.")
	case port <= 0 || port > 65535:
		return errors.New("Invalid port number")
	case !conf.IsHost(words[1]) || net.ParseIP(words[1]) == nil && !s.Settings.Config().ResolveHostnames:
		return errors.New("Invalid IP address or hostname specified")
	case !conf.IsGroupName(words[0]):
		return errors.New("Invalid master name: only letters, digits, '.', '-' and '_' are allowed")
	case len(s.Raft.Members()) > 0 && quorum > len(s.Raft.Members()):
		return fmt.Errorf("Quorum %d exceeds the number of sentinels (%d)", quorum, len(s.Raft.Members()))
	}
	return nil
}

// remove handles SENTINEL REMOVE name. The nodes keep their roles, and accept REPLICAOF again.
func remove(c *conn, args [][]byte) {
	if g := c.group(args[0]); g != nil {
		c.leadGroups("REMOVE", stringsOf(args), func(s *group.State) bool { return s.Groups[g.Name] == nil })
	}
}

// leadGroups forwards MONITOR or REMOVE to the leader, and waits briefly until the change is applied
// locally.
func (c *conn) leadGroups(what string, words []string, applied func(*group.State) bool) {
	at := len(c.out)
	c.forward(append([]string{what}, words...)...)
	switch reply := string(c.out[at:]); {
	case strings.HasPrefix(reply, "-"+protocol.PhraseUnknownRequest):
		c.out = c.out[:at]
		c.fail("ERR the leading sentinel, " + c.server.Raft.Leader() + ", runs an earlier release, which does not support SENTINEL " + what + ": upgrade all sentinels first")
	case reply == "+OK\r\n":
		c.await(applied)
	}
}

func (c *conn) leadMonitor(words []string) {
	quorum, _ := strconv.Atoi(words[3]) // already validated by the SENTINEL MONITOR handler
	m := conf.NewMonitor(words[0], net.JoinHostPort(words[1], words[2]))
	m.Quorum = quorum
	c.replyStatus(c.server.Leader.AddGroup(m))
}
