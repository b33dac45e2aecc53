package deploy

import (
	"context"
	"fmt"
	"strings"

	"holdfast/backend"
	"holdfast/backend/client"
	"holdfast/conf"
)

// UsersFile is the ACL file of each node, if Spec.Settings has it as node.aclfile.
const UsersFile = "/etc/holdfast/users.acl"

// At first, UsersFile lets both users run ECHO. The employee keeps that right.
const (
	employee, contractor = "employee", "contractor"
	firstPassword        = "first-password"

	employeeLine   = "user " + employee + " on >" + firstPassword + " ~* +@all\n"
	contractorLine = "user " + contractor + " on >" + firstPassword + " ~* +@all\n"
)

// Revocation is an edit of UsersFile after which the contractor cannot run ECHO with its first password.
type Revocation struct {
	Name string
	line string // replaces contractorLine
}

// Revocations lists all kinds.
var Revocations = []Revocation{
	{"disabled user", strings.Replace(contractorLine, " on ", " off ", 1)},
	{"new password", strings.Replace(contractorLine, firstPassword, "second-password", 1)},
	{"fewer rights", strings.Replace(contractorLine, "+@all", "+@all -echo", 1)},
	{"deleted user", ""},
}

func (g *Group) hasUsersFile() bool { return g.Spec.Settings["node.aclfile"] == UsersFile }

// usersFile returns what the operator wants UsersFile to contain.
func (g *Group) usersFile() string {
	text := employeeLine
	if rules := g.Spec.Settings["node.user"]; rules != "" { // see serveArgs
		text += "user " + rules + "\n"
	}
	if g.revocation != nil {
		return text + g.revocation.line
	}
	return text + contractorLine
}

// Revoke edits UsersFile on one machine of a whole group after the other, and has each node read it.
func (g *Group) Revoke(how Revocation) error {
	g.revocation = &how
	for _, m := range g.servers() {
		if err := m.editUsers(g.usersFile()); err != nil {
			return fmt.Errorf("setup: %s takes no edit of its users: %w", m.Name, err)
		}
	}
	return g.checkSpread(g.checkFileUsers)
}

// RenewUsersFiles follows the remedy for an old UsersFile. A group that loses all its data no longer knows that it is old.
func (g *Group) RenewUsersFiles() error {
	if g.revocation == nil {
		return nil
	}
	return g.Revoke(*g.revocation)
}

func (m *Machine) editUsers(text string) (err error) {
	m.Run("editor", func() { err = conf.WriteAtomic(UsersFile, []byte(text), 0o600) })
	node := m.Backend()
	switch {
	case err != nil:
		return err
	case node == nil:
		return errNoNode
	}
	err = errNoNode
	m.Node.Process().Run(func() { err = backend.Reload(node) })
	return err
}

// checkFileUsers checks that all nodes and proxies give the users of UsersFile the rights of the operator's last edit.
func (g *Group) checkFileUsers(ctx context.Context) error {
	if !g.hasUsersFile() {
		return nil
	}
	for _, addr := range append(addrs(g.servers(), nodePort), g.Endpoints()...) {
		for _, user := range []string{employee, contractor} {
			switch err, revoked := echoAs(ctx, addr, user), user == contractor && g.revocation != nil; {
			case revoked && err == nil:
				return fmt.Errorf("setup: %s serves the %s, although all files were edited: %s", addr, user, g.revocation.Name)
			case err != nil && !(revoked && isRefusal(err)):
				return fmt.Errorf("setup: %s does not serve the %s: %w", addr, user, err)
			}
		}
	}
	return nil
}

func echoAs(ctx context.Context, addr, user string) error {
	conn, err := client.Dial(ctx, addr, client.Options{})
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err = conn.Do(ctx, "AUTH", user, firstPassword); err == nil {
		_, err = conn.Do(ctx, "ECHO", user)
	}
	return err
}

func isRefusal(err error) bool {
	return strings.HasPrefix(err.Error(), "WRONGPASS") || strings.HasPrefix(err.Error(), "NOPERM")
}
