// Package userconf creates a server's users from its configuration and writes changes back. Nodes and
// sentinels share it.
//
// requirepass sets the default user's password. Other users come from either `user` directives or an ACL
// file; an entry for the default user there replaces all its rules. CONFIG REWRITE saves users as directives
// (Keep), and ACL SAVE writes the ACL file (Source.Save).
package userconf

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"

	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/conf"
)

// Redis's replies to ACL LOAD and ACL SAVE without an ACL file, and to a failed ACL SAVE.
const (
	NoFile = "ERR This Redis instance is not configured to use an ACL file. You may want to specify users via the ACL SETUSER command " +
		"and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in order to store users in the Redis configuration."
	NotSaved = "ERR There was an error trying to save the ACLs. Please check the server logs for more information"
)

// SaveReply returns the reply to a save that has failed with err: the given one of Redis, unless the file was edited.
func SaveReply(err error, ofRedis string) string {
	if conf.IsEdited(err) {
		return "ERR " + err.Error()
	}
	return ofRedis
}

// Source holds the directives that define users.
type Source struct {
	Group       conf.GroupPassword
	PeerUser    string // masteruser or sentinel-user
	RequirePass string
	Lines       []string // arguments of each `user` directive
	File        string   // path of the ACL file (the aclfile directive); empty if there is none
	Dir         string   // base directory of a relative File
	AllChannels bool     // new users may use all channels

	// ImpliesDefault makes Keep omit a needless line for the default user, which would hide later edits of requirepass.
	ImpliesDefault bool

	NameBy func(full string) *command.Command // resolves command names in rules; nil: use a node's commands
}

// Start creates all users at startup, including those in the ACL file, and logs the disabled ones.
func (s Source) Start(log *slog.Logger) (*acl.Users, error) {
	users, err := s.Users(func(text string) { log.Warn(text) })
	if err != nil {
		return nil, err
	}
	for _, u := range users.All() {
		if !u.Enabled() {
			log.Info(fmt.Sprintf("The user '%s' is disabled (there is no 'on' modifier in the user description). Make sure this is not a configuration error.", u.Name()))
		}
	}
	if s.File == "" {
		return users, nil
	}
	if _, err := s.read(users.LoadRedacted); err != nil {
		return nil, fmt.Errorf("Aborting Redis startup because of ACL errors: %w", err)
	}
	return users, nil
}

// Users creates the users without reading the ACL file. warn, if not nil, receives deprecation warnings.
func (s Source) Users(warn func(text string)) (*acl.Users, error) {
	users := acl.NewUsers()
	users.Warn = warn
	if s.NameBy != nil {
		users.NameBy(s.NameBy)
	}
	users.OpenChannels(s.AllChannels)
	users.SetPassword(s.RequirePass)
	users.SetGroupPasswords(s.Group.Passwords, s.Group.PasswordRequired())
	users.SetPeerUser(s.PeerUser)
	var all [][]string
	for _, line := range s.Lines {
		words, ok := conf.SplitArgs(line)
		if !ok || len(words) == 0 {
			name := cmp.Or(acl.SplitRules(line)...) // the other words may hold a password
			return users, fmt.Errorf("user %q: unbalanced quotes", name)
		}
		all = append(all, words)
	}
	return users, users.Declare(all)
}

// All creates all users, including those in the ACL file.
func (s Source) All() (*acl.Users, error) {
	users, err := s.Users(nil)
	if err == nil && s.File != "" {
		_, err = s.read(users.LoadRedacted)
	}
	return users, err
}

// path returns the path of the ACL file.
func (s Source) path() string {
	if filepath.IsAbs(s.File) {
		return s.File
	}
	return filepath.Join(s.Dir, s.File)
}

// Load implements ACL LOAD: it replaces all users with those in the ACL file, and returns the removed users.
func (s Source) Load(users *acl.Users) (removed []*acl.User, err error) { return s.read(users.Load) }

// read passes the text of the ACL file to load.
func (s Source) read(load func(file, text string) ([]*acl.User, error)) (removed []*acl.User, err error) {
	text, err := conf.ReadText(s.path())
	if err != nil {
		return nil, fmt.Errorf("Error loading ACLs, opening file '%s': %w", s.File, err)
	}
	return load(s.File, text)
}

// Save writes the users to the ACL file. It returns a conf.EditedError if the file has changed since they were loaded or saved.
func (s Source) Save(users *acl.Users) error { return s.SaveOver(users.FileText(), users) }

// SaveOver is like Save, for a file that had the given text when it was last read.
func (s Source) SaveOver(read string, users *acl.Users) error {
	text := users.File()
	err := conf.ReplaceText(s.path(), read, text)
	if err == nil {
		users.SetFileText(text)
	}
	return err
}

// WarnOfUnsaved warns if the ACL file differs from the current users. CONFIG REWRITE does not write that file.
func (s Source) WarnOfUnsaved(users *acl.Users, log *slog.Logger) {
	if s.File == "" {
		return
	}
	saved, err := Source{NameBy: s.NameBy, File: s.File, Dir: s.Dir}.All()
	if err != nil || saved.File() != users.File() {
		log.Warn("The current users differ from " + s.File + " and will be lost on restart. Run ACL SAVE to save them.")
	}
}

// Keep stores the users in the settings, so that CONFIG REWRITE saves them. It does nothing if there
// is an ACL file or if a restart would create the same users anyway. The parameter "next" is the
// configuration that a restart would load, and the source function extracts the user directives from a
// configuration. A `user` directive takes precedence over requirepass.
func Keep[C conf.Config](settings *conf.Settings[C], users *acl.Users, next *C, source func(*C) Source) error {
	if source(next).File != "" {
		return nil
	}
	same := func(next *C) bool {
		made, err := source(next).Users(nil)
		return err == nil && made.File() == users.File()
	}
	if same(next) {
		return nil
	}
	before := source(settings.Config()).Lines
	put := func(lines []string) (next *C, err error) {
		if err = settings.Put(conf.Pair{Name: "user", Value: strings.Join(lines, "\n")}); err == nil {
			next, err = settings.AfterRewrite()
		}
		return next, err
	}
	next, err := put(nil) // clear the main file's users, to see which ones the command line and included files define
	if err != nil {
		return err
	}
	if elsewhere, err := source(next).Users(nil); err == nil {
		next, err = put(lines(users, elsewhere, len(source(next).Lines) > 0 || source(next).ImpliesDefault))
		if err == nil && same(next) {
			return nil
		}
	}
	if _, err := put(before); err != nil {
		return err
	}
	return errElsewhere
}

var errElsewhere = errors.New("cannot save the users: an included file or the command line defines some of them differently")

// lines returns the arguments of a `user` directive for each user. The second parameter holds the
// users that included files and the command line define. If the third parameter is true, users that
// are already defined identically there are omitted.
func lines(users, elsewhere *acl.Users, some bool) (all []string) {
	for _, u := range users.All() {
		if there := elsewhere.Find(u.Name()); !some || there == nil || there.Rules() != u.Rules() {
			all = append(all, conf.JoinArgs(append([]string{u.Name()}, acl.SplitRules(u.Rules())...)))
		}
	}
	return all
}
