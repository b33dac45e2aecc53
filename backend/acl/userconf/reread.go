package userconf

import (
	"slices"

	"holdfast/backend/acl"
)

// Changes lists the users whose definition in the files has changed since the files were read. It excludes
// changes made only with ACL SETUSER.
type Changes struct {
	Users []*acl.User // added or modified users
	Gone  []string    // names of removed users

	fileText, peerUser string
}

// ChangesOf returns the users whose definitions in the configuration and ACL files have changed since
// the files were loaded. The parameters "was" and "is" are the old and new directives, and "now" holds
// the users that the files currently define (see All). Changes to requirepass and acl-pubsub-default
// are ignored.
func ChangesOf(users *acl.Users, was, is Source, now *acl.Users) (c Changes, err error) {
	was.RequirePass, was.AllChannels = is.RequirePass, is.AllChannels
	before, err := was.AsLoaded(users.FileText())
	if err != nil {
		return c, err
	}
	for _, u := range before.All() {
		if now.Find(u.Name()) == nil {
			c.Gone = append(c.Gone, u.Name())
		}
	}
	for _, u := range now.All() {
		if old := before.Find(u.Name()); old == nil || old.Rules() != u.Rules() {
			c.Users = append(c.Users, u)
		}
	}
	c.fileText, c.peerUser = now.FileText(), is.PeerUser
	return c, nil
}

// AsLoaded is like All, but takes the text that the ACL file had.
func (s Source) AsLoaded(fileText string) (*acl.Users, error) {
	users, err := s.Users(nil)
	if err == nil && s.File != "" {
		_, err = users.Load(s.File, fileText)
	}
	return users, err
}

// Names returns the names of all users that change.
func (c *Changes) Names() []string {
	all := slices.Clone(c.Gone)
	for _, u := range c.Users {
		all = append(all, u.Name())
	}
	return all
}

// Apply changes the users, and returns those that it has deleted.
func (c *Changes) Apply(users *acl.Users) (deleted []*acl.User, err error) {
	for _, name := range c.Gone {
		if u := users.Delete(name); u != nil {
			deleted = append(deleted, u)
		}
	}
	for _, u := range c.Users {
		users.Copy(u)
	}
	users.SetFileText(c.fileText)
	users.SetPeerUser(c.peerUser)
	return deleted, nil
}
