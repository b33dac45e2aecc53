package groupsetup

import (
	"holdfast/backend/acl"
	"holdfast/backend/internal/group/groupsetup/listing"
	"holdfast/backend/protocol"
)

// A source resends all its users after a failover or a restart. That must not undo a command at the standby, such as
// the deletion of a user. So the value of such a command has an origin of its own, and only a new copy or a later
// change at the source replaces it.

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
		case c.Kind == User && c.Origin.isUnlisted() && !whole && g.changedAtStandby(c.Name): // only the origin is new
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
	resend := whole && g.Site.State.HasCopy()
	for name, rules := range users {
		v := g.userValue(name)
		if resend && g.changedAtStandby(name) && v.text != rules {
			continue
		}
		if err := g.LocksOut(replacing(name, rules)); err != nil {
			g.Log.Warn("Not applying the source's change of a user", "user", name, "error", err)
		} else if v == nil || v.text != rules || g.changedAtStandby(name) {
			g.announceAny(g.setUser(name, rules, FromSource))
		}
	}
	if !whole && !exported {
		return
	}
	for k, v := range g.userValues { // where the source has no value, or this group has made one while it led, the files count again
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

// newsForStandby returns the changes that a source repeats after a resend, in which a standby would not notice them.
func (g *Setup) newsForStandby(changes []Change) (news []Change) {
	if g.Site.Pair == "" {
		return nil
	}
	for _, c := range changes {
		_, isDeletion := deletionIn(c)
		v := g.userValues[c.Key] // it may have been dropped or replaced since the change was made
		if isDeletion || c.Kind == User && (v == nil && c.Origin == forgotten || v != nil && v.text == c.Text && v.origin == c.Origin) {
			news = append(news, c)
		}
	}
	return news
}

// followsGroup reports whether this group takes users from another group, or may after a switch in progress.
func (g *Setup) followsGroup() bool {
	return g.Site.State != protocol.SitePrimary && !g.Site.Peer.IsServer()
}

func (g *Setup) changedAtStandby(name string) bool {
	v := g.userValue(name)
	return v != nil && v.origin.isAtStandby()
}

// commandOrigin returns the origin for the rules that a command is about to give a user.
func (g *Setup) commandOrigin(name, rules string) Origin {
	switch v := g.userValue(name); {
	case !g.followsGroup():
		return FromCommand
	case rules == "" && g.files.merged[name] != "": // the lines may hide a value of the source: see imports
		return overSource
	case v == nil || v.origin == atStandby:
		return atStandby
	}
	return overSource
}

// endStandbyCommands makes the commands that the group ran as a standby ordinary ones, once it no longer follows.
func (g *Setup) endStandbyCommands() {
	if g.followsGroup() {
		return
	}
	for _, k := range g.notices.due.valuesIn(g.userValues) {
		if v := g.userValues[k]; v.origin.isAtStandby() {
			from := FromCommand
			if v.origin.isUnlisted() {
				from += unlisted
			}
			g.announceAny(g.setUser(k.Name, v.text, from))
		}
	}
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
