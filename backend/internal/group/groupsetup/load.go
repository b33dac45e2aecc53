package groupsetup

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"holdfast/backend/internal/group/groupsetup/listing"
)

// ACLFileState returns the name of the ACL file, a digest of its users, and whether the node has yet to read these. The
// digest of an invalid file is "".
func (g *Setup) ACLFileState() (file, digest string, unread bool) {
	source := UsersIn(g.Config())
	inFile, err := source.All()
	if source.File == "" || err != nil {
		return source.File, "", source.File != ""
	}
	return source.File, fmt.Sprintf("%x", sha256.Sum256([]byte(inFile.File()))), listing.Edits(g.files.own.Users, listing.Of(inFile)) != nil
}

// CheckLoad returns an error if ACL LOAD at the master would undo an edit of rights that its file has missed. A proxy's
// client does not choose whose file is loaded, so for it every missed edit counts.
func (g *Setup) CheckLoad(byProxy bool) error {
	inFile, err := UsersIn(g.Config()).All()
	if err != nil || !g.Leads() {
		return nil // the load itself reports an invalid file
	}
	g.ReviewFiles()
	f, loaded := &g.files, listing.Of(inFile)
	if err := f.checkNotOld(loaded); err != nil {
		return fmt.Errorf("nothing was loaded: %w", err)
	}
	for _, name := range g.userNames() {
		e := listing.Edit{Name: name, Before: f.own.Users[name], After: loaded[name]}
		latest, edited := f.outcome.latest[name]
		undoesRights := e.After != "" && !listing.SameRights(e.After, e.ApplyRights(g.rulesOfFiles(name))) && !listing.SameRights(e.After, g.dueRules(name))
		if undoesRights || byProxy && edited && e.After == e.Before && !listing.Same(e.After, latest) {
			return fmt.Errorf("nothing was loaded, because the master's file, %s, has missed an edit of user %s (%s): update that file, and repeat ACL LOAD, or reload the edited machines",
				f.own.Place(), name, versions(name, f.nodes()))
		}
	}
	return nil
}

// Loaded is called after ACL LOAD. At the master, the file takes effect at once, whatever the other files say. At a
// replica it counts like a reload, and Loaded returns an error if that leaves a part of an edit without effect.
func (g *Setup) Loaded() error {
	loaded := listing.Of(g.Users)
	names := slices.AppendSeq(g.userNames(), maps.Keys(loaded))
	files, allKnown, edits := g.files.nodes(), g.unknownNodes() == nil, listing.Edits(g.files.own.Users, loaded)
	var changes []Change
	for _, name := range names {
		v, agreed := g.userValue(name), allKnown && files.Count(name, loaded[name]) == len(files) && g.files.outcome.rights[name] == ""
		if g.Leads() && (v == nil && !agreed || v != nil && (v.text != loaded[name] || v.origin == FromUnknown || v.origin == fromReload)) {
			changes = append(changes, g.setUser(name, loaded[name], FromFile)...)
		}
	}
	g.setOwnUsers(loaded, false)
	g.settleUsers(names...) // at a replica, the command has also dropped the users of the group
	g.announceAny(changes)
	if g.ShareSave(SavedUsers, loaded.File()); g.Leads() || !g.Role.Managed {
		return nil
	}
	return g.checkInForce(edits)
}

// checkInForce returns an error for the first edit that is ignored, that a command overrides, or that waits for other files.
func (g *Setup) checkInForce(edits []listing.Edit) error {
	if err := g.files.oldFileError(g.files.ignoredEdits(edits)); err != nil {
		return fmt.Errorf("the file is loaded, but %w", err)
	}
	for _, e := range edits {
		if remedy := g.remedy(e); remedy != "" {
			return fmt.Errorf("the file is loaded, but a command overrides the edit of user %s. To apply the edit, run: %s", e.Name, remedy)
		}
		if e.Lingers(g.dueRules(e.Name)) && g.files.nodes().Have(e.Name) {
			return fmt.Errorf("the file is loaded, but other files still have the line or password that it drops of user %s (%s): "+
				"make the same edit in the master's file, and send ACL LOAD to the endpoint", e.Name, versions(e.Name, g.files.nodes()))
		}
	}
	return nil
}
