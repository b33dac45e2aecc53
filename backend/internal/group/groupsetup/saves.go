package groupsetup

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/acl/userconf"
	"holdfast/backend/internal/datadir"
	"holdfast/backend/internal/group/groupsetup/listing"
	"holdfast/conf"
)

// groupSaves makes ACL SAVE, ACL LOAD and CONFIG REWRITE on a group's master update the files of every
// node. Each such command is called a save. The engine lock guards groupSaves. The rules:
//
//  1. The last save of the users and the last save of the configuration are replicated along with the
//     shared users and settings, so a node that was down, or joins later, gets them too.
//  2. A node executes each save once, and records that in dir/saves. Otherwise every restart would replay
//     the save over what an operator has edited since.
//  3. A node executes only saves that are current when it connects to the master. If the master's file or its own has
//     been edited since, the save would bring back what the operator has deleted.
//  4. A node that cannot write a file continues to replicate, and refuses to load an outdated ACL file.
//  5. The master replicates no saves while any replica runs a release that does not support them
//     (protocol.CapSaves).
type groupSaves struct {
	last      []Change // the master's most recent ACL SAVE (or ACL LOAD) and CONFIG REWRITE; at most one entry for each of the two
	current   int64    // the lowest serial number of an ACL SAVE that this replica may execute
	isOwn     bool     // the last ACL SAVE has written what this node's files still have
	withheld  bool     // an ACL SAVE or CONFIG REWRITE was not replicated because a replica does not support that, so it must be sent later
	unwritten *Change  // users that the master saved but this node could not write to its ACL file; otherwise nil
}

// ShareSave replicates an ACL SAVE, ACL LOAD or CONFIG REWRITE that has succeeded on this node.
func (g *Setup) ShareSave(kind Kind, text string) {
	if kind == SavedUsers {
		g.saves.unwritten = nil
	}
	if !g.Leads() {
		return
	}
	defer g.ReviewFiles()
	serial := max(time.Now().UnixMilli(), g.saves.lastSerial(kind)+1, g.executedSaves().Serials[string(kind)]+1)
	c := Change{Key: Key{Kind: kind, Name: strconv.FormatInt(serial, 10)}, Text: text}
	g.rememberSave(c)
	g.recordSave(c)
	if len(g.shareableSaves()) > 0 {
		g.Announce(c)
	}
}

// shareableSaves returns the last ACL SAVE and CONFIG REWRITE, for replication. While any replica does
// not support them, it returns nil and marks them as withheld.
func (g *Setup) shareableSaves() []Change {
	if len(g.saves.last) > 0 && !g.Feeds.KnowSaves() {
		g.saves.withheld = true
		return nil
	}
	return g.saves.last
}

// savesBecameDue reports whether an ACL SAVE or CONFIG REWRITE that was withheld because of an older
// replica can now be replicated. It clears the withheld flag when it returns true.
func (g *Setup) savesBecameDue() bool {
	if len(g.shareableSaves()) == 0 || !g.saves.withheld {
		return false
	}
	g.saves.withheld = false
	return true
}

// applySaves repeats on this node each ACL SAVE and CONFIG REWRITE among the given changes from the
// master, unless the node has already executed it. The other changes in the slice must already be
// applied.
func (g *Setup) applySaves(record []Change) {
	for _, c := range record {
		if c.Kind != SavedUsers && c.Kind != SavedConfig || serialOf(c) < g.saves.lastSerial(c.Kind) {
			continue
		}
		g.rememberSave(c)
		if c.Kind == SavedUsers && serialOf(c) < g.saves.current || serialOf(c) <= g.executedSaves().Serials[string(c.Kind)] {
			continue
		}
		var err error
		if c.Kind == SavedUsers {
			err = g.applySavedUsers(c)
		} else {
			err = g.rewriteGroupSettings()
		}
		if conf.IsEdited(err) { // recorded as executed, because a later attempt would undo the edit after its reload
			g.Log.Warn("Not repeating the master's save: " + err.Error())
		} else if err != nil {
			g.Log.Warn("Cannot write the users or settings that the master saved to this node's ACL or configuration file: correct the cause, then repeat ACL SAVE or CONFIG REWRITE", "err", err)
			continue
		}
		g.recordSave(c)
	}
}

