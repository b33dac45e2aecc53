package groupsetup

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"holdfast/backend/acl"
	"holdfast/backend/acl/userconf"
	"holdfast/backend/internal/group/groupsetup/listing"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// userNotices holds what an operator must know about the users. No remedy in them may bring a deleted user back, so
// none names ACL LOAD or ACL SAVE.
type userNotices struct {
	due      dueUsers            // since findings was computed
	findings findings            // of single users
	ofUsers  protocol.Conditions // the notices for findings
	unknown  []string            // the latest result of unknownNodes
	asked    atomic.Bool         // CheckSoon's goroutine waits for the engine lock
	all      atomic.Value        // of protocol.Conditions
}

// replacedKey is the setting that holds the group's userconf.Replaced.
var replacedKey = Key{Setting, "group.replaced-passwords"}

// NoteRules remembers if these rules of a command try to replace the group's password, which no command can.
func (g *Setup) NoteRules(user string, rules ...string) {
	c := Change{Key: replacedKey, Text: string(userconf.ReplacedBy(user, rules, g.Config().Passwords))}
	if c.Text != "" && g.values.Put(c) && g.Leads() {
		g.Announce(c)
	}
}

// finishReplacement takes a command's new password from the default user's rules once it has replaced the old one in
// the master's password file. Otherwise it would outlast the next change of that file.
func (g *Setup) finishReplacement() {
	replaced, v := g.values[replacedKey], g.userValue(acl.DefaultName)
	if replaced == nil || v == nil || !g.Leads() {
		return
	}
	if rules := userconf.Replaced(replaced.text).Finish(v.text, g.Config().Passwords); rules != v.text {
		g.announceAny(g.setUser(acl.DefaultName, rules, v.origin))
	}
}

// Notices returns what CheckUsers last found. It does not need the engine lock.
func (g *Setup) Notices() protocol.Conditions {
	all, _ := g.notices.all.Load().(protocol.Conditions)
	return all
}

// CheckUsers reviews the files, updates the notices, and logs the new ones. A new master first waits until it serves,
// because the failover would otherwise wait for all edits that the nodes have made meanwhile.
func (g *Setup) CheckUsers() {
	if g.Leads() && !g.Role.Serving && !g.files.byMaster {
		return
	}
	n := &g.notices
	if unknown := g.unknownNodes(); !slices.Equal(unknown, n.unknown) {
		n.unknown, n.due.values = unknown, true
	}
	g.finishReplacement()
	g.ReviewFiles()
	var all protocol.Conditions
	if v := g.values[replacedKey]; v != nil {
		all = userconf.Replaced(v.text).Notices(g.Users, g.Config().Passwords)
	}
	if g.Role.Managed {
		g.updateFindings()
		all = slices.Concat(all, n.ofUsers, g.unknownNotice())
	}
	for _, c := range all {
		if !slices.Contains(g.Notices(), c) {
			g.Log.Warn(c.Text)
		}
	}
	n.all.Store(all)
}

// CheckSoon makes another goroutine call CheckUsers. It neither blocks nor needs the engine lock.
func (g *Setup) CheckSoon() {
	if g.notices.asked.Swap(true) {
		return
	}
	g.Tasks.Go(func() {
		g.files.reports.of(g.Feeds.Replicas())
		g.Mu.Lock()
		defer g.Mu.Unlock()
		if g.notices.asked.Store(false); !g.Stopped {
			g.CheckUsers()
			g.Publish()
		}
	})
}

// updateFindings looks at the users that are due.
func (g *Setup) updateFindings() {
	n, files := &g.notices, g.files.nodes()
	slices.SortFunc(files, func(a, b listing.Listing) int { return cmp.Compare(a.Addr, b.Addr) })
	names, changed := slices.Collect(maps.Keys(n.due.names)), n.due.all
	if n.due.all {
		names, n.findings = g.userNames(), findings{}
		for _, l := range files {
			names = slices.AppendSeq(names, maps.Keys(l.Ignored))
		}
	}
	for _, name := range names {
		kind, text := g.finding(name, files)
		changed = n.findings.put(name, protocol.Condition{Kind: kind, Text: text}) || changed
	}
	if n.due = (dueUsers{}); changed {
		n.ofUsers = n.findings.notices()
	}
}

// unknownNotice names the members without a listing, if another node's files have users. Only the master can tell: a
// replica may lose the listing of a removed node before the sentinels give it the new members.
func (g *Setup) unknownNotice() (all protocol.Conditions) {
	if !g.Leads() {
		return nil
	}
	unknown := slices.Sorted(slices.Values(g.unknownNodes()))
	if unknown != nil && slices.ContainsFunc(g.files.nodes(), func(l listing.Listing) bool { return !l.Empty() }) {
		all.Noticef("users-unknown", "the users in the files of %s are unknown, so a failover can change who logs in: start these nodes with 0.4.0 or later",
			strings.Join(unknown, ", "))
		all.About(unknown...)
	}
	return all
}

