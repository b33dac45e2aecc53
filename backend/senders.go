package backend

import (
	"cmp"
	"strings"

	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/backend/protocol"
)

// sender returns the client behind the current request, for SLOWLOG and MONITOR: the one that a proxy has named, or
// else the connection itself. internal means that the request is the proxy's own idea.
func (s *session) sender() (from protocol.Sender, internal bool) {
	if from, internal = s.senders.Current(); from.ID == "" {
		from.Addr, from.Name = s.addr, s.name
	}
	return from, internal
}

// takeNotice executes the notice at the start of a proxy's input, and returns its size, or 0 without one.
func (s *session) takeNotice(in []byte) int {
	if in[0] != '@' && s.linkID != "" {
		return s.takePipelines(in)
	}
	return s.senders.Take(in, func(from protocol.Sender, user string) {
		s.node.denials.add(acl.Entry{Reason: acl.DeniedAuth, Object: cmp.Or(from.Login, "AUTH"), User: user,
			Client: withSender(s.describe(), from, "auth"), Created: s.node.Now})
	})
}

// describeSender returns the client-info of ACL LOG for the current request.
func (s *session) describeSender() string {
	if from, _ := s.sender(); from.ID != "" {
		return withSender(s.describe(), from, s.last.cmd.Full)
	}
	return s.describe()
}

// withSender replaces the fields that identify the client in a line of CLIENT LIST.
func withSender(line string, from protocol.Sender, cmd string) string {
	own := map[string]string{"id": from.ID, "addr": from.Addr, "laddr": from.LocalAddr, "name": from.Name, "user": from.User,
		"lib-name": from.LibName, "lib-ver": from.LibVersion, "cmd": cmp.Or(strings.ToLower(from.Login), cmd)}
	fields := strings.Split(line, " ")
	for i, field := range fields {
		name, _, _ := strings.Cut(field, "=")
		if value, replaced := own[name]; replaced {
			fields[i] = name + "=" + value
		}
	}
	return strings.Join(fields, " ")
}

// isCheck reports whether the current request is one of Holdfast's own checks, which SLOWLOG and the timings leave out.
func (s *session) isCheck(c *command.Command, args [][]byte) bool {
	if !protocol.IsCheck(c.Full, args) {
		return false
	}
	_, internal := s.sender()
	return internal || s.checks && s.linkID == "" || strings.HasPrefix(c.Full, "holdfast|") ||
		c.Has(command.NoAuth) && s.user != nil && s.user.Name() == protocol.GroupUser // a component logs in before it says what it is
}

// isHousekeeping reports whether a monitor at an endpoint is spared a command: one with which components and tools
// log in to a node and check on it.
func (s *session) isHousekeeping(c *command.Command) bool {
	return !s.native && (c.Has(command.NoAuth) || c.Name == "ping" || c.Name == "info" || c.Name == "role")
}
