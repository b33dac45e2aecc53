package acl

import (
	"slices"

	"holdfast/backend/command"
)

// Login holds a client's credentials: user name and password hash. The zero value represents an unauthenticated client.
type Login struct{ User, password string }

// LoginOf returns the Login of a user with a password.
func LoginOf(user, password string) Login { return Login{user, hash(password)} }

// Admits reports whether a client with credentials l may run all the given commands.
func (u *Users) Admits(l Login, commands ...*command.Command) bool {
	user := u.first
	if l != (Login{}) {
		user = u.Resolve(l.User)
	}
	if user == nil {
		return false
	}
	if r := user.effective(); !r.enabled || !r.noPass && !slices.Contains(r.passwords, l.password) {
		return false
	}
	return !slices.ContainsFunc(commands, func(c *command.Command) bool { return !user.Check(c, nil).OK() })
}