// applySavedUsers writes the users that the master saved to the ACL file.
// It does nothing without an ACL file.
func (g *Setup) applySavedUsers(c Change) error {
	if g.Config().ACLFile == "" || g.skipsSaveForEdit() {
		return nil
	}
	saved, err := g.savedUsers(c)
	if err != nil {
		return err
	}
	if err = g.writeUsers(saved); err != nil {
		g.saves.unwritten = &c
	} else {
		g.saves.unwritten = nil
	}
	return err
}

// skipsSaveForEdit reports and logs that this node's users have an edit that the master did not know when it saved.
func (g *Setup) skipsSaveForEdit() bool {
	f := &g.files
	edited := f.stored[f.id].Users != nil && !f.own.Saved && !f.stored[f.id].Lines().Equal(f.own.Users)
	if edited {
		g.Log.Warn("Not writing the users that the master saved, because the file was edited while this node was away", "file", f.own.File)
	}
	return edited
}

// CatchUpACLFile is called before ACL LOAD. If this node failed to write the users that the master
// last saved, it retries writing its ACL file, unless an operator has replaced the file since.
func (g *Setup) CatchUpACLFile() error {
	if g.saves.unwritten == nil {
		return nil
	}
	if inFile, err := UsersIn(g.Config()).All(); err == nil && inFile.FileText() != g.Users.FileText() {
		return nil
	}
	saved, err := g.savedUsers(*g.saves.unwritten)
	if err == nil {
		err = g.writeUsers(saved)
	}
	if err != nil {
		return fmt.Errorf("%s lacks the users that the group last saved or loaded: update it, or make it writable: %w", g.Config().ACLFile, err)
	}
	return nil
}

func serialOf(save Change) int64 {
	serial, _ := strconv.ParseInt(save.Name, 10, 64)
	return serial
}

// executedSaves returns the serial numbers of the last ACL SAVE and CONFIG REWRITE of the current
// group that this node has written to its files.
func (g *Setup) executedSaves() datadir.Saves {
	s := datadir.ReadSaves(g.Config().Dir)
	if !g.Role.HasHad(s.Group) {
		clear(s.Serials)
	}
	return s
}

func (g *Setup) recordSave(c Change) {
	s := g.executedSaves()
	s.Group, s.Serials[string(c.Kind)] = g.Role.NewestID(), serialOf(c)
	if err := s.Write(g.Config().Dir); err != nil {
		g.Log.Warn("ACL SAVE or CONFIG REWRITE succeeded, but this node cannot record that in its data directory and will repeat the command at its next start: check that dir is writable", "err", err)
	}
}

// savedUsers returns the users that a save puts into this node's ACL file. A node whose listing counts keeps its lines
// for the users without a value: an operator may be changing those one machine at a time.
func (g *Setup) savedUsers(c Change) (*acl.Users, error) {
	saved := acl.NewUsers()
	if _, err := saved.Load("the master's ACL file", c.Text); err != nil || g.files.stored[g.files.id].Users == nil {
		return saved, err
	}
	users := listing.Of(saved)
	maps.DeleteFunc(users, func(name, _ string) bool { return g.userValue(name) == nil })
	for name, rules := range g.files.own.Users {
		if g.userValue(name) == nil {
			users[name] = rules
		}
	}
	return usersOf(users), nil
}

// writeUsers writes the ACL file, unless it already defines the same users.
func (g *Setup) writeUsers(saved *acl.Users) error {
	source := UsersIn(g.Config())
	inFile, err := source.All()
	if err != nil || inFile.File() != saved.File() {
		if err := source.SaveOver(g.Users.FileText(), saved); err != nil {
			g.Settings.NoteACLFile(err)
			return err
		}
		g.Log.Info("Replaced the ACL file with the master's", "file", source.File)
		inFile = saved
	}
	g.Settings.NoteACLFile(nil)
	g.Users.SetFileText(inFile.FileText())
	g.setOwnUsers(listing.Of(saved), true)
	return nil
}

