package acl

import (
	"errors"
	"slices"

	"holdfast/backend/protocol"
)

var errBuiltIn = errors.New("the user '" + protocol.GroupUser + "' is built in and cannot be changed: choose another name")

// Resolve is like Find, but also knows protocol.GroupUser, who has only the passwords of SetGroupPasswords.
// Without any, or after SetPeerUser, that name stands for the default user.
func (u *Users) Resolve(name string) *User {
	switch {
	case name != protocol.GroupUser:
		return u.Find(name)
	case u.component.group.Load() == nil || u.hasPeerUser.Load():
		return u.first
	}
	return u.component
}

// SetPeerUser takes the user as which the server logs in to its peers. With a user of the operator's own,
// the group's password gives only the default user's rights, as in 0.2.0: applications may know it.
func (u *Users) SetPeerUser(name string) {
	u.hasPeerUser.Store(name != "" && name != DefaultName && name != protocol.GroupUser)
}

// groupPassword holds the passwords that the `password` directive adds to the default user. They are
// not part of that user's ACL rules, so they are neither saved nor replicated. No ACL file, ACL
// command or ACL change replicated from a master can remove them.
type groupPassword struct {
	hashes   []string
	required bool // a password is required even if the default user has the nopass rule
}

// SetGroupPasswords makes the default user accept the given passwords in addition to the passwords in
// its ACL rules. If required is true, clients need a password even if that user has the nopass rule.
func (u *Users) SetGroupPasswords(passwords []string, required bool) {
	var g *groupPassword
	if len(passwords) > 0 {
		g = &groupPassword{required: required}
	}
	for _, p := range passwords {
		g.hashes = append(g.hashes, hash(p))
	}
	u.first.group.Store(g)
	u.component.group.Store(g)
}

// Blank returns a new set that contains only the initial default user, with the same passwords from
// the `password` directive as u.
func (u *Users) Blank() *Users {
	blank := NewUsers()
	blank.first.group.Store(u.first.group.Load())
	blank.component.group.Store(u.first.group.Load())
	blank.hasPeerUser.Store(u.hasPeerUser.Load())
	return blank
}

// ExpectsPassword reports whether AUTH without a user name makes sense. That is so if the default user
// requires a password, or if the given password is one of that user's optional passwords (see the
// password-optional directive).
func (u *Users) ExpectsPassword(password []byte) bool {
	return !u.first.NoPass() || u.first.effective().hasPassword(password)
}

// effective returns the rights used for authentication: the user's ACL rules plus any passwords from
// the `password` directive.
func (u *User) effective() *rights {
	rules, g := u.now.Load(), u.group.Load()
	if g == nil {
		return rules
	}
	r := *rules
	r.noPass, r.passwords = r.noPass && !g.required, slices.Clone(r.passwords)
	for _, h := range g.hashes {
		if !slices.Contains(r.passwords, h) {
			r.passwords = append(r.passwords, h)
		}
	}
	return &r
}

// Listed returns the user as ACL LIST shows it. Unlike Line, it includes the passwords from the
// `password` directive, unless the user needs no password.
func (u *User) Listed() string {
	if u.NoPass() {
		return u.Line()
	}
	shown := &User{name: u.name}
	shown.now.Store(u.effective())
	return shown.Line()
}
