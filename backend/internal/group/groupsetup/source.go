package groupsetup

import (
	"holdfast/backend/acl"
	"holdfast/backend/internal/group/groupsetup/listing"
)

// Import makes the scripts and users among the changes of a standby's source this group's own, so that clients can
// continue here after a promotion. It leaves out a change of a user that would lock out a component. The node
// must be the group's master.
func (g *Setup) Import(changes []Change) {
	users, whole, exported := make(map[string]string), false, false
	var deleted []string
	for _, c := range changes {
		switch d, isDeletion := deletionIn(c); {
		case c.Kind == Whole:
			whole = true
		case c.Key == replacedKey:
			if g.values.Put(c) {
				g.Announce(c)
			}
		case c.Kind == User && g.imports(c):
			users[c.Name] = c.Text
		case isDeletion:
			deleted = append(deleted, d.user)
		case c.Kind == Exported:
			exported = true
			g.importFiles(c.Text)
		case c.Kind == Loaded, c.Kind == Evaluated, c.Kind == Flush:
			g.applyChange(c)
			g.Announce(c)
		}
	}
	inFiles := g.files.stored[ofSource]
	for _, name := range deleted { // in a snapshot, this is the only trace of a deleted user
		if _, named := users[name]; !named && g.userValue(name) != nil && !inFiles.Has(name) {
			users[name] = ""
		}
	}
	for name, rules := range users {
		if err := g.LocksOut(replacing(name, rules)); err != nil {
			g.Log.Warn("Not applying the source's change of a user", "user", name, "error", err)
		} else if v := g.userValue(name); v == nil || v.text != rules {
			g.announceAny(g.setUser(name, rules, FromSource))
		}
	}
	if !whole && !exported {
		return
	}
	for k, v := range g.values { // where the source has no value, or this group has made one while it led, the files count again
		_, named := users[k.Name]
		if !named && v.origin.isSource() && (whole || v.origin.isUnlisted()) && (inFiles.Has(k.Name) || k.Name == acl.DefaultName) {
			_ = g.dropValue(k.Name) // after a refusal, the notices name the user
		}
	}
	g.AnnounceIfDue()
}

// imports reports whether the source's value for a user becomes this group's. What its files define arrives as a
// listing, and what it has kept from this group's files must not override those.
func (g *Setup) imports(c Change) bool {
	if c.Text == "" || g.userValue(c.Name) != nil && g.userValue(c.Name).origin.isSource() {
		return true
	}
	return !c.Origin.IsFile() && (c.Origin != FromSource+unlisted || !g.files.nodes().Have(c.Name))
}

// adoptSourceUsers turns the users that only the source's files have into values, once the group no longer follows.
func (g *Setup) adoptSourceUsers() {
	source, files := g.files.stored[ofSource], g.files.nodes()
	if source.Users == nil || g.Site.State.IsStandby() {
		return
	}
	var changes []Change
	for name := range source.Users {
		if !files.Have(name) && g.userValue(name) == nil {
			changes = append(changes, g.setUser(name, g.dueRules(name), FromSource+unlisted)...)
		}
	}
	g.announceAny(changes)
	g.importFiles("")
}

// importFiles stores the users of the source's files.
func (g *Setup) importFiles(text string) {
	before := g.files.stored[ofSource]
	if before.Encode() == text {
		return
	}
	c := Change{Key: Key{Listed, ofSource}, Text: text}
	g.files.store(c)
	g.mergeFiles()
	g.Announce(append(g.noteUnlisted(map[string]listing.Listing{ofSource: before}), c)...)
}
