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
	own     listing.Listing            // this node's, as the files have it
	counted listing.Listing            // what counts of own; it replaces the stored listing, which may be outdated
	id      string                     // this node's ID when merged was computed
	stored  map[string]listing.Listing // the replicated listings, by node ID; none while the group never had a user
	merged  listing.Users              // what follows from counted and stored

	outcome  outcome         // of the edits in stored
	retired  listing.Retired // what has left stored
	master   string          // the address of the last master that this node has followed
	byMaster bool            // merged depends on master, because an outcome is missing
	untold   bool            // the node has become the master, and has yet to call reportRestart

	versions fileVersions    // of own
	reported listing.Listing // own, but without a save that would hide an edit from the master
	report   repl.Report     // reported, encoded
	reloaded []listing.Edit  // what the last reload has found
	edited   bool            // some reload of this process has found an edit
	reports  reports         // of the replicas

	requirePass string // as the node's file has it
}

// retiredKey names the change that adds to fileUsers.retired.
var retiredKey = Key{Edited, "retired"}

// nodes returns the listings of the nodes, this one's first.
func (f *fileUsers) nodes() listing.Files { return f.nodesIn(f.stored) }

func (f *fileUsers) nodesIn(listings map[string]listing.Listing) listing.Files {
	all := listing.Files{f.counted}
	all[0].Addr = cmp.Or(f.own.Addr, listings[f.id].Addr)
	for _, id := range nodeIDs(listings) {
		if id != f.id {
			all = append(all, listings[id])
		}
	}
	return all
}

// known returns what these listings say of the nodes.
func (f *fileUsers) known(listings map[string]listing.Listing) listing.Known {
	k := listing.Known{Listings: map[string]listing.Listing{}, Retired: f.retired}
	for _, id := range nodeIDs(listings) {
		k.Listings[id] = listings[id]
	}
	return k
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

func (f *fileUsers) storeEdited(c Change) {
	switch {
	case c.Key == retiredKey:
		f.retired = f.retired.With(listing.Retired(c.Text))
	case isVersion(c):
		f.storeVersion(c)
	default:
		f.outcome.store(c)
	}
}

// forget drops all that the group has replicated.
func (f *fileUsers) forget() {
	clear(f.stored)
	f.outcome, f.retired = outcome{}, ""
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
	if f.retired != "" {
		all = append(all, Change{Key: retiredKey, Text: string(f.retired)})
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
	g.nameOwnVersion()
	unlearned := f.acceptOwn()
	var rights listing.Users
	rights, f.byMaster = f.rights()
	for _, e := range unlearned {
		rights[e.Name] = e.ApplyRights(rights[e.Name])
	}
	if !g.Role.Managed {
		rights = nil
	}
	for _, users := range []listing.Users{f.stored[ofSource].Users, f.stored[ofComponents].Users, f.nodes().Merge(rights)} {
		maps.Copy(f.merged, users)
	}
	g.notices.due.all = true
	g.settleUsers(changedNames(before, f.merged)...)
}

// acceptOwn does with this node's listing what the master will do. It returns the edits that the master has yet to replicate.
func (f *fileUsers) acceptOwn() (unlearned []listing.Edit) {
	known := f.known(f.stored)
	f.counted, unlearned = known.Accept(f.id, f.own)
	f.counted = known.Settle(f.id, f.counted)
	if f.own.Saved {
		if unlearned = nil; !f.reported.Saved {
			_, unlearned = known.Accept(f.id, f.reported)
		}
	}
	if !f.reported.Equal(f.own) && (!f.own.Saved || len(unlearned) == 0) {
		f.reported = f.own
		f.report.Set(f.own.Encode())
	}
	return unlearned
}

func changedNames(before, after listing.Users) (names []string) {
	for name, rules := range before {
		if after[name] != rules {
			names = append(names, name)
		}
	}
	for name := range after {
		if _, existed := before[name]; !existed {
			names = append(names, name)
		}
	}
	return names
}

// setOwnUsers records what the node's files define after it has read or saved them.
func (g *Setup) setOwnUsers(users listing.Users, saved bool) {
	file, generated, set := g.Settings.FileOf("user")
	if generated && !set && len(g.Config().Users) > 0 {
		file = listing.Generated
	}
	f := &g.files
	own := listing.Listing{Addr: f.own.Addr, File: cmp.Or(g.Config().ACLFile, file), Saved: saved, Users: users, HasGroupPassword: len(g.Config().Passwords) > 0}
	if users.Equal(f.own.Users) {
		own.Users, own.History = f.own.Users, f.own.History
	}
	g.notices.due.all = true
	if own.Equal(f.own) && own.HasGroupPassword == f.own.HasGroupPassword && f.id == g.NodeID() {
		return
	}
	f.own = own
	g.compareSavedUsers()
	g.mergeFiles()
}

// reportRestart tells the history of the changes in this node's files that no master has seen, as after a restart.
func (g *Setup) reportRestart() {
	f := &g.files
	files := f.nodes()
	if files[0] = f.stored[f.id]; files[0].Users == nil || files[0].History.Version() == f.own.History.Version() {
		return
	}
	rights, _ := f.rights()
	for _, name := range changedNames(files[0].Users, f.counted.Users) {
		if before, after := files.User(name, rights[name]), f.merged[name]; after != before && g.userValue(name) == nil {
			g.Users.OnChange(name, before, after)
		}
	}
}

// Report implements repl.Files.
func (g *Setup) Report() *repl.Report { return &g.files.report }

// Connected implements repl.Files. A master of 0.3.0 updates no listings, so they would keep removed users alive.
// Connected acquires the engine lock. It is a step of each failover, so it merges the files only if it must.
func (g *Setup) Connected(m repl.Master) {
	g.Mu.Lock()
	defer g.Mu.Unlock()
	g.saves.current, g.kept.recovered = m.SavesFrom, nil
	f := &g.files
	outdated := f.id != g.NodeID() || f.byMaster && f.master != m.Addr
	if !m.KnowsFiles() && len(f.stored) > 0 {
		g.diverged, g.kept.outdated, outdated = true, true, true
		f.forget()
	}
	f.master = m.Addr
	if outdated {
		g.mergeFiles()
	}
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
		done = !g.Role.Managed || g.IsListed()
		g.CheckUsers()
		g.PublishAndUnlock()
	}
}

// IsListed reports whether the master has replicated what this node's files say now.
func (g *Setup) IsListed() bool {
	f := &g.files
	return f.stored[f.id].Lines().Equal(f.own.Users) || len(f.stored) == 0 && f.own.Empty()
}
