package groupsetup

import (
	"cmp"
	"maps"
	"slices"

	"holdfast/backend/acl"
	"holdfast/backend/internal/group/groupsetup/listing"
)

// ReviewFiles makes a master replicate the listings that have changed, and draw the consequences for the users.
func (g *Setup) ReviewFiles() {
	f := &g.files
	if self, _ := g.Addrs(); f.id != g.NodeID() || f.own.Addr != self {
		f.own.Addr = self
		g.mergeFiles()
	}
	if !g.Leads() {
		return
	}
	if f.untold {
		f.untold = false
		g.reportRestart()
	}
	g.adoptSourceUsers()
	g.endStandbyCommands()
	g.replaceListings(g.currentListings())
}

// replaceListings makes the master replicate the next listings, to which these edits have led.
func (g *Setup) replaceListings(next map[string]listing.Listing, edits []listing.Edit) {
	f := &g.files
	versions := f.takeVersions(next)
	before := f.stored
	changes := slices.Concat(g.keepDeleted(next), differences(before, next))
	if known := f.outcome; changes != nil || g.notices.due.all && len(next) > 0 {
		if slices.ContainsFunc(changes, func(c Change) bool { return c.Kind == Listed }) {
			known = outcome{} // see fileUsers.store
		}
		changes = append(changes, g.applyEdits(next, edits)...)
		changes = append(changes, f.outcome.changesFrom(known)...)
	}
	if changes != nil {
		if gone := listing.RetiredBy(f.known(before).Files(), f.known(next).Files()); gone != "" {
			f.retired, changes = f.retired.With(gone), append(changes, Change{Key: retiredKey, Text: string(gone)})
		}
		f.stored = next
		g.mergeFiles()
		g.due = g.due || !definesUsers(before) && definesUsers(next) && f.retired == "" // drops the tombstones that 0.3.0 has left at single replicas
		changes = append(append(changes, g.noteUnlisted(before)...), g.export())
	}
	if ended, dropped := g.dropValues(); dropped || changes != nil || versions != nil {
		g.Announce(slices.Concat(versions, changes, ended)...)
	}
}

func definesUsers(listings map[string]listing.Listing) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(listings)), func(l listing.Listing) bool { return !l.Empty() })
}

// currentReports returns what the nodes report, by their IDs, and the addresses whose earlier listings have ended.
func (g *Setup) currentReports() (all map[string]listing.Listing, replaced map[string]bool) {
	f := &g.files
	own, replicas := f.reported, g.Feeds.Replicas()
	own.Addr = f.nodes()[0].Addr
	all, replaced = map[string]listing.Listing{f.id: own}, map[string]bool{own.Addr: true}
	for i, report := range f.reports.of(replicas) {
		if r, l := replicas[i], report.listing; len(l.Users) > 0 && r.NodeID != f.id && g.IsPeer(r) {
			l.Addr = cmp.Or(l.Addr, f.stored[r.NodeID].Addr, r.Addr())
			all[r.NodeID], replaced[l.Addr] = l, true
		} else if r.Native && !r.KnowsFiles { // it has gone back to 0.3.0
			replaced[r.Addr()] = true
		}
	}
	return all, replaced
}

// currentListings returns what counts of the nodes' reports, the last listings of the members that are down, and the edits
// that have led to them.
func (g *Setup) currentListings() (next map[string]listing.Listing, edits []listing.Edit) {
	f := &g.files
	next, replaced := g.currentReports()
	if inUse := len(f.stored) > 0 || len(g.deletions.kept) > 0; !inUse && !definesUsers(next) {
		return nil, nil
	}
	known := f.known(f.stored)
	for _, id := range nodeIDs(next) {
		l, differences := known.Accept(id, next[id])
		next[id], edits = l, append(edits, g.editsOf(l, differences)...)
	}
	_, members := g.Addrs()
	for id, l := range f.stored {
		isMember := !replaced[l.Addr] && (members == nil || slices.Contains(members, l.Addr))
		if _, reports := next[id]; id == ofSource || id != ofComponents && !reports && isMember {
			next[id] = l
		}
	}
	if users := g.componentUsers(); len(users) > 0 {
		next[ofComponents] = listing.Listing{Users: users}
	}
	if !maps.EqualFunc(f.stored, next, listing.Listing.Equal) {
		for _, id := range nodeIDs(next) {
			next[id] = f.known(next).Settle(id, next[id])
		}
	}
	return next, edits
}

