package backend

import (
	"bytes"
	"maps"
	"strings"

	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/setup"
	"holdfast/conf"
)

// The setup of a group is what its clients rely on besides the data: scripts, users, and the
// settings that conf.Directive calls the group's. A client must not notice by them that the master
// has changed:
//
//  1. What clients change of the setup at the master of a group belongs to the group. Everything
//     else is each node's own: its file, and what is changed at a replica.
//  2. A change travels in the replication stream, in order with the data. Like that to a write, the
//     reply waits until the change is confirmed.
//  3. What the group has set stands above the node's own. A change at a replica holds there until
//     the group changes the same, or the node starts again or becomes the master.
//  4. A snapshot has the whole setup, with the id of the group. A node of that group that
//     loads it gives up what the group does not have. Every other node ignores it.
//  5. Nothing of this is written while a node of an earlier release is a replica. When the last one
//     has gone, or comes back with this release, the master writes the whole setup.

// groupSetup is the setup as far as this node has it. The engine lock guards it.
type groupSetup struct {
	values setup.State // users and settings; the scripts are in the cache of the script engine
	whole  bool        // the node has the whole setup up to its offset
	due    bool        // the master has to write the whole setup, because some replica may lack a part
	last   uint64      // offset just after the last record about the setup
}

// ownsSetup reports whether a change that a client makes here belongs to the group.
func (n *Node) ownsSetup() bool { return n.role.managed && n.unit.Leads }

// changesSetup reports whether a command may change the setup.
func changesSetup(c *command.Command) bool {
	switch c.Full {
	case "config|set", "acl|setuser", "acl|deluser", "acl|load", "script|load", "script|flush":
		return true
	}
	return false
}

// setupNow returns the present text of a user or setting, "" if there is no such user.
func (n *Node) setupNow(k setup.Key) string {
	if k.Kind == setup.Setting {
		text, _ := n.settings.Value(k.Name)
		return text
	}
	if user := n.users.Find(k.Name); user != nil {
		return user.Rules()
	}
	return ""
}

// setupBefore has the texts that users and settings had before a client's change.
type setupBefore map[setup.Key]string

func (n *Node) beforeUsers(names ...string) setupBefore {
	before := make(setupBefore)
	for _, name := range names {
		k := setup.Key{Kind: setup.User, Name: name}
		before[k] = n.setupNow(k)
	}
	return before
}

// beforeSettings leaves out what is the node's own. requirepass travels as the hash of the default
// user's password.
func (n *Node) beforeSettings(changes []conf.Pair) setupBefore {
	before := make(setupBefore)
	for _, p := range changes {
		d := conf.Lookup(conf.Node, p.Name)
		switch {
		case d == nil:
		case d.Name == "requirepass":
			maps.Copy(before, n.beforeUsers(acl.DefaultName))
		case d.OfGroup:
			k := setup.Key{Kind: setup.Setting, Name: d.Name}
			before[k] = n.setupNow(k)
		}
	}
	return before
}

// shareChanges is called after a client has changed these users or settings. At the master of a
// group they are now the group's.
func (n *Node) shareChanges(before setupBefore) {
	if !n.ownsSetup() {
		return
	}
	var changes []setup.Change
	for k, own := range before {
		if c := (setup.Change{Key: k, Text: n.setupNow(k)}); n.setup.values.Put(c, own) {
			changes = append(changes, c)
		}
	}
	if len(changes) > 0 {
		n.announceSetup(changes...)
	}
}

// scriptLearned is called when a script is new in the cache (script.Engine.Learned).
func (n *Node) scriptLearned(text string, stays bool) {
	if n.ownsSetup() {
		n.announceSetup(scriptChange(text, stays))
	}
}

func scriptChange(text string, stays bool) setup.Change {
	if stays {
		return setup.Change{Key: setup.Key{Kind: setup.Loaded}, Text: text}
	}
	return setup.Change{Key: setup.Key{Kind: setup.Evaluated}, Text: text}
}

// announceSetup writes changes into the stream, or the whole setup if that is due. The reply to the
// client whose command runs waits until that is confirmed.
func (n *Node) announceSetup(changes ...setup.Change) {
	g := &n.setup
	if !n.feeds.KnowSetup() {
		g.due = true
		return
	}
	content := n.setupContent(changes)
	if g.due {
		g.due, content = false, n.wholeSetup()
	}
	n.unit.Record(func() bool { return n.stream.AnnounceSetup(content) })
	g.last = n.stream.Offset()
	if c := n.current.client; c != nil {
		c.batch.waitsFor = max(c.batch.waitsFor, g.last)
	}
}

// announceSetupIfDue writes the whole setup as soon as every replica can take it.
func (n *Node) announceSetupIfDue() {
	if n.setup.due && n.ownsSetup() {
		n.announceSetup()
	}
}