// finding returns the kind and the text of a user's notice, or nothing.
func (g *Setup) finding(name string, files listing.Files) (kind, text string) {
	const notInForce, kept = "not-in-force", "user-kept"
	v, rules := g.userValue(name), g.dueRules(name)
	differs := func(l listing.Listing) bool { return l.Has(name) && !listing.Same(l.Users[name], rules) }
	overridden, old := places(files, differs), places(files, func(l listing.Listing) bool { return l.Ignores(name) })
	switch {
	case g.localUsers[name]:
		return notInForce, "was changed by a command at this node only, so the other nodes still accept what they did: set or delete the user at the endpoint"
	case slices.ContainsFunc(files, func(l listing.Listing) bool { return isOldSave(l) && l.Ignores(name) }):
		return notInForce, "is outdated in " + old + ", which the group ignores: repeat CONFIG REWRITE"
	case old != "":
		return notInForce, "is outdated in " + old + ", which the group ignores: " + remedyForOldFile + "holdfast config reset user:NAME"
	case v != nil && slices.ContainsFunc(files, func(l listing.Listing) bool { return l.File == listing.Generated && differs(l) }):
		return notInForce, "has an outdated line in " + overridden + ": repeat CONFIG REWRITE"
	case files.Have(name) && rules == "":
		return notInForce, "was deleted, but still has a line in " + overridden + ", by which a sentinel may admit it: delete the line, and reload"
	case files.Have(name) && (v == nil || v.origin.IsFile()) && files.Count(name, files[0].Users[name]) < len(files):
		return "users-differ", "differs between the files (" + versions(name, files) + "). It has the rights of the latest edits, and each of its passwords until no file has it: " +
			"make the files agree and reload them, or remove a machine that will not return"
	case v != nil && !v.origin.IsFile() && overridden != "":
		return notInForce, "in the file is overridden (" + overridden + "; origin: " + g.originOf(name, files) + "), though a sentinel or proxy with that line still accepts its password: " +
			"correct the line, and reload. Only if the line and its password are to count again, run holdfast config reset user:NAME"
	case (v == nil || v.origin.IsFile()) && !files.Grant(name, rules):
		return notInForce, "has other rights than its lines, because no edit has changed them: correct the lines and reload, or apply them with holdfast config reset user:NAME"
	case files.Have(name) || rules == "":
	case g.files.stored[ofSource].Has(name) && v == nil:
		return kept, "is in no file here, but stays (origin: file of the source): add its line here, or delete it at the source"
	case g.files.stored[ofSource].Has(name) && rules != g.files.stored[ofSource].Users[name] && v.origin != FromSource:
		return notInForce, "in the source's files is overridden here: apply them with holdfast config reset user:NAME"
	case name == acl.DefaultName:
		if v != nil && v.origin == FromUnknown && strings.Contains(rules, " #") {
			return kept, "has a password that is in no file (origin: unknown): keep it with ACL SETUSER default, or end it with ACL SETUSER default resetpass"
		}
	case v == nil || v.origin == FromUnknown || v.origin.isUnlisted():
		return kept, "is in no file, but stays (origin: " + g.originOf(name, files) + "): remove it with ACL DELUSER NAME, or keep it with ACL SETUSER NAME"
	}
	return "", ""
}

// places names the files that match.
func places(files listing.Files, match func(listing.Listing) bool) string {
	var all []string
	for _, l := range files {
		if match(l) {
			all = append(all, l.Place())
		}
	}
	return strings.Join(all, ", ")
}

// versions says which files agree on a user.
func versions(name string, files listing.Files) string {
	var all []string
	label := "defined in "
	for i, first := range files {
		if rules := first.Users[name]; first.Has(name) && files[:i].Count(name, rules) == 0 {
			all = append(all, label+places(files, func(l listing.Listing) bool { return listing.Same(l.Users[name], rules) }))
			label = "differently in "
		}
	}
	if lacking := places(files, func(l listing.Listing) bool { return !l.Has(name) }); lacking != "" {
		all = append(all, "not in "+lacking)
	}
	return strings.Join(all, "; ")
}

// originOf says why a user has its rules.
func (g *Setup) originOf(name string, files listing.Files) string {
	switch v := g.userValue(name); {
	case g.localUsers[name]:
		return "command at this node"
	case v != nil:
		return cmp.Or(string(v.origin), "unknown")
	case files.Have(name):
		return string(FromFile)
	case g.files.stored[ofComponents].Has(name):
		return "login of a component"
	case g.files.stored[ofSource].Has(name):
		return "file of the source"
	}
	return string(conf.FromDefault)
}

// ExplainUsers lists the users with their origins, for HOLDFAST CONFIG. Of the rules it has only "on" or "off".
func (g *Setup) ExplainUsers() (all []conf.Value) {
	files := g.files.nodes()
	for _, u := range g.Users.All() {
		all = append(all, conf.Value{Name: protocol.UserPrefix + u.Name(), Value: u.Flags()[0], Source: conf.Source(g.originOf(u.Name(), files))})
	}
	return all
}

// userNames returns the sorted names of the users that have a line, a value or a local change.
func (g *Setup) userNames() []string {
	names := slices.Collect(maps.Keys(g.files.merged))
	for k := range g.userValues {
		names = append(names, k.Name)
	}
	names = slices.AppendSeq(names, maps.Keys(g.localUsers))
	slices.Sort(names)
	return slices.Compact(names)
}