// SaveUsers implements ACL SAVE.
func (g *Setup) SaveUsers() error {
	users := g.usersToSave()
	saved := usersOf(users)
	err := UsersIn(g.Config()).SaveOver(g.Users.FileText(), saved)
	if g.Settings.NoteACLFile(err); err != nil {
		return err
	}
	g.Users.SetFileText(saved.FileText())
	g.setOwnUsers(users, true)
	g.ShareSave(SavedUsers, users.File())
	return nil
}

// SavesFrom returns the lowest serial number of an ACL SAVE that a replica may execute (rule 3). It is never 0.
func (g *Setup) SavesFrom() int64 {
	if g.saves.isOwn {
		return g.saves.lastSerial(SavedUsers)
	}
	return g.saves.lastSerial(SavedUsers) + 1
}

// compareSavedUsers follows each change of the last save or of this node's users, which spares each handshake the comparison.
func (g *Setup) compareSavedUsers() {
	g.saves.isOwn = slices.ContainsFunc(g.saves.last, func(c Change) bool { return c.Kind == SavedUsers && c.Text == g.files.own.Users.File() })
}

// Rewrite puts the users into the settings, and calls write to save those in the configuration file. The argument
// next is the configuration that a restart would load.
func (g *Setup) Rewrite(next *conf.NodeConfig, write func() error) error {
	_, generated, hasLines := g.Settings.FileOf("user")
	_, _, hasPass := g.Settings.FileOf("requirepass")
	savesUsers := next.ACLFile == "" && !(generated && hasLines) // `holdfast serve` would write its own lines again
	// In a generated file, no operator would find a requirepass that the default user no longer has.
	dropsPass := generated && !hasPass && next.RequirePass != "" && (savesUsers || next.PasswordRequired())
	source := func(cfg *conf.NodeConfig) userconf.Source {
		s := UsersIn(cfg)
		if s.ImpliesDefault = g.Role.Managed; dropsPass {
			s.RequirePass = ""
		}
		return s
	}
	users := g.usersToSave()
	if savesUsers {
		if err := userconf.Keep(g.Settings, usersOf(users), next, source); err != nil {
			return err
		}
	}
	err := write()
	if err == nil && savesUsers {
		g.files.requirePass = source(next).RequirePass
		g.setOwnUsers(users, true)
	}
	if err == nil && dropsPass {
		err = g.Settings.RewriteFile(g.Settings.File(), conf.Change{Key: "requirepass", Remove: true})
	}
	return err
}

// rewriteGroupSettings performs CONFIG REWRITE, but only for the settings and users that the group has
// set. It leaves the rest of the file alone.
func (g *Setup) rewriteGroupSettings() error {
	next, err := g.Settings.AfterRewrite()
	if errors.Is(err, conf.ErrNoFile) {
		return nil
	} else if err = cmp.Or(g.Settings.CheckUnedited(), err); err != nil {
		return err
	}
	for c := range g.values.All() {
		if d := conf.Lookup(conf.Node, c.Name); d != nil && d.OfGroup {
			err = errors.Join(err, g.Settings.RewriteOnly(d.Name))
		}
	}
	if err != nil || len(g.userValues) == 0 && !isOldSave(g.files.counted) || g.Config().ACLFile != "" || g.skipsSaveForEdit() {
		return err
	}
	return g.Rewrite(next, func() error {
		return errors.Join(g.Settings.RewriteOnly("requirepass"), g.Settings.RewriteOnly("user"))
	})
}

func (g *Setup) rememberSave(c Change) {
	g.saves.last = append(slices.DeleteFunc(g.saves.last, func(old Change) bool { return old.Kind == c.Kind }), c)
	g.compareSavedUsers()
}

func (g *groupSaves) lastSerial(kind Kind) int64 {
	for _, c := range g.last {
		if c.Kind == kind {
			return serialOf(c)
		}
	}
	return 0
}

// UsersIn returns the directives of cfg that define ACL users and passwords.
func UsersIn(cfg *conf.NodeConfig) userconf.Source {
	return userconf.Source{Group: cfg.GroupPassword, PeerUser: cfg.MasterUser, RequirePass: cfg.RequirePass, Lines: cfg.Users, File: cfg.ACLFile, Dir: cfg.Dir, AllChannels: cfg.ACLPubSub == "allchannels"}
}