// setupContent returns changes as records and snapshots have them, after the id of the group.
func (n *Node) setupContent(changes []setup.Change) string {
	b := []byte(n.role.NewestID() + ":")
	for _, c := range changes {
		b = c.AppendTo(b)
	}
	return string(b)
}

func (n *Node) wholeSetup() string {
	all := []setup.Change{{Key: setup.Key{Kind: setup.Whole}}}
	n.scripts.Scripts(func(text string, stays bool) { all = append(all, scriptChange(text, stays)) })
	for c := range n.setup.values.All() {
		all = append(all, c)
	}
	return n.setupContent(all)
}

// setupForSnapshot returns the setup for the header of a snapshot, "" if the node does not know all
// of it. While there is a replica of an earlier release it returns "", too, and the node that
// loads the snapshot gets the setup later.
func (n *Node) setupForSnapshot() string {
	switch {
	case !n.role.managed || !n.setup.whole:
		return ""
	case !n.feeds.KnowSetup():
		n.setup.due = true
		return ""
	}
	return n.wholeSetup()
}

// saysSetup is what the node as a replica tells its master about its setup. One without a group
// ignores the records.
func (n *Node) saysSetup() repl.Setup {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.role.managed && !n.setup.whole {
		return repl.LacksSetup
	}
	return repl.HasSetup
}

// leadSetup is called when the node becomes the master of a group. The setup is now what this node
// has of it, and stands above what was changed here while the node was a replica.
func (n *Node) leadSetup() {
	g := &n.setup
	for c := range g.values.All() {
		n.putSetup(c)
	}
	g.due = g.due || !g.whole && (len(g.values) > 0 || n.scripts.Stats().Scripts > 0)
	g.whole = true
}

// adoptSetup takes over the setup of a snapshot that replaces the data.
func (n *Node) adoptSetup(content string) {
	n.setup.last = 0
	n.takeSetup([]byte(content))
}

// forgetSetup gives up all that the group has set, before the node loads its files again.
func (n *Node) forgetSetup() {
	n.scripts.Forget()
	n.setup.values.Void()
	n.restoreOwn()
	n.setup.whole, n.setup.last = false, 0
}

// restoreOwn gives the node back its own values in place of those that are void.
func (n *Node) restoreOwn() {
	for _, own := range n.setup.values.Voided() {
		n.putSetup(own)
	}
}

// takeSetup carries out a record about the setup, or the setup of a snapshot, that belongs to this
// node's group. The engine lock is held.
func (n *Node) takeSetup(content []byte) {
	group, text, _ := bytes.Cut(content, []byte(":"))
	if !n.role.managed || !n.role.HasHad(string(group)) {
		return
	}
	changes, err := setup.Parse(text)
	if err != nil {
		n.log.Error(err.Error())
	}
	for _, c := range changes {
		n.takeChange(c)
	}
	n.restoreOwn()
}

func (n *Node) takeChange(c setup.Change) {
	switch c.Kind {
	case setup.Whole:
		n.setup.whole = true
		n.setup.values.Void()
		n.scripts.Forget()
	case setup.Flush:
		n.scripts.Forget()
	case setup.Loaded, setup.Evaluated:
		if fail := n.scripts.Learn(c.Text, c.Kind == setup.Loaded); fail != "" {
			n.log.Warn("A script of the group cannot be used here: " + fail)
		}
	case setup.Setting, setup.User:
		own := n.setupNow(c.Key)
		n.putSetup(c)
		n.setup.values.Put(c, own)
	}
}

// putSetup gives a user or setting the text that the group, or this node's own configuration, has
// for it.
func (n *Node) putSetup(c setup.Change) {
	if n.setupNow(c.Key) == c.Text {
		return
	}
	var err error
	switch d := conf.Lookup(conf.Node, c.Name); {
	case c.Kind == setup.User:
		err = n.putUser(c.Name, c.Text)
	case d != nil && d.OfGroup: // a later release may count more settings as the group's
		err = n.settings.Put(conf.Pair{Name: c.Name, Value: c.Text})
	}
	if err != nil {
		n.log.Warn("What the group has set cannot be taken over here", string(c.Kind), c.Name, "error", err)
	}
}

// putUser gives a user these rules, or deletes the user if there are none.
func (n *Node) putUser(name, rules string) error {
	if rules == "" {
		if user := n.users.Delete(name); user != nil {
			n.killUser(nil, user)
		}
		return nil
	}
	user, err := n.users.Set(name, ruleWords(rules))
	if err == nil {
		n.rulesChanged(user)
	}
	return err
}

// ruleWords returns the words that give a user exactly these rules.
func ruleWords(rules string) []string { return append([]string{"reset"}, strings.Fields(rules)...) }
