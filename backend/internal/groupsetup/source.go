package groupsetup

import (
	"holdfast/backend/internal/groupsetup/listing"
)

// Import makes the scripts and users among the changes of a standby's source this group's own, so that clients can
// continue here after a promotion. It leaves out a change of a user that would lock out a component. The node
// must be the group's master.
func (g *Setup) Import(changes []Change) {
	users, whole := make(map[string]string), false
	var deleted []string
	for _, c := range changes {
		switch d, isDeletion := deletionIn(c); {
		case c.Kind == Whole:
			whole = true
		case c.Kind == User:
			users[c.Name] = c.Text
		case isDeletion:
			deleted = append(deleted, d.user)
		case c.Kind == Exported:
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
	if !whole {
		return
	}
	for name := range inFiles.Users { // the source has dropped its value, and its files count again
		if _, named := users[name]; !named && g.userValue(name) != nil && g.userValue(name).origin == FromSource {
			_ = g.ResetUser(name) // after a refusal, the notices name the user
		}
	}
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