// componentUsers returns the files' users that components log in with, or have: one may be down just now.
func (g *Setup) componentUsers() listing.Users {
	users := listing.Users{}
	for _, name := range slices.AppendSeq(g.Logins(), maps.Keys(g.files.stored[ofComponents].Users)) {
		if rules := g.files.merged[name]; rules != "" && name != acl.DefaultName && g.dueRules(name) != "" {
			users[name] = rules
		}
	}
	return users
}

// differences returns the changes that turn one set of listings into another.
func differences(before, next map[string]listing.Listing) (changes []Change) {
	ids := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(next))
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		if !before[id].Equal(next[id]) {
			changes = append(changes, Change{Key: Key{Listed, id}, Text: next[id].Encode()})
		}
	}
	return changes
}

// keepDeleted returns tombstones for the deleted users that would return without an operator's edit: with the first
// listing of a node, or with a save that a node has executed late.
func (g *Setup) keepDeleted(next map[string]listing.Listing) (changes []Change) {
	for id, l := range next {
		if last, known := g.files.stored[id]; known && (!l.Saved || l.Equal(last)) {
			continue
		}
		for name := range l.Users {
			if g.files.merged[name] == "" && g.userValue(name) == nil && g.Generation(name) > 1 {
				c := Change{Key: Key{User, name}, Origin: FromCommand}
				g.userValues.Put(c)
				changes = append(changes, c)
			}
		}
	}
	return changes
}

// noteUnlisted handles the users whose last line has gone. Such a user is deleted, or stays and is marked for a notice.
func (g *Setup) noteUnlisted(before map[string]listing.Listing) (changes []Change) {
	gone := map[string]bool{}
	for _, l := range before {
		for name := range l.Users {
			if g.files.merged[name] == "" {
				gone[name] = true
			}
		}
	}
	for name := range gone {
		switch v := g.userValue(name); {
		case v == nil:
			changes = append(changes, g.deletions.next(name))
		case v.text != "" && (v.origin.isCommand() || v.origin == FromSource):
			changes = append(changes, g.setUser(name, v.text, v.origin+unlisted)...)
		}
	}
	return changes
}

// dropValues drops the tombstones and the values from files that have done their job, and reports whether there were
// any. It returns the changes that end tombstones or users. The replicas learn the rest from the whole setup, because a
// standby or a node of 0.3.0 would take such a change for the deletion of a user that stays.
func (g *Setup) dropValues() (ended []Change, dropped bool) {
	files, allKnown := g.files.nodes(), g.unknownNodes() == nil
	for _, k := range g.notices.due.valuesIn(g.userValues) {
		v := g.userValues[k]
		if v.text == "" && v.origin == FromUnknown { // only nodes with the line have kept it
			v.origin, g.due, dropped = FromCommand, true, true
		}
		if v.text != "" && !v.origin.IsFile() || v.origin == overSource {
			continue
		}
		agreeing, listed := files.Count(k.Name, v.text), g.files.merged[k.Name] != ""
		if v.text == "" && (listed || !allKnown) || files.Support(k.Name, v.text) && (agreeing < len(files) && v.origin == FromFile || !allKnown) {
			continue
		}
		if v.text != "" && !listed {
			ended = append(ended, g.deletions.next(k.Name))
		}
		delete(g.userValues, k)
		g.settleUsers(k.Name)
		if dropped = true; v.text == "" && g.Site.Pair == "" {
			ended = append(ended, Change{Key: k, Origin: forgotten})
		} else {
			g.due = true
		}
	}
	return ended, dropped
}

// unknownNodes returns the addresses of the members without a listing, unless no file is known to have users.
func (g *Setup) unknownNodes() (addrs []string) {
	if len(g.files.stored) == 0 && g.files.own.Empty() {
		return nil
	}
	self, members := g.Addrs()
	files := g.files.nodes()
	for _, addr := range members {
		if addr != self && !slices.ContainsFunc(files, func(l listing.Listing) bool { return l.Addr == addr }) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}
