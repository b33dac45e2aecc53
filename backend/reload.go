package backend

import (
	"errors"
	"slices"
	"strings"

	"holdfast/backend/acl"
	"holdfast/backend/acl/userconf"
	"holdfast/backend/internal/group/groupsetup"
	"holdfast/conf"
)

// Reread reads the configuration file and the ACL file again, and applies their changes, except to settings
// for which the group has a value. It logs what has changed, and what a restart is needed for. If there is a mistake in one
// of the files, nothing changes.
func (n *Node) Reread() { _ = Reload(n) }

// Reload applies the configuration and ACL files again like Node.Reread, but returns the error in
// addition to logging it.
func Reload(n *Node) error {
	var changed, fixed []string
	err := n.Settings.Reread(func(read *conf.NodeConfig, changes []conf.Pair, others []string) (err error) {
		if err := n.ports.group.Refresh(); err != nil && !slices.Contains(others, "tls-group-ca") {
			return err
		}
		defer n.ports.group.Refresh()                // ends plain links if tls-group-optional was turned off
		users := readUsers(n, read, changes, others) // takes long for many users
		n.Mu.Lock()
		defer n.Mu.Unlock()
		if users.config != n.Config() || users.fileText != n.users.FileText() { // a command has come between
			users = readUsers(n, read, changes, others)
		}
		changed, fixed, err = n.applyReload(read, changes, users)
		return err
	})
	if err != nil {
		n.Log.Warn("The configuration file was read again, and nothing was changed: " + err.Error())
		return err
	}
	n.setup.AwaitListing()
	n.Log.Info("The configuration file was read again", "changed", strings.Join(changed, " "), "needs-restart", strings.Join(fixed, " "))
	_, warnings := n.Settings.Unapplied()
	for _, w := range warnings {
		n.Log.Warn(w)
	}
	return nil
}

// Unapplied returns the directives that the last Reload has left for a restart, and its warnings.
func Unapplied(n *Node) (restart, notes []string) {
	restart, notes = n.Settings.Unapplied()
	for _, c := range n.setup.Notices() {
		notes = append(notes, c.Text)
	}
	return restart, notes
}

// Overridden names the edits of users that the last Reload has read, but that a command overrides or the group ignores,
// each with its remedy. The text may have hashes of passwords. It is "" if there are no such edits.
func Overridden(n *Node) string {
	n.Mu.Lock()
	defer n.Mu.Unlock()
	return strings.Join(n.setup.Overridden(), "\n")
}

// userSources lists the directives that define users and passwords. Reloading the configuration file
// can change them, but CONFIG SET cannot.
var userSources = []string{"user", "aclfile", "password", "password-file", "password-optional"}

// reloadedUsers is what a reload has found in the files that define users.
type reloadedUsers struct {
	userconf.Changes
	err    error
	file   string   // the ACL file, or ""
	others []string // the changed directives that CONFIG SET cannot change

	config   *conf.NodeConfig // that the files were compared with
	fileText string           // of the ACL file that they were compared with
}

// readUsers compares the users in the files with those that the node last read or wrote. It needs no lock.
func readUsers(n *Node, read *conf.NodeConfig, changes []conf.Pair, others []string) reloadedUsers {
	r := reloadedUsers{others: others, config: n.Config(), fileText: n.users.FileText()}
	next := *r.config
	next.MasterUser = read.MasterUser
	if slices.ContainsFunc(changes, func(p conf.Pair) bool { return p.Name == "requirepass" }) {
		next.RequirePass = read.RequirePass
	}
	if n.SharedRole.Load().Managed && !slices.Equal(read.Users, next.Users) && !slices.Contains(others, "user") { // an edit has undone a CONFIG REWRITE
		r.others = append(slices.Clone(others), "user")
	}
	if slices.Contains(r.others, "user") {
		next.Users = read.Users
	}
	if slices.Contains(r.others, "aclfile") {
		next.ACLFile = read.ACLFile
	}
	from, to := groupsetup.UsersIn(r.config), groupsetup.UsersIn(&next)
	defined, err := to.All()
	if err == nil {
		r.Changes, err = userconf.ChangesOf(n.users, from, to, defined)
	}
	r.file, r.err = to.File, err
	return r
}

// applyReload atomically applies a reloaded configuration. It returns the directives that it changed and
// those that need a restart. The engine lock is held.
func (n *Node) applyReload(read *conf.NodeConfig, changes []conf.Pair, users reloadedUsers) (changed, fixed []string, err error) {
	if n.Tasks.Canceled() { // Close may already have closed the append-only file and freed the store
		return nil, nil, errors.New("the node is stopping")
	}
	if users.err != nil {
		return nil, nil, users.err
	}
	others := users.others
	// Apply the group's shared password first, because it may replace requirepass. The checks below
	// need the resulting password to refuse changes that would lock out the group's own nodes,
	// sentinels and proxies.
	n.users.SetGroupPasswords(read.Passwords, read.PasswordRequired())
	defer func() {
		n.users.SetGroupPasswords(n.Config().Passwords, n.Config().PasswordRequired())
		n.rulesChanged(n.users.Default())
	}()
	if err := n.locksOut(true, func(next *acl.Users) error { _, err := users.Apply(next); return err }); err != nil {
		return nil, nil, err
	}
	changes = slices.DeleteFunc(changes, func(p conf.Pair) bool { return n.setup.Holds(p.Name) })
	if !n.life.started.Load() || n.Loading.Load() {
		for _, p := range changes {
			if touchesFiles(p) {
				fixed = append(fixed, p.Name)
			}
		}
		changes = slices.DeleteFunc(changes, touchesFiles)
	}
	if len(changes) > 0 {
		if err := n.changeSettings(changes, true, conf.FromFile); err != nil {
			return nil, nil, err
		}
	}
	for _, p := range changes {
		changed = append(changed, p.Name)
	}
	var sources []conf.Pair // directives that only a reload changes
	for _, name := range others {
		reloadable := slices.Contains(userSources, name) || strings.HasPrefix(name, "tls-group-") || strings.HasPrefix(name, "source-")
		if !reloadable || conf.TLSAwaitsRestart(name, others) {
			fixed = append(fixed, name)
			continue
		}
		text, _ := conf.Of(*read).Value(name)
		sources, changed = append(sources, conf.Pair{Name: name, Value: text}), append(changed, name)
	}
	if err := n.Settings.Put(sources...); err != nil {
		return nil, nil, err
	}
	if len(users.Names()) > 0 && users.file != "" && !slices.Contains(changed, "aclfile") {
		changed = append(changed, "aclfile")
	}
	return changed, fixed, n.setup.Reloaded(users.Changes, read.RequirePass)
}
