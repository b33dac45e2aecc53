package groupsetup

import (
	"cmp"
	"maps"
	"slices"

	"holdfast/backend/acl"
	"holdfast/backend/internal/group/groupsetup/listing"
)

// A user of the files has the same rights at every node, even if the files differ:
//
//  1. Only an edit changes them: a difference between two listings of one node that no save has caused, unless the
//     second is old (listing.Known).
//  2. The master applies the edits in the order in which it learns of them. It replicates the outcome in the same record
//     as the listing, so after a failover an edit has either been applied, or is still a difference.
//  3. A node applies its own edit before the master knows it. It may be what lets the sentinels in to elect one.
//  4. Without an outcome, the master's line counts. A master of 0.4.0 replicates none, and its listings end the last one.

var rightsKey, latestKey = Key{Edited, "rights"}, Key{Edited, "latest"}

// outcome is what the edits have led to. It omits the users for which every line says the same.
type outcome struct {
	rights listing.Users // without passwords
	latest listing.Users // the line that was edited last, or "" if that edit deleted it
}

func (o *outcome) store(c Change) {
	switch c.Key {
	case rightsKey:
		o.rights = listing.Parse(c.Text).Users
	case latestKey:
		o.latest = listing.Parse(c.Text).Users
	}
}

// changesFrom returns the changes for a replica that has another outcome.
func (o *outcome) changesFrom(known outcome) []Change {
	if maps.Equal(o.rights, known.rights) && maps.Equal(o.latest, known.latest) {
		return nil
	}
	return []Change{
		{Key: rightsKey, Text: listing.Listing{Users: o.rights}.Encode()},
		{Key: latestKey, Text: listing.Listing{Users: o.latest}.Encode()},
	}
}

// rights returns, for each user of the replicated listings, a line with its rights. byMaster is true if rule 4 matters.
func (f *fileUsers) rights() (all listing.Users, byMaster bool) {
	masters := f.stored[f.id]
	all = make(listing.Users, len(masters.Users))
	for _, id := range slices.Backward(nodeIDs(f.stored)) {
		for name, rules := range f.stored[id].Users {
			if other := all[name]; other != "" && other != rules && f.outcome.rights[name] == "" {
				byMaster = byMaster || !listing.SameRights(other, rules)
			}
			all[name] = rules
		}
		if f.master != "" && f.stored[id].Addr == f.master {
			masters = f.stored[id]
		}
	}
	maps.Copy(all, masters.Users)
	maps.Copy(all, f.outcome.rights)
	return all, byMaster
}

// editsOf returns those differences in a node's report that are edits. A save counts only where it has written what is in force.
func (g *Setup) editsOf(report listing.Listing, differences []listing.Edit) []listing.Edit {
	return slices.DeleteFunc(differences, func(e listing.Edit) bool {
		return report.Saved && (g.userValue(e.Name) == nil || e.After != g.dueRules(e.Name))
	})
}

// applyEdits updates the master's outcome for the next listings. It returns the changes of the values that stand in
// for lines, which follow the edits too.
func (g *Setup) applyEdits(next map[string]listing.Listing, edits []listing.Edit) (changes []Change) {
	f := &g.files
	files, standIns, latest := f.nodesIn(next), listing.Users{}, listing.Users{}
	if own := next[f.id]; own.History.Version() == f.own.History.Version() { // counted does not yet follow from next
		files[0].Users = own.Users
	}
	rights, _ := f.rights()
	for k, v := range g.userValues {
		if v.origin.IsFile() && v.text != "" {
			standIns[k.Name], rights[k.Name] = v.text, v.text
		}
	}
	if len(f.stored) == 0 { // until now, no file had a line
		rights[acl.DefaultName] = files.First(acl.DefaultName)
	}
	maps.Copy(latest, f.outcome.latest)
	for _, e := range edits {
		rights[e.Name], latest[e.Name] = g.editedRights(e, rights[e.Name], files), e.After
		if rules := standIns[e.Name]; rules != "" && files.Have(e.Name) {
			standIns[e.Name] = e.ApplyPasswords(listing.WithRights(rules, rights[e.Name]), files)
		}
	}
	maps.DeleteFunc(latest, func(name, rules string) bool { n := files.Count(name, rules); return n == 0 || n == len(files) })
	f.outcome = outcome{rights: listing.Users{}, latest: latest}
	for name, rules := range files.Merge(rights) {
		if !files.Grant(name, rules) {
			f.outcome.rights[name] = listing.WithRights("", rules)
		}
	}
	for name, rules := range standIns {
		if v := g.userValue(name); rules != v.text && files.Support(name, rules) {
			changes = append(changes, g.setUser(name, rules, v.origin)...)
		}
	}
	return changes
}

// editedRights returns a user's rights after an edit. A start, unlike a reload, takes an edit that locks out a
// component. That must not spread to all nodes.
func (g *Setup) editedRights(e listing.Edit, rights string, files listing.Files) string {
	edited := e.ApplyRights(rights)
	if files.Grant(e.Name, e.After) { // the files agree again, by whatever steps
		edited = e.ReplaceRights(rights)
	}
	if e.Name == acl.DefaultName && !listing.HasNoPass(rights) && !files.Open(e.Name) {
		edited = listing.WithoutNoPass(edited) // a deleted line also looks like this, and the other lines' passwords must last
	}
	if edited == rights || e.Name != acl.DefaultName && !slices.Contains(g.Logins(), e.Name) {
		return edited
	}
	if err := g.LocksOut(replacing(e.Name, files.User(e.Name, edited))); err != nil {
		g.Log.Warn("Not applying a node's edit of a user's rights", "user", e.Name, "error", err)
		return cmp.Or(rights, edited)
	}
	return edited
}
