package conf

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// GroupPassword is the password that all components of a group share. It protects every port of a component,
// and the component logs in to the others with it.
type GroupPassword struct {
	Passwords        []string `conf:"password"` // accepted passwords, from this directive or PasswordFile; outgoing connections use the first
	PasswordFile     string   `conf:"password-file"`
	PasswordOptional bool     `conf:"password-optional"`
}

// PasswordRequired reports whether the password is enforced on the component's ports.
func (g *GroupPassword) PasswordRequired() bool { return len(g.Passwords) > 0 && !g.PasswordOptional }

// Login returns the credentials for an outgoing connection. If the password argument is empty and the
// group has a shared password, Login returns the shared password, and replaces an empty user with
// "default": a server that has no password yet accepts AUTH only with a user name. Otherwise it
// returns its arguments unchanged.
func (g *GroupPassword) Login(user, password string) (string, string) {
	if password != "" || len(g.Passwords) == 0 {
		return user, password
	}
	return cmp.Or(user, "default"), g.Passwords[0]
}

// ComponentLogin is like Login, but sends the group's password as protocol.GroupUser instead of the default user,
// whom an ACL rule may have disabled.
func (g *GroupPassword) ComponentLogin(user, password string) (string, string) {
	user, password = g.Login(user, password)
	if (user == "" || user == "default") && slices.Contains(g.Passwords, password) {
		user = "holdfast-group"
	}
	return user, password
}

// likeComment matches what people may mean as a comment, but what may also be a pass phrase.
var likeComment = regexp.MustCompile(`\s#|^(;|//)\s`).MatchString

// Comments looks for comments in the password file or in HOLDFAST_PASSWORD, where they count as passwords. It returns
// a warning or "", and the error with which a new group refuses the passwords, if any. Neither quotes a line.
func (g *GroupPassword) Comments() (warning string, refusal error) {
	source := cmp.Or(g.PasswordFile, Variable("password"))
	switch {
	case g.PasswordFile == "" && !slices.Equal(g.Passwords, trimmedLines(secretInEnvironment("password"))):
	case len(g.Passwords) > 1 && slices.ContainsFunc(g.Passwords, func(line string) bool { return strings.HasPrefix(line, "#") }):
		fault := source + " has a line that begins with #, which is not a comment but a valid password"
		return fault + ": make a real password the first line and reload every machine, then delete the comment and reload again",
			errors.New(fault + ": delete that line")
	case slices.ContainsFunc(g.Passwords, likeComment):
		return source + " seems to have a comment, but each whole line is a password: if that is a mistake, change the password", nil
	}
	return "", nil
}

// ReadPasswords returns the passwords in a file, one per line. An empty file is an error, so that a
// secret that failed to deploy does not leave the ports unprotected.
func ReadPasswords(file string) ([]string, error) {
	text, err := ReadText(file)
	if err != nil {
		return nil, err
	}
	passwords := trimmedLines(text)
	if len(passwords) == 0 {
		return nil, fmt.Errorf("%s is empty: write the password into its first line", file)
	}
	return passwords, nil
}

// PasswordInEnvironment returns the first password in HOLDFAST_PASSWORD, or "".
func PasswordInEnvironment() string { return cmp.Or(trimmedLines(secretInEnvironment("password"))...) }

func trimmedLines(text string) (lines []string) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}

// groupPassword loads g.Passwords from the file named by password-file, if that is set. The file
// overrides HOLDFAST_PASSWORD.
func (v validator) groupPassword(g *GroupPassword) {
	if len(g.Passwords) > 0 && v.overridesFileVariable("password") {
		g.PasswordFile = ""
	}
	if g.PasswordFile == "" {
		v.passwordIsNotLost(g, "password")
		v.passwordIsNotLost(g, "password-file")
		return
	}
	if len(g.Passwords) > 0 && v.at("password", "") != variablePlace("password") {
		v.fault("password-file", "cannot be combined with password: remove one of them")
		return
	}
	var err error
	if g.Passwords, err = ReadPasswords(inDir(v.workDir, g.PasswordFile)); err != nil {
		v.fault("password-file", "%w", err)
		return
	}
	v.secretFiles = append(v.secretFiles, g.PasswordFile)
}

// passwordIsNotLost refuses to leave the ports open when the directive's variable is set. Only an empty flag may
// do that.
func (v validator) passwordIsNotLost(g *GroupPassword, directive string) {
	switch at := v.at(directive, ""); {
	case len(g.Passwords) > 0 || os.Getenv(Variable(directive)) == "":
	case at == variablePlace(directive):
		v.fault(directive, "is blank: give the variable a value, or unset it")
	case at.Line > 0:
		v.fault(directive, "is empty, and would override %s: remove one of them", Variable(directive))
	}
}
