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
		g.setOwnUsers(f.own.Users, f.own.Saved)
	}
	if !g.Leads() {
		return
	}
	g.adoptSourceUsers()
	g.endStandbyCommands()
	before, next := maps.Clone(f.stored), g.currentListings()
	changes := slices.Concat(g.keepDeleted(next), differences(before, next))
	if known := f.outcome; changes != nil || g.notices.outdated && len(next) > 0 {
		if slices.ContainsFunc(changes, func(c Change) bool { return c.Kind == Listed }) {
			known = outcome{} // see fileUsers.store
		}
		changes = append(changes, g.applyEdits(next)...)
		changes = append(changes, f.outcome.changesFrom(known)...)
	}
	if changes != nil {
		f.stored = next
		g.mergeFiles()
		g.due = g.due || len(before) == 0 // drops the tombstones that 0.3.0 has left at single replicas
		changes = append(append(changes, g.noteUnlisted(before)...), g.export())
	}
	if ended, dropped := g.dropValues(); dropped || changes != nil {
		g.Announce(append(changes, ended...)...)
	}
}

// currentListings returns what the nodes report, and the last listings of the members that are down.
func (g *Setup) currentListings() map[string]listing.Listing {
	f := &g.files
	_, members := g.Addrs()
	own := f.reported
	own.Addr = f.nodes()[0].Addr
	next, replaced := map[string]listing.Listing{f.id: own}, map[string]bool{own.Addr: true}
	parsed := f.parsed
	f.parsed = map[string]listing.Listing{}
	for _, r := range g.Feeds.Replicas() {
		l, ok := parsed[r.Files]
		if !ok {
			l = listing.Parse(r.Files)
		}
		if f.parsed[r.Files] = l; len(l.Users) > 0 && r.NodeID != f.id && g.IsPeer(r) {
			l.Addr = cmp.Or(l.Addr, f.stored[r.NodeID].Addr, r.Addr())
			next[r.NodeID], replaced[l.Addr] = l, true
		} else if r.Native && !r.KnowsFiles { // it has gone back to 0.3.0
			replaced[r.Addr()] = true
		}
	}
	inUse := len(f.stored) > 0 || len(g.deletions.kept) > 0
	if !inUse && !slices.ContainsFunc(slices.Collect(maps.Values(next)), func(l listing.Listing) bool { return !l.Empty() }) {
		return nil
	}
	for id, l := range f.stored {
		isMember := !replaced[l.Addr] && (members == nil || slices.Contains(members, l.Addr))
		if _, reports := next[id]; id == ofSource || id != ofComponents && !reports && isMember {
			next[id] = l
		}
	}
	if users := g.componentUsers(); len(users) > 0 {
		next[ofComponents] = listing.Listing{Users: users}
	}
	return next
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
		if _, known := g.files.stored[id]; known && !l.Saved {
			continue
		}
		for name := range l.Users {
			if g.files.merged[name] == "" && g.userValue(name) == nil && g.Generation(name) > 1 {
				c := Change{Key: Key{User, name}, Origin: FromCommand}
				g.values.Put(c)
				changes = append(changes, c)
			}
		}
	}
	return changes
}

// noteUnlisted handles the users whose last line has gone. Such a user is deleted, or stays and is marked for a notice.
func (g *Setup) noteUnlisted(before map[string]listing.Listing) (changes []Change) {
	for name := range listing.Files(slices.Collect(maps.Values(before))).Merge(nil) {
		switch v := g.userValue(name); {
		case g.files.merged[name] != "":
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
	if !g.notices.outdated {
		return nil, false
	}
	files, allKnown := g.files.nodes(), g.unknownNodes() == nil
	for k, v := range g.values {
		if k.Kind == User && v.text == "" && v.origin == FromUnknown { // only nodes with the line have kept it
			v.origin, g.due, dropped = FromCommand, true, true
		}
		if k.Kind != User || v.text != "" && !v.origin.IsFile() || v.origin == overSource {
			continue
		}
		agreeing, listed := files.Count(k.Name, v.text), g.files.merged[k.Name] != ""
		if v.text == "" && (listed || !allKnown) || files.Support(k.Name, v.text) && (agreeing < len(files) && v.origin == FromFile || !allKnown) {
			continue
		}
		if v.text != "" && !listed {
			ended = append(ended, g.deletions.next(k.Name))
		}
		delete(g.values, k)
		g.settleUser(k.Name)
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
