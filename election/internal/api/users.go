package api

import (
	"slices"
	"strings"
	"sync"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/election/internal/localconf"
)

// ACL users are local to each sentinel; acl.go has the commands that change them. A connection holds a
// pointer to its user, so rule changes take effect immediately.

// denials is the log of refused requests and failed logins. All connections write to it.
type denials struct {
	sync.Mutex
	acl.Log
}

// noteDenial adds an entry to the ACL log. The caller sets the reason, the object and the user.
func (c *conn) noteDenial(e acl.Entry) {
	e.Client, e.Created = strings.TrimSuffix(c.line(), "\n"), time.Now().UnixMilli()
	d := &c.server.denials
	d.Lock()
	defer d.Unlock()
	d.Add(e, c.server.Settings.Config().ACLLogMaxLen)
}

// logIn authenticates the connection, or replies with an error and changes nothing. The parameter by
// names the command (AUTH or HELLO) for the ACL log.
func (c *conn) logIn(by string, name, password []byte) bool {
	user := c.server.Users.Login(name, password)
	if user == nil {
		c.noteDenial(acl.Entry{Reason: acl.DeniedAuth, Object: by, User: string(name)})
		c.fail("WRONGPASS invalid username-password pair or user is disabled.")
		return false
	}
	c.setUser(user, true)
	return true
}

// logOut resets the connection to the default user.
func (c *conn) logOut() {
	users := c.server.Users
	c.setUser(users.Default(), users.Open())
}

func (c *conn) setUser(user *acl.User, authed bool) {
	c.server.mu.Lock() // CLIENT LIST and CLIENT KILL read the user from other goroutines
	defer c.server.mu.Unlock()
	c.user, c.authed = user, authed
}

// loggedIn reports whether the connection is authenticated or needs no authentication.
func (c *conn) loggedIn() bool { return c.authed || c.server.Users.Open() }

// permits reports whether the user may make a request, and refuses the request otherwise.
func (c *conn) permits(cmd *command.Command, args [][]byte) bool {
	if c.bearer.Token != "" {
		return c.permitsBearer(cmd, args)
	}
	d := c.user.Check(cmd, args)
	if !d.OK() && cmd.Full == "holdfast|proxies" { // a proxy's rules from 0.2.0 cannot name it
		d = c.user.Check(command.NamedAtSentinel("holdfast|watch"), args)
	}
	if d.OK() {
		return true
	}
	object := cmd.Full
	if d.Reason != acl.DeniedCommand {
		object = string(args[d.Arg])
	}
	c.noteDenial(acl.Entry{Reason: d.Reason, Object: object, User: c.user.Name()})
	c.fail("NOPERM " + d.Text(c.user, cmd))
	return false
}

// rulesChanged closes the connections that are subscribed to a channel their user can no longer access.
func (s *Server) rulesChanged(caller *conn) {
	s.kill(caller, func(c *conn) bool { return c.hasForbiddenSubscription(s.userOf(c)) })
	s.warnOfLockout()
}

// closeUsers closes all connections of the given users.
func (s *Server) closeUsers(caller *conn, users ...*acl.User) {
	s.kill(caller, func(c *conn) bool { return slices.Contains(users, s.userOf(c)) })
}

// userOf returns the ACL user of c. It may be called from any goroutine.
func (s *Server) userOf(c *conn) *acl.User {
	s.mu.Lock()
	defer s.mu.Unlock()
	return c.user
}

// hasForbiddenSubscription reports whether the connection is subscribed to a channel that user cannot
// access.
func (c *conn) hasForbiddenSubscription(user *acl.User) bool {
	c.subs.Lock()
	defer c.subs.Unlock()
	for name := range c.channels {
		if !user.MayHear(name, false) {
			return true
		}
	}
	for pattern := range c.patterns {
		if !user.MayHear(pattern, true) {
			return true
		}
	}
	return false
}

// UsersChanged closes the connections of deleted users, and those subscribed to a channel that their
// user can no longer access.
func (s *Server) UsersChanged(deleted []*acl.User) {
	s.closeUsers(nil, deleted...)
	s.rulesChanged(nil)
}

func (s *Server) warnOfLockout() { localconf.WarnOfLockout(s.Settings.Config(), s.Users, s.Log) }
