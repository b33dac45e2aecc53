package groupsetup

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"holdfast/backend/acl"
	"holdfast/backend/acl/userconf"
	"holdfast/backend/internal/group/groupsetup/listing"
	"holdfast/backend/internal/role"
)

// A user has the group's value if there is one, and otherwise what the files define (fileusers.go). A value without
// rules is a tombstone: it hides the lines of a deleted user, or at a standby the source's value.

// Origin says why the group has a value for a user.
type Origin string

// The origins of a user's value.
const (
	FromUnknown Origin = ""        // 0.3.0 has replicated it, after a command or a reload
	FromCommand Origin = "command" // it lasts until a command gives the user back to the files
	FromSource  Origin = "source"  // a standby has it from its source
	FromFile    Origin = "file"    // after ACL LOAD, the master's file overrides the others, until all agree or none supports it

	fromReload Origin = "file, for 0.3.0" // takes a reload of the master to nodes that know no listings
	unlisted   Origin = ", in no file"    // is appended when the files cease to define a user that stays
	forgotten  Origin = "forgotten"       // marks a deletion that needs no tombstone

	atStandby  Origin = "command at the standby"        // no value of the source is known; see source.go
	overSource Origin = atStandby + ", over the source" // the source may have one
)

// IsFile reports whether the value only stands in for a line of a file.
func (o Origin) IsFile() bool { return o == FromFile || o == fromReload }

func (o Origin) isCommand() bool   { return o == FromCommand || o == atStandby || o == overSource }
func (o Origin) isAtStandby() bool { return strings.HasPrefix(string(o), string(atStandby)) }
func (o Origin) isSource() bool    { return strings.HasPrefix(string(o), string(FromSource)) }
func (o Origin) isUnlisted() bool  { return strings.HasSuffix(string(o), string(unlisted)) }

func (g *Setup) userValue(name string) *value { return g.userValues[Key{User, name}] }

// dueRules returns the rules that a user must have, or "" if it must not exist.
func (g *Setup) dueRules(name string) string {
	if v := g.userValue(name); v != nil && g.Role.Managed {
		return v.text
	}
	return g.files.merged[name]
}

// settleUsers gives users their due rules. It goes through the connections once for all of them.
func (g *Setup) settleUsers(names ...string) {
	var changed, deleted []*acl.User
	for _, name := range names {
		delete(g.localUsers, name)
		g.notices.due.add(name)
		if rules := g.dueRules(name); rules == "" {
			if user := g.Users.Delete(name); user != nil {
				deleted = append(deleted, user)
			}
		} else if user := g.putUser(name, rules); user != nil {
			changed = append(changed, user)
		}
	}
	if deleted != nil {
		g.UserDeleted(deleted...)
	}
	if changed != nil {
		g.UserChanged(changed...)
	}
}

// putUser gives a user these rules, and returns it if that has changed it.
func (g *Setup) putUser(name, rules string) *acl.User {
	if g.currentText(Key{User, name}) == rules {
		return nil
	}
	user, err := g.Users.Set(name, RuleWords(rules))
	if err != nil {
		g.Log.Warn("Cannot apply a user or setting replicated from the master", "user", name, "error", err)
	}
	return user
}

// restoreUser gives a user back the rules that it had a moment ago.
func (g *Setup) restoreUser(name, rules string) {
	if user := g.putUser(name, rules); user != nil {
		g.UserChanged(user)
	}
	g.ShareUsers(name)
}

// setUser gives the group a value for a user at the master, and returns the changes for the replicas.
func (g *Setup) setUser(name, rules string, from Origin) []Change {
	c, existed := Change{Key{User, name}, rules, from}, g.dueRules(name) != ""
	if rules == "" && g.files.merged[name] == "" && from != overSource && (existed || g.userValue(name) == nil) {
		c.Origin = forgotten
	}
	changed := g.userValues.Put(c)
	switch g.settleUsers(name); {
	case rules == "" && existed:
		return []Change{c, g.deletions.next(name)}
	case changed || from.isCommand(): // a command also ends the replicas' local changes
		return []Change{c}
	}
	return nil
}

// ShareUsers replicates the users that a command has changed. At other nodes than the master, the change is local.
func (g *Setup) ShareUsers(names ...string) {
	var changes []Change
	for _, name := range names {
		switch rules := g.currentText(Key{User, name}); {
		case g.Leads():
			changes = append(changes, g.setUser(name, rules, g.commandOrigin(name, rules))...)
		case rules == g.dueRules(name):
			g.settleUsers(name)
		default:
			g.localUsers[name] = true
			g.notices.due.add(name)
		}
	}
	g.announceAny(changes)
	for _, name := range names {
		g.endOverride(name)
	}
	if len(g.files.stored) == 0 && len(g.deletions.kept) > 0 { // the first deletion begins the listings
		g.ReviewFiles()
	}
}

