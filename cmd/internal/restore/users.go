package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/backend/protocol"
	"holdfast/cmd/internal/printable"
)

// A restore deletes no user, and locks out neither the operator nor the group's components:
//
//  1. A user that the server lacks is created: nobody can be logged in as that user.
//  2. The default user and the operator's user are changed only if they keep all passwords and get all
//     permissions.
//  3. The master of a group refuses a change that would lock out a component, so other users are left to
//     it. At other servers rule 2 also covers the users that a replica, sentinel or proxy could be using.

func (j *job) planUsers(ctx context.Context) error {
	users := j.contents.Users
	switch {
	case !j.Users && len(users) > 0:
		j.setup.note("Left out the users (%s); --users restores them", list(namesOf(users)))
		return nil
	case !j.Users:
		return nil
	case len(users) == 0:
		j.setup.note("The snapshot has no users; it holds only those that ACL SETUSER gave a group")
		return nil
	}
	current, err := j.currentUsers(ctx)
	if err != nil {
		return fmt.Errorf("cannot restore the users: %w", err)
	}
	for _, u := range users {
		if why := j.reasonToLeave(u.Name, current[u.Name], u.Value); why != "" {
			j.setup.note("Left out the user %s, because %s; change it with ACL SETUSER", printable.Name(u.Name), why)
		} else {
			j.setup.users = append(j.setup.users, u)
		}
	}
	if len(j.setup.users) > 0 {
		j.setup.note("Will restore these users: %s", list(namesOf(j.setup.users)))
	}
	return j.require(ctx, "the users", "ACL", "SETUSER", unusedName(), "no-such-rule")
}

// currentUsers returns the rules of the server's users by name.
func (j *job) currentUsers(ctx context.Context) (map[string]string, error) {
	v, err := j.link.do(ctx, anyDB, "ACL", "LIST")
	rules := map[string]string{}
	for _, line := range v.Strings() {
		name, text, _ := strings.Cut(strings.TrimPrefix(line, "user "), " ")
		rules[name] = text
	}
	return rules, err
}

// reasonToLeave says why a user's current rules must not be replaced, or returns "".
func (j *job) reasonToLeave(name, current, restored string) string {
	if current == "" {
		return ""
	}
	old := parseUser(current)
	switch {
	case current == restored && name != acl.DefaultName, keepsAccess(old, parseUser(restored)):
		return ""
	case name == acl.DefaultName:
		return "clients and the group's components log in with its current passwords"
	case name == cmp.Or(j.Server.User, acl.DefaultName):
		return "this restore is logged in as that user"
	case !j.server.guardsLogins() && (old == nil || mayBeComponent(old)):
		return "a replica, sentinel or proxy may log in as that user"
	}
	return ""
}

// guardsLogins reports whether the server refuses changes of users that would lock out a component. The
// releases that report holdfast_memory_left do, in a group.
func (s *server) guardsLogins() bool {
	return s.info["holdfast_group"] != "" && s.info["holdfast_memory_left"] != ""
}

// parseUser returns a user with the given rules, or nil if they are not understood.
func parseUser(rules string) *acl.User {
	u, err := acl.NewUsers().Set("user", acl.SplitRules(rules))
	if err != nil {
		return nil
	}
	return u
}

// keepsAccess reports whether the restored rules keep all passwords of the old ones, agree with them on
// nopass, and allow everything.
func keepsAccess(old, restored *acl.User) bool {
	if old == nil || restored == nil || !restored.Enabled() || !restored.Unrestricted() || old.NoPass() != restored.NoPass() {
		return false
	}
	return old.Enabled() && !slices.ContainsFunc(old.Passwords(), func(hash string) bool { return !slices.Contains(restored.Passwords(), hash) })
}

// mayBeComponent reports whether a user may run a command that applications do not need and components do.
func mayBeComponent(u *acl.User) bool {
	return u.Enabled() && slices.ContainsFunc([]string{"psync", "replicaof", "slaveof", "role", "holdfast|hello"}, func(name string) bool {
		return u.Check(command.Named(name), [][]byte{[]byte(name)}).OK()
	})
}

func (j *job) restoreUsers(ctx context.Context) (failed error) {
	for _, u := range j.setup.users {
		j.changed = true
		v, err := j.link.ask(ctx, anyDB, append([]string{"ACL", "SETUSER", u.Name, "reset"}, acl.SplitRules(u.Value)...)...)
		switch {
		case err != nil:
			return err
		case v.Err() == nil:
		case strings.Contains(v.Text, protocol.PhraseFirstSet): // rule 3
			j.say("Left out the user %s: %s", printable.Name(u.Name), printable.Name(v.Text))
		default:
			failed = errors.Join(failed, fmt.Errorf("cannot restore the user %s: %s", printable.Name(u.Name), printable.Name(v.Text)))
		}
	}
	return failed
}
