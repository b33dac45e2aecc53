package acl

import (
	"bytes"
	"slices"

	"holdfast/backend/command"
)

// ProxyRule gives a user all that a proxy needs at nodes and sentinels. Some of its commands are limited, unless
// another rule allows them too.
const ProxyRule = "+@holdfast-proxy"

// ProxyUser returns a user that has only ProxyRule and belongs to no set of users.
func ProxyUser(name string) *User {
	u, _ := NewUsers().Set("proxy", []string{"on", ProxyRule}) // the rules are valid
	u.name = name
	return u
}

// OnlyProxy reports whether ProxyRule, and no other rule, allows a command that takes neither keys nor channels.
func (u *User) OnlyProxy(c *command.Command) bool {
	if u == nil {
		return false
	}
	r := u.now.Load()
	return !r.free.has(c.ID) && slices.ContainsFunc(r.selectors, func(s selector) bool { return s.asProxy.has(c.ID) })
}

func (s *selector) mayRunAsProxy(c *command.Command, args [][]byte) bool {
	return s.asProxy.has(c.ID) && (c.Full != "sentinel|raft" || len(args) == 3 && bytes.EqualFold(args[2], []byte("list")))
}

// ProxyAdvice says what to narrow in the user of a proxy, or returns "". directive is the proxy's setting that names
// the user. A user that may run ACL SETUSER is meant to be an administrator: logins by certificate need that.
func (u *User) ProxyAdvice(directive string) string {
	broad := func(s selector) bool { return slices.Contains(s.rules, "+@holdfast") }
	if u.Unrestricted() || !slices.ContainsFunc(u.now.Load().selectors, broad) || u.Check(command.Named("acl|setuser"), nil).OK() {
		return ""
	}
	return "a proxy logs in as '" + u.name + "', whose +@holdfast can administer the group: set the proxy's " + directive +
		" to a user with only " + ProxyRule
}
