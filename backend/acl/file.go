package acl

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"holdfast/backend/protocol"
)

// Declare creates users from `user` directives, each given as its arguments. A user may be declared only
// once. Declaring the default user resets its rules.
func (u *Users) Declare(lines [][]string) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	seen := make(map[string]bool)
	for _, words := range lines {
		name := words[0]
		switch {
		case seen[name]:
			return fmt.Errorf("Error in user declaration '%s': %w", withoutPassword(name), errDuplicate)
		case hasBlank(name):
			return ErrName
		case name == protocol.GroupUser:
			return errBuiltIn
		}
		seen[name] = true
		if err := u.declare(name, words[1:]); err != nil {
			return err
		}
	}
	return nil
}

func (u *Users) declare(name string, words []string) error {
	rules, unclosed := join(words)
	if unclosed != "" {
		return fmt.Errorf("Error in user declaration '%s': Unmatched parenthesis in selector definition.", withoutPassword(cmp.Or(quotable(unclosed), name)))
	}
	e := u.editor()
	for i, rule := range rules {
		switch err := e.apply(rule); {
		case err == nil:
		case quotable(rule) != "":
			return fmt.Errorf("Error in user declaration '%s': %w", quotable(rule), err)
		default:
			return fmt.Errorf("Error in user declaration '%s', rule %d after the name: %w", withoutPassword(name), i+1, err)
		}
	}
	user := u.byName[name]
	if user == nil {
		user = &User{name: name}
		u.byName[name] = user
	}
	u.assign(user, e.settle())
	return nil
}

// withoutPassword redacts the password in a rule, so that an error message can quote the rule.
func withoutPassword(rule string) string {
	if i := strings.IndexAny(rule, "><#!"); i >= 0 {
		return rule[:i+1] + "…"
	}
	return rule
}

// quotablePart matches a rule that has the form of a command or category name, or else the sign that
// introduces a password.
var quotablePart = regexp.MustCompile(`^\(?([+-]@?([a-z|_.-]+|[A-Z|_.-]+)$|[><#!])`)

// quotable returns an invalid rule as an error message may show it, or "" if the rule may be a password
// that lacks its ">".
func quotable(rule string) string { return withoutPassword(quotablePart.FindString(rule)) }

// File returns the users as the text of an ACL file: one line each.
func (u *Users) File() string {
	var b strings.Builder
	for _, user := range u.All() {
		b.WriteString(user.Line() + "\n")
	}
	return b.String()
}

// FileText returns the text of the ACL file as it was when these users were last loaded from it or saved there.
func (u *Users) FileText() string {
	u.mu.RLock()
	defer u.mu.RUnlock()
	return u.fileText
}

// SetFileText records the text of the ACL file after the users were synchronized with it.
func (u *Users) SetFileText(text string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.fileText = text
}

// Load replaces all users with those in the text of an ACL file. If the text is invalid, it changes
// nothing and returns all errors, prefixed with the file name. A user that the file defines keeps its
// *User. So does the default user, which gets its initial rules if the file omits it. Load returns the
// removed users, whose clients must be closed.
func (u *Users) Load(file, text string) (removed []*User, err error) {
	return u.load(file, text, false)
}

// LoadRedacted is like Load, but its error quotes nothing that may be a password, and so can be logged.
// The error of Load is Redis's reply to ACL LOAD.
func (u *Users) LoadRedacted(file, text string) (removed []*User, err error) {
	return u.load(file, text, true)
}

func (u *Users) load(file, text string, redact bool) (removed []*User, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	read := fileReader{file: file, redact: redact, users: map[string]*rights{}, fresh: u.editor}
	for i, line := range strings.Split(text, "\n") {
		read.line(i+1, strings.Trim(line, " \t\r\n"))
	}
	if read.problems.Len() > 0 {
		return nil, errors.New(read.problems.String() + "WARNING: ACL errors detected, no change to the previously active ACL rules was performed")
	}
	for name, user := range u.byName {
		if user != u.first && read.users[name] == nil {
			delete(u.byName, name)
			u.assign(user, gone)
			removed = append(removed, user)
		}
	}
	if read.users[DefaultName] == nil {
		read.users[DefaultName] = defaultRights()
	}
	for name, r := range read.users {
		if u.byName[name] == nil {
			u.byName[name] = &User{name: name}
		}
		u.assign(u.byName[name], r.settle())
	}
	u.fileText = text
	return removed, nil
}

// fileReader parses an ACL file and collects its errors. The error texts match Redis (acl.c, ACLLoadFromFile).
type fileReader struct {
	file     string
	redact   bool // unlike Redis, quote nothing that may be a password
	users    map[string]*rights
	fresh    func() *editor
	problems strings.Builder
}

func (f *fileReader) line(number int, line string) {
	words := strings.Split(line, " ")
	switch {
	case line == "" || line[0] == '#':
	case words[0] != "user" || len(words) < 2:
		f.problem("%s:%d should start with user keyword followed by the username. ", f.file, number)
	case hasBlank(words[1]):
		f.problem("'%s:%d: username '%s' contains invalid characters. ", f.file, number, f.shownName(words[1]))
	case words[1] == protocol.GroupUser:
		f.problem("%s:%d: %s. ", f.file, number, errBuiltIn)
	case f.users[words[1]] != nil:
		f.problem("WARNING: Duplicate user '%s' found on line %d. ", f.shownName(words[1]), number)
	default:
		f.user(number, words[1], words[2:])
	}
}

// shownName returns a user name as an error shows it. In a line that has tabs between its words, the
// name includes the rules.
func (f *fileReader) shownName(name string) string {
	if !f.redact {
		return name
	}
	if i := strings.IndexAny(name, blanks); i >= 0 {
		name = name[:i+1] + "…"
	}
	return withoutPassword(name)
}

// user parses one user's rules. Errors about unknown commands quote the rule. Of all other errors only
// the first is reported, without the rule, which might contain a password.
func (f *fileReader) user(number int, name string, words []string) {
	e := f.fresh()
	f.users[name] = e.rights
	rules, unclosed := join(words)
	if unclosed != "" {
		f.problem("%s:%d: Unmatched parenthesis in selector definition.", f.file, number)
	}
	told := false
	for i, rule := range slices.DeleteFunc(rules, func(rule string) bool { return rule == "" }) {
		rule = strings.Trim(rule, "\t\r\n")
		switch err := e.apply(rule); {
		case err == nil:
		case f.redact && (quotable(rule) != rule || !errors.Is(err, errUnknown)):
			f.problem("%s:%d: rule %d after the name: %s. ", f.file, number, i+1, err)
		case errors.Is(err, errUnknown):
			f.problem("%s:%d: Error in applying operation '%s': %s. ", f.file, number, rule, err)
		case !told:
			f.problem("%s:%d: %s. ", f.file, number, err)
			told = true
		}
	}
}

func (f *fileReader) problem(format string, args ...any) { fmt.Fprintf(&f.problems, format, args...) }
