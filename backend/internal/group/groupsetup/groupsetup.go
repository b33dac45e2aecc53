// Package groupsetup replicates the setup of a group (a master and its replicas). The setup consists
// of the cached scripts, the ACL users, and the settings that conf.Directive marks as group-wide.
// Clients must see the same setup after a failover. The rules:
//
//  1. A change that a client makes on the group's master applies to the whole group. The settings in a
//     node's files, and changes made on a replica, are local to that node. The users in the files of all nodes
//     count at every node (fileusers.go, edits.go).
//  2. A change travels in the replication stream, in order with the data. As for a write, the reply
//     waits until enough replicas have acknowledged the change.
//  3. Group values override local ones. On a replica, a later local change overrides the group's value
//     until the group sets it again, or the node restarts or becomes the master.
//  4. A snapshot contains the whole setup and the group ID. A node of that group that loads it drops
//     the values that the group no longer has. Other nodes ignore it.
//  5. The master replicates no setup while a replica runs a release without this feature. When the
//     last such replica leaves or is upgraded, the master sends the whole setup.
//
// CLIENT PAUSE (pause.go), the history of deleted users (deletions.go) and the state of a standby or its source
// (site.go) travel the same way.
// Change defines how these changes are encoded in the replication stream.
package groupsetup

import (
	"maps"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"

	"holdfast/backend/acl"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/group/groupsetup/listing"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/script"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// Deps holds the parts of the node that Setup needs to replicate scripts, ACL users and settings.
type Deps struct {
	*engine.State
	Users   *acl.Users
	Scripts *script.Engine

	UserChanged func(...*acl.User)  // applies new rules to the users' connections
	UserDeleted func(...*acl.User)  // closes the users' connections
	HoldReply   func(offset uint64) // delays the current command's reply until replicas have acknowledged offset
	SiteChanged func()              // is called when engine.State.Site may have changed
	MasterTime  func() int64        // returns the master's time in Unix milliseconds

	NextSiteVersion  func() uint64
	ReplaceFunctions func(codes []string) error
	Home             string // the node's directory

	NodeID   func() string
	Addrs    func() (own string, all []string)         // returns the addresses of the group's nodes, or nothing while they are unknown
	Logins   func() []string                           // returns the users that components log in with
	LocksOut func(change func(*acl.Users) error) error // returns an error if a change would lock out a component
	IsPeer   func(repl.ReplicaInfo) bool               // reports whether a replica's files may define users for the group
}

// Setup is this node's copy of the group's setup: the scripts, ACL users and settings that all nodes
// share. The engine lock guards it.
type Setup struct {
	Deps

	values valueTable // the settings shared by the group; the shared scripts are in the script engine's cache instead
	saves  groupSaves // the master's last ACL SAVE and CONFIG REWRITE, which every node repeats on its own files
	files  fileUsers  // the users in the nodes' files
	pause  groupPause // the group's CLIENT PAUSE
	whole  bool       // the node has all shared scripts, users and settings as of its replication offset
	due    bool       // the master must resend all shared scripts, users and settings, because a replica may lack some
	last   uint64     // replication offset just after the last change to scripts, users or settings

	ownScripts bool // a client has given this node a script while it was no master, so the others may lack it
	diverged   bool // the setup is not that of the node's replication offset

	userValues valueTable      // the ACL users shared by the group
	localUsers map[string]bool // the users that a command has changed while this node was no master
	deletions  deletions
	notices    userNotices
	kept       keptSetup
}

// New returns a Setup that has no shared scripts, users or settings yet.
// The users must be those of the node's files.
func New(deps Deps) *Setup {
	g := &Setup{Deps: deps, values: valueTable{}, userValues: valueTable{}, localUsers: map[string]bool{}}
	g.files.versions, g.notices.findings = newFileVersions(&g.Files, g.Home, g.RunID), findings{}
	g.files.stored, g.files.merged = map[string]listing.Listing{}, listing.Of(deps.Users)
	g.files.requirePass, g.saves.current = g.Config().RequirePass, math.MaxInt64
	if text, _ := g.Settings.Value("replicaof"); text != "" {
		host, port, _ := strings.Cut(text, " ")
		g.files.master = net.JoinHostPort(host, port)
	}
	g.setOwnUsers(g.files.merged, false)
	return g
}

// LastOffset returns the replication offset just after the last change to the shared scripts, users or
// settings.
func (g *Setup) LastOffset() uint64 { return g.last }

// ScheduleResend makes the master send all shared scripts, users and settings again, because a replica
// lacks them.
func (g *Setup) ScheduleResend() { g.due = true }

// ApplyRecord applies changes to scripts, users or settings that arrived in the replication stream.
// end is the replication offset just after them.
func (g *Setup) ApplyRecord(content []byte, end uint64) {
	g.apply(content)
	g.last = end
}

// Leads reports whether this node is the group's master, so that its changes apply to the whole group.
func (g *Setup) Leads() bool { return g.Role.Managed && g.Unit.Leads }

// currentText returns the current value of a setting or the ACL rules of a user. It returns "" if
// there is no such user.
func (g *Setup) currentText(k Key) string {
	if k.Kind == Setting {
		text, _ := g.Settings.Value(k.Name)
		return text
	}
	if user := g.Users.Find(k.Name); user != nil {
		return user.Rules()
	}
	return ""
}

// ShareSettings replicates those changes of a successful CONFIG SET that concern the group. A change of requirepass
// is replicated as the default user's password hash.
func (g *Setup) ShareSettings(pairs []conf.Pair) {
	var changes []Change
	for _, p := range pairs {
		switch d := conf.Lookup(conf.Node, p.Name); {
		case d == nil:
		case d.Name == "requirepass":
			g.ShareUsers(acl.DefaultName)
			g.NoteRules(acl.DefaultName, "resetpass")
		case d.OfGroup && g.Leads():
			k := Key{Setting, d.Name}
			if c := (Change{Key: k, Text: g.currentText(k)}); g.values.Put(c) {
				changes = append(changes, c)
			}
			g.AwaitLast()
		}
	}
	g.announceAny(changes)
}

// AwaitLast delays the reply to a command that may only repeat a change, until the last change is confirmed.
func (g *Setup) AwaitLast() {
	if g.Leads() {
		g.HoldReply(min(g.last, g.Stream.Offset())) // the stream restarts at 0 if the node has dropped its data
	}
}

func (g *Setup) announceAny(changes []Change) {
	if len(changes) > 0 {
		g.Announce(changes...)
	}
}

// ShareScript replicates a script that was just added to the cache (script.Engine.Learned), if this
// node is the group's master.
func (g *Setup) ShareScript(text string, stays bool) {
	if g.Leads() {
		g.Announce(scriptChange(text, stays))
	} else {
		g.ownScripts = true
	}
}

func scriptChange(text string, stays bool) Change {
	if stays {
		return Change{Key: Key{Kind: Loaded}, Text: text}
	}
	return Change{Key: Key{Kind: Evaluated}, Text: text}
}

// Announce appends changes of scripts, users or settings to the replication stream. If g.due is set,
// it appends all shared scripts, users and settings instead, and then the changes that a standby needs
// too. The current command's reply waits until replicas have acknowledged the appended data. If a replica
// runs a Holdfast release that cannot read this data, Announce appends nothing and sets g.due.
func (g *Setup) Announce(changes ...Change) {
	g.kept.outdated = g.kept.outdated || g.due
	g.kept.note(changes)
	if !g.Feeds.KnowSetup() {
		g.due = true
		return
	}
	if !g.due {
		g.record(g.encode(changes))
		return
	}
	g.due = false
	g.record(g.EncodeAll())
	if news := g.newsForStandby(changes); news != nil {
		g.record(g.encode(news))
	}
}

func (g *Setup) record(content string) {
	g.Unit.Record(func() bool { return g.Stream.AnnounceSetup(content) })
	g.last = g.Stream.Offset()
	g.HoldReply(g.last)
}

// AnnounceIfDue replicates all shared scripts, users and settings if a replica needs them and all
// replicas support them.
func (g *Setup) AnnounceIfDue() {
	if g.Leads() && g.savesBecameDue() {
		g.due = true
	}
	if g.due && g.Leads() {
		g.Announce()
	}
}

// encode serializes changes, prefixed with the group ID, for a stream record or a snapshot.
func (g *Setup) encode(changes []Change) string {
	b := []byte(g.Role.NewestID() + ":")
	for _, c := range changes {
		b = c.AppendTo(b)
	}
	return string(b)
}

// EncodeAll serializes all shared scripts, users and settings, and the group's last ACL SAVE and
// CONFIG REWRITE.
func (g *Setup) EncodeAll() string { return g.encode(g.all()) }

func (g *Setup) all() []Change {
	all := []Change{{Key: Key{Kind: Whole}}}
	g.Scripts.Scripts(func(text string, stays bool) { all = append(all, scriptChange(text, stays)) })
	all = slices.AppendSeq(slices.AppendSeq(all, g.values.All()), g.userValues.All())
	for _, d := range g.deletions.kept {
		all = append(all, d.change())
	}
	if g.pause.Until != 0 {
		all = append(all, g.pauseChange())
	}
	return slices.Concat(all, g.listings(), g.siteChanges(), g.shareableSaves())
}

// ForSnapshot serializes the shared scripts, users and settings for a snapshot's header. It returns ""
// if the node does not have all of them. It also returns "" while a replica is too old to support
// them; the node that loads the snapshot then receives them later in the replication stream.
func (g *Setup) ForSnapshot() string {
	switch {
	case !g.Role.Managed || !g.whole:
		return ""
	case !g.Feeds.KnowSetup():
		g.due = true
		return ""
	}
	return g.EncodeAll()
}

// ReplicaState reports, for the replication handshake, whether this replica needs its master to send
// all shared scripts, users and settings. A node outside a group never does. It acquires the engine
// lock.
func (g *Setup) ReplicaState() repl.Setup {
	g.Mu.Lock()
	defer g.Mu.Unlock()
	if g.Role.Managed && (!g.whole || g.diverged) {
		return repl.LacksSetup
	}
	return repl.HasSetup
}

// Lead is called when the node becomes a group's master. Its copy of the shared users and settings
// becomes authoritative, and overrides the local changes made while the node was a replica.
// It is a step of each failover, so it leaves the users' files and values to CheckUsers.
func (g *Setup) Lead() {
	for c := range g.values.All() {
		g.putSetting(c)
	}
	g.settleUsers(slices.DeleteFunc(slices.Collect(maps.Keys(g.localUsers)), func(name string) bool { return g.userValue(name) == nil })...)
	hasSetup := len(g.values)+len(g.userValues)+len(g.deletions.kept) > 0 || g.Scripts.Stats().Scripts > 0
	g.due = g.due || g.ownScripts || g.diverged || !g.whole && hasSetup
	g.whole, g.ownScripts, g.diverged = true, false, false
	g.leadRecovered()
	g.files.untold, g.notices.due.values = true, true
	if g.files.byMaster { // the replicas must not take this node's lines for the rights that 0.4.0 has left
		g.notices.due.all = true
		g.CheckSoon()
	}
}

// Adopt applies the shared scripts, users and settings from the header of a snapshot that replaces the
// node's data.
func (g *Setup) Adopt(content string) {
	g.last, g.Followed = 0, protocol.StreamPoint{}
	group, _, _ := strings.Cut(content, ":")
	g.kept.foreign = group != "" && !g.Role.HasHad(group)
	g.apply([]byte(content))
}

// Forget drops the cached scripts and restores the node's own users and settings in place of the
// group's. It is called before the node reloads its files.
func (g *Setup) Forget() {
	g.Scripts.Forget()
	g.values.Void()
	g.userValues.Void()
	g.files.forget()
	g.mergeFiles()
	g.restoreLocal(false)
	g.whole, g.last, g.deletions.kept, g.kept.outdated = false, 0, nil, true
	g.forgetSite()
	g.SiteChanged()
}

// restoreLocal restores the local value of each user and setting that the group no longer overrides.
// If the group has dropped a setting, the copy that CONFIG REWRITE left in a generated file goes too.
func (g *Setup) restoreLocal(dropped bool) {
	for _, name := range g.values.Voided() {
		if err := g.Settings.Reset([]string{name}, dropped, g.Settings.Put); err != nil {
			g.Log.Warn("Cannot return to the configured value", "setting", name, "error", err)
		}
	}
	g.settleUsers(g.userValues.Voided()...)
}

// apply applies serialized scripts, users and settings from the replication stream or a snapshot, if
// they belong to this node's group. The engine lock is held.
func (g *Setup) apply(content []byte) {
	group, changes, err := Parse(content)
	if !g.Role.Managed || !g.Role.HasHad(group) {
		return
	}
	if err != nil {
		g.Log.Error(err.Error())
	}
	g.kept.note(changes)
	g.closeDeleted(changes)
	var users []string
	for _, c := range changes {
		if g.applyChange(c); c.Kind == User {
			users = append(users, c.Name)
		}
		if c.Key == siteKey && group != g.Role.NewestID() { // the original of a clone still counts its versions under that ID
			g.Site.Version = 0
		}
	}
	if slices.ContainsFunc(changes, func(c Change) bool { return c.Kind == Whole || c.Kind == Listed || c.Kind == Edited && !isVersion(c) }) {
		g.mergeFiles()
	}
	g.settleUsers(users...)
	if slices.ContainsFunc(changes, func(c Change) bool { return c.Kind == Whole || c.Key == siteKey }) {
		g.restoreLocal(true)
		g.SiteChanged()
	}
	g.applySaves(changes)
}

// applyChange applies one change. Of a user it only stores the value.
func (g *Setup) applyChange(c Change) {
	switch c.Key {
	case pauseKey:
		g.applyPause(c.Text)
		return
	case siteKey:
		g.Site, _ = SiteIn(c)
		return
	case neededKey:
		g.StandbyNeeds, _ = strconv.ParseUint(c.Text, 10, 63)
		g.RefreshFlags()
		return
	case followedKey:
		g.Followed, g.FollowedAt = parseFollowed(c.Text)
		return
	}
	if d, ok := deletionIn(c); ok {
		g.deletions.add(d)
		return
	}
	switch c.Kind {
	case Whole:
		g.whole, g.diverged, g.deletions.kept = true, false, nil
		g.applyPause("")
		g.forgetSite()
		g.values.Void()
		g.userValues.Void()
		g.files.forget()
		g.Scripts.Forget()
	case Listed:
		g.files.store(c)
	case Edited:
		g.files.storeEdited(c)
	case Flush:
		g.Scripts.Forget()
	case Loaded, Evaluated:
		own := g.ownScripts // Learn calls ShareScript
		if fail := g.Scripts.Learn(c.Text, c.Kind == Loaded); fail != "" {
			g.Log.Warn("Cannot load a script replicated from the master: " + fail)
		}
		g.ownScripts = own
	case Setting:
		g.putSetting(c)
		g.values.Put(c)
		g.Settings.NoteCommand(conf.Pair{Name: c.Name})
	case User:
		if c.Text == "" && c.Origin == FromUnknown && !g.files.own.Has(c.Name) { // 0.3.0 leaves tombstones to each node
			c.Origin = forgotten
		}
		g.userValues.Put(c)
	}
}

// putSetting gives a setting on this node the value in c. It applies only settings known to be group-wide, because a
// master of a later release may send others.
func (g *Setup) putSetting(c Change) {
	if d := conf.Lookup(conf.Node, c.Name); d == nil || !d.OfGroup || g.currentText(c.Key) == c.Text {
		return
	}
	if err := g.Settings.Put(conf.Pair{Name: c.Name, Value: c.Text}); err != nil {
		g.Log.Warn("Cannot apply a user or setting replicated from the master", "setting", c.Name, "error", err)
	}
}

// RuleWords returns the ACL SETUSER arguments that reset a user and then apply rules.
func RuleWords(rules string) []string { return append([]string{"reset"}, acl.SplitRules(rules)...) }
