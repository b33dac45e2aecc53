package groupsetup

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"holdfast/backend/acl"
	"holdfast/backend/internal/group/groupsetup/listing"
	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
)

// ResetUser undoes the commands that have changed a user, so that the files count again.
func (g *Setup) ResetUser(name string) error {
	if g.ReviewFiles(); g.Leads() {
		if err := g.admitOldLines(name); err != nil {
			return err
		}
	}
	if !g.Leads() || g.userValue(name) == nil && g.rulesOfFiles(name) == g.files.merged[name] {
		g.settleUsers(name)
		return nil
	}
	defer g.AnnounceIfDue()
	return g.dropValue(name)
}

// dropValue gives a user back to the files. If it sets g.due, the replicas learn that from the next whole setup.
func (g *Setup) dropValue(name string) error {
	rules := g.rulesOfFiles(name)
	if rules == "" {
		return errors.New("no file defines the user " + name + ": add its line and reload, or remove it with ACL DELUSER")
	}
	if err := g.LocksOut(replacing(name, rules)); err != nil {
		return err
	}
	if rules != g.files.merged[name] {
		delete(g.files.outcome.rights, name)
		g.mergeFiles()
		g.due = true
	}
	c := Change{Key: Key{User, name}, Origin: forgotten}
	g.userValues.Put(c)
	g.settleUsers(name)
	if g.due = g.due || !g.allKnowForgotten(); !g.due {
		g.Announce(c)
	}
	return nil
}

// allKnowForgotten reports whether a forgotten change ends only the value of a user that the files define. A standby or a node
// of 0.3.0 would delete the user.
func (g *Setup) allKnowForgotten() bool {
	isOld := func(r repl.ReplicaInfo) bool { return r.Native && !r.KnowsFiles }
	return g.Site.Pair == "" && g.unknownNodes() == nil && !slices.ContainsFunc(g.Feeds.Replicas(), isOld)
}

// rulesOfFiles returns the rules that dropValue gives a user. If all lines have the same rights, no earlier edit counts.
func (g *Setup) rulesOfFiles(name string) string {
	files := g.files.nodes()
	if rules := files.User(name, ""); rules != "" && files.Grant(name, rules) {
		return rules
	}
	return g.files.merged[name]
}

// endOverride gives a user back to the files if a command has just made it equal to its line at every member.
func (g *Setup) endOverride(name string) {
	f, rules := &g.files, g.dueRules(name)
	if rules == "" || !g.Leads() || !listing.Same(rules, f.own.Users[name]) {
		return
	}
	if v := g.userValue(name); v != nil && v.origin == overSource { // the source's value would return
		return
	}
	g.ReviewFiles()
	_, members := g.Addrs()
	reporting := slices.DeleteFunc(g.Feeds.Replicas(), func(r repl.ReplicaInfo) bool { return r.Files == "" })
	allKnown := members != nil && g.unknownNodes() == nil && (len(f.stored) > 0 || len(reporting) >= len(members)-1)
	if files := f.nodes(); allKnown && files.Count(name, rules) == len(files) && g.dropValue(name) == nil {
		g.AnnounceIfDue()
	}
}

// Overridden returns two lines for each edit of the last reload that a command overrides with another value. The second
// is the command that applies the edit, and may have hashes of passwords. Another line names the edits that the group ignores,
// or says that it may.
func (g *Setup) Overridden() (lines []string) {
	f := &g.files
	if err := f.oldFileError(f.ignoredEdits(f.reloaded)); err != nil {
		lines = append(lines, "Not all users are in force: "+err.Error())
	} else if g.Role.Managed && f.editsMayBeIgnored() {
		lines = append(lines, unconfirmedEdits)
	}
	for _, e := range f.reloaded {
		if remedy := g.remedy(e); remedy != "" && !f.counted.Ignores(e.Name) {
			lines = append(lines, "A command overrides the edit of user "+e.Name+". To apply the edit, run:", "  "+remedy)
		}
	}
	return lines
}

// remedy returns the shell command that applies an overridden edit and changes nothing else, or "".
func (g *Setup) remedy(e listing.Edit) string {
	v, files := g.userValue(e.Name), g.files.nodes()
	if v == nil || !g.Role.Managed || v.origin == FromUnknown || v.origin.IsFile() && v.text != "" || g.leavesGroupPassword(e, v.text) {
		return ""
	}
	switch wanted := e.ApplyPasswords(e.ApplyRights(v.text), files); {
	case e.After == "" && v.text != "" && !files.Have(e.Name):
		return shellLine("holdfast cli ACL DELUSER", e.Name)
	case e.After == "" || listing.Same(wanted, v.text):
		return ""
	case v.text == "" || listing.Same(wanted, g.rulesOfFiles(e.Name)):
		return shellLine("holdfast config reset", protocol.UserPrefix+e.Name)
	default:
		return shellLine(shellLine("holdfast cli ACL SETUSER", e.Name), listing.Difference(v.text, wanted)...)
	}
}

// leavesGroupPassword reports whether an edit has deleted the default user's line, and the rules of the command only repeat
// the group's password. The same logins then work either way, as when password takes the place of requirepass.
func (g *Setup) leavesGroupPassword(e listing.Edit, rules string) bool {
	return e.Name == acl.DefaultName && !g.files.own.Has(e.Name) && slices.ContainsFunc(g.Config().Passwords, func(password string) bool {
		user, err := acl.NewUsers().Set(e.Name, []string{">" + password})
		return err == nil && listing.Same(user.Rules(), rules)
	})
}

var plainWord = regexp.MustCompile(`^[\w@+:.-]+$`)

// shellLine appends arguments to a command, quoted for a POSIX shell.
func shellLine(command string, args ...string) string {
	for _, arg := range args {
		if !plainWord.MatchString(arg) {
			arg = "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
		}
		command += " " + arg
	}
	return command
}