// Reloaded applies the changes that a reload has found in the node's files, which now have this requirepass.
func (g *Setup) Reloaded(found userconf.Changes, requirePass string) error {
	own, names := usersOf(listing.Users{acl.DefaultName: g.files.own.Users[acl.DefaultName]}), found.Names()
	if g.localUsers[acl.DefaultName] && !g.Role.Managed && !slices.Contains(names, acl.DefaultName) {
		defer g.restoreUser(acl.DefaultName, g.Users.Default().Rules()) // requirepass changes no permissions
	}
	if requirePass != g.files.requirePass {
		if g.Role.Managed && g.hasDefaultLine() { // as at a restart
			g.Log.Warn("requirepass has no effect, because a line defines the default user: change that line")
		} else {
			own.SetPassword(requirePass)
		}
		g.files.requirePass, names = requirePass, append(names, acl.DefaultName)
	}
	if _, err := found.Apply(own); err != nil {
		return err
	}
	g.Users.SetFileText(own.FileText())
	g.Users.SetPeerUser(g.Config().MasterUser)
	lines := maps.Clone(g.files.own.Users)
	for _, name := range found.Gone {
		delete(lines, name)
	}
	maps.Copy(lines, listing.Of(own))
	g.files.reloaded = slices.DeleteFunc(listing.Edits(g.files.own.Users, lines), func(e listing.Edit) bool {
		return g.files.own.File == listing.Generated && !(listing.Listing{Users: listing.Users{e.Name: e.After}}).Has(e.Name) // the operator never had that line
	})
	g.files.edited = g.files.edited || len(g.files.reloaded) > 0
	g.setOwnUsers(lines, false)
	g.ReviewFiles()
	for _, name := range names {
		g.saves.unwritten = nil
		if rules := g.files.counted.Users[name]; g.Leads() && rules != "" && !g.files.counted.Ignores(name) && g.needsValue(name) {
			g.announceAny(g.setUser(name, listing.WithRights(rules, g.files.merged[name]), fromReload))
		}
	}
	g.settleUsers(names...)
	if g.Role.Managed && !g.localUsers[acl.DefaultName] { // the reload may have ended a CONFIG SET of requirepass
		g.settleUsers(acl.DefaultName)
	}
	g.ReviewFiles()
	return nil
}

// hasDefaultLine reports whether a user line or the ACL file gives the default user other rules than it has anyway.
func (g *Setup) hasDefaultLine() bool {
	source := UsersIn(g.Config())
	source.RequirePass = ""
	users, err := source.AsLoaded(g.Users.FileText())
	return err == nil && listing.Listing{Users: listing.Of(users)}.Has(acl.DefaultName)
}

// needsValue reports whether a changed line at the master must become the group's value until all listings are known:
// to replace a value that may have come from a file, or to reach nodes of 0.3.0.
func (g *Setup) needsValue(name string) bool {
	if v := g.userValue(name); v != nil {
		return v.text != "" && (v.origin == FromUnknown || v.origin == fromReload)
	}
	return g.unknownNodes() != nil
}

// usersToSave returns the node's own lines with the changes of commands. It leaves out what only other files define,
// which an operator may be removing, and a replica's local changes, which would reach the group through its file.
func (g *Setup) usersToSave() listing.Users {
	if !g.Role.Managed {
		return listing.Of(g.Users)
	}
	users := maps.Clone(g.files.own.Users)
	if counted := g.files.counted; isOldSave(counted) {
		for name := range counted.Ignored {
			users[name] = counted.Users[name]
		}
		users[acl.DefaultName] = cmp.Or(users[acl.DefaultName], g.files.merged[acl.DefaultName])
	}
	for _, name := range g.userNames() {
		if g.localUsers[name] && g.Role.Kind != role.Replica {
			users[name] = g.currentText(Key{User, name})
		} else if v := g.userValue(name); v != nil {
			users[name] = v.text
		}
	}
	maps.DeleteFunc(users, func(_, rules string) bool { return rules == "" })
	return users
}

// usersOf returns a new set with the given users.
func usersOf(all listing.Users) *acl.Users {
	users := acl.NewUsers()
	for name, rules := range all {
		_, _ = users.Set(name, RuleWords(rules)) // cannot fail, because these are the rules of existing users
	}
	return users
}

// replacing returns a change that gives a user these rules, or deletes the user if there are none.
func replacing(name, rules string) func(*acl.Users) error {
	return func(users *acl.Users) (err error) {
		if rules == "" {
			users.Delete(name)
		} else {
			_, err = users.Set(name, RuleWords(rules))
		}
		return err
	}
}
