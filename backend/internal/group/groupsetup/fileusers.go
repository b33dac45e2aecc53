package groupsetup

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/group/groupsetup/listing"
	"holdfast/backend/internal/repl"
)

// These listings belong to no node. They count only for users that no node's file has.
const (
	ofComponents = "components" // the last rules of the files' users that components have logged in with
	ofSource     = "source"     // the users in the files of a standby's source
)

// fileUsers holds the users that the files of the group's nodes define.
type fileUsers struct {
	own    listing.Listing            // this node's; it replaces the stored one, which may be outdated
	id     string                     // this node's ID when merged was computed
	stored map[string]listing.Listing // the replicated listings, by node ID; none while the group never had a user
	merged listing.Users              // what follows from own and stored

	outcome  outcome         // of the edits in stored
	master   string          // the address of the last master that this node has followed
	reported listing.Listing // own, but without a save that would hide an edit from the master
	report   repl.Report     // reported, encoded
	reloaded []listing.Edit  // what the last reload has found

	requirePass string                     // as the node's file has it
	parsed      map[string]listing.Listing // the replicas' latest reports, by their texts
}

// nodes returns the listings of the nodes, this one's first.
func (f *fileUsers) nodes() listing.Files { return f.nodesIn(f.stored) }

func (f *fileUsers) nodesIn(listings map[string]listing.Listing) listing.Files {
	all := listing.Files{f.own}
	all[0].Addr = cmp.Or(f.own.Addr, listings[f.id].Addr)
	for _, id := range nodeIDs(listings) {
		if id != f.id {
			all = append(all, listings[id])
		}
	}
	return all
}

func nodeIDs(listings map[string]listing.Listing) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(listings)), func(id string) bool { return id == ofComponents || id == ofSource })
}

func (f *fileUsers) store(c Change) {
	if f.stored[c.Name] = listing.Parse(c.Text); c.Text == "" {
		delete(f.stored, c.Name)
	}
	if c.Name != ofSource {
		f.outcome = outcome{} // a master that knows outcomes sends the next one after the listings
	}
}

// forget drops all that the group has replicated.
func (f *fileUsers) forget() {
	clear(f.stored)
	f.outcome = outcome{}
}

// listings returns all listings for the replicas.
func (g *Setup) listings() (all []Change) {
	f := &g.files
	for _, id := range slices.Sorted(maps.Keys(f.stored)) {
		all = append(all, Change{Key: Key{Listed, id}, Text: f.stored[id].Encode()})
	}
	if all == nil {
		return nil
	}
	return append(append(all, f.outcome.changesFrom(outcome{})...), g.export())
}

// export returns the users for a standby, which has its own default user and its own components.
func (g *Setup) export() Change {
	users := g.files.nodes().Merge(nil)
	for name := range users {
		if users[name] = g.dueRules(name); users[name] == "" || name == acl.DefaultName || g.files.stored[ofComponents].Has(name) {
			delete(users, name)
		}
	}
	return Change{Key: Key{Kind: Exported}, Text: listing.Listing{Users: users}.Encode()}
}

// mergeFiles applies a change of the listings to the users.
func (g *Setup) mergeFiles() {
	f, before := &g.files, g.files.merged
	f.id, f.merged = g.NodeID(), listing.Users{}
	if !f.reported.Equal(f.own) && (!f.own.Saved || f.unlearned() == nil) {
		f.reported = f.own
		f.report.Set(f.own.Encode())
	}
	rights := f.rights()
	for _, e := range f.unlearned() {
		rights[e.Name] = e.ApplyRights(rights[e.Name])
	}
	if !g.Role.Managed {
		rights = nil
	}
	for _, users := range []listing.Users{f.stored[ofSource].Users, f.stored[ofComponents].Users, f.nodes().Merge(rights)} {
		maps.Copy(f.merged, users)
	}
	for _, users := range []listing.Users{before, f.merged} {
		for name := range users {
			if before[name] != f.merged[name] {
				g.settleUser(name)
			}
		}
	}
	g.notices.outdated = true
}

// setOwnUsers records what the node's files define after it has read or saved them.
func (g *Setup) setOwnUsers(users listing.Users, saved bool) {
	file, generated, set := g.Settings.FileOf("user")
	if generated && !set && len(g.Config().Users) > 0 {
		file = listing.Generated
	}
	g.files.own = listing.Listing{Addr: g.files.own.Addr, File: cmp.Or(g.Config().ACLFile, file), Saved: saved, Users: users}
	g.files.own.HasGroupPassword = len(g.Config().Passwords) > 0
	g.mergeFiles()
}

// reportRestart tells the history of the changes in this node's files that no master has seen, as after a restart.
func (g *Setup) reportRestart() {
	files := g.files.nodes()
	if files[0] = g.files.stored[g.files.id]; files[0].Users == nil {
		return
	}
	before := files.Merge(g.files.rights())
	for _, users := range []listing.Users{before, g.files.own.Users} {
		for name := range users {
			if after := g.files.merged[name]; after != before[name] && g.userValue(name) == nil {
				g.Users.OnChange(name, before[name], after)
			}
		}
	}
}

// Report implements repl.Files.
func (g *Setup) Report() *repl.Report { return &g.files.report }

// Connected implements repl.Files. A master of 0.3.0 updates no listings, so they would keep removed users alive.
// Connected acquires the engine lock.
func (g *Setup) Connected(m repl.Master) {
	g.Mu.Lock()
	defer g.Mu.Unlock()
	g.saves.current, g.kept.recovered = m.SavesFrom, nil
	if !m.KnowsFiles() && len(g.files.stored) > 0 {
		g.diverged, g.kept.outdated = true, true
		g.files.forget()
	}
	g.files.master = m.Addr
	g.mergeFiles()
}

// AwaitListing waits briefly until the master has replicated this node's listing, so that a reload is in force at the
// endpoint when it returns. It acquires the engine lock.
func (g *Setup) AwaitListing() {
	ctx, cancel := context.WithTimeout(g.Tasks.Context(), time.Second)
	defer cancel()
	g.Mu.Lock()
	g.setOwnUsers(g.files.own.Users, g.files.own.Saved) // only now do the settings know which file has the lines
	g.Mu.Unlock()
	for done := false; !done && engine.Sleep(ctx, 5*time.Millisecond) == nil; {
		g.Mu.Lock()
		f := &g.files
		done = !g.Role.Managed || maps.Equal(f.stored[f.id].Users, f.own.Users) || len(f.stored) == 0 && f.own.Empty()
		g.CheckUsers()
		g.PublishAndUnlock()
	}
}
