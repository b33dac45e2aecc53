package backend

import (
	"cmp"
	"time"

	"holdfast/backend/acl"
	"holdfast/backend/acl/userconf"
	"holdfast/backend/command"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/group/groupsetup"
)

var aclRows = []row{
	{"acl|cat", aclInspect},
	{"acl|deluser", aclDelUser},
	{"acl|dryrun", aclInspect},
	{"acl|genpass", aclInspect},
	{"acl|getuser", aclInspect},
	{"acl|list", aclInspect},
	{"acl|load", aclLoad},
	{"acl|log", aclLog},
	{"acl|save", aclSave},
	{"acl|setuser", aclSetUser},
	{"acl|users", aclInspect},
	{"acl|whoami", aclInspect},
}

func aclInspect(s *session, x *commands.Ctx) {
	known := func() (all []*command.Command) {
		for _, c := range command.All {
			all = append(append(all, c), c.Subs...)
		}
		return all
	}
	find := func(request [][]byte) *command.Command {
		if h := s.node.commands.lookup(request); h != nil {
			return h.cmd
		}
		return nil
	}
	out, err := acl.Inspector{Users: s.node.users, Caller: s.user, Known: known, Find: find}.Append(x.Out, x.Proto, x.Args)
	if x.Out = out; err != nil {
		x.Err(err.Error())
	}
}

func aclSetUser(s *session, x *commands.Ctx) {
	n, name := s.node, string(x.Args[2])
	rules := texts(x.Args[3:])
	err := n.locksOut(false, func(next *acl.Users) error { _, err := next.Set(name, rules); return err })
	if err == nil {
		err = n.features.AllowRules(rulesAfter(n.users, name, rules))
	}
	if err != nil {
		x.Err("ERR " + err.Error())
		return
	}
	n.setup.NoteRules(name, rules...)
	user, err := n.users.Set(name, rules)
	if err != nil {
		x.Err("ERR " + err.Error())
		return
	}
	n.rulesChanged(user)
	n.setup.ShareUsers(name)
	x.OK()
}

func aclDelUser(s *session, x *commands.Ctx) {
	names := texts(x.Args[2:])
	for _, name := range names {
		if name == acl.DefaultName {
			x.Err("ERR The 'default' user cannot be removed")
			return
		}
	}
	err := s.node.locksOut(false, func(next *acl.Users) error {
		for _, name := range names {
			next.Delete(name)
		}
		return nil
	})
	if err != nil {
		x.Err("ERR " + err.Error())
		return
	}
	deleted := 0
	for _, name := range names {
		if user := s.node.users.Delete(name); user != nil {
			s.node.killUser(s, user)
			deleted++
		}
	}
	s.node.setup.ShareUsers(names...)
	x.Int(int64(deleted))
}

// killUser closes all connections of deleted users.
func (n *Node) killUser(caller *session, users ...*acl.User) {
	for _, user := range users {
		n.Feeds.DropUser(user.Name())
	}
	deleted := setOfUsers(users)
	n.clients.kill(caller, func(c *session) bool { return deleted[c.user] || c.proxy.limited && deleted[c.proxy.user] })
}

// nativeUser implements HOLDFAST USER, by which a proxy tells a user from a deleted one of the same name.
func nativeUser(s *session, x *commands.Ctx) { x.Int(int64(s.node.setup.Generation(s.user.Name()))) }

// aclLoad implements ACL LOAD. It disconnects the clients of users that the file does not define, and
// subscribers that have lost a channel.
func aclLoad(s *session, x *commands.Ctx) {
	n := s.node
	if n.Config().ACLFile == "" {
		x.Err(userconf.NoFile)
		return
	}
	if s.native && n.InExec && n.Role.Managed && len(n.Feeds.Replicas()) > 0 {
		x.Err("ERR send ACL LOAD outside a transaction, so that the proxy can check the other nodes' files for edits")
		return
	}
	if err := n.setup.CatchUpACLFile(); err != nil {
		x.Err("ERR " + err.Error())
		return
	}
	err := n.locksOut(true, func(next *acl.Users) error { _, err := groupsetup.UsersIn(n.Config()).Load(next); return err })
	if err == nil {
		err = cmp.Or(n.allowACLFile(), n.setup.CheckLoad(s.native))
	}
	if err != nil {
		x.Err("ERR " + err.Error())
		return
	}
	gone, err := groupsetup.UsersIn(n.Config()).Load(n.users)
	if err != nil {
		x.Err("ERR " + err.Error())
		return
	}
	n.killUser(s, gone...)
	n.rulesChanged(n.users.Default())
	n.clients.kill(s, (*session).hasForbiddenSubscription)
	n.Settings.NoteACLFile(nil)
	if err := n.setup.Loaded(); err != nil {
		x.Err("ERR " + err.Error())
		return
	}
	x.OK()
}

func aclSave(s *session, x *commands.Ctx) {
	n := s.node
	if n.Config().ACLFile == "" {
		x.Err(userconf.NoFile)
		return
	}
	if err := n.features.AllowReleaseRules(n.users.File()); err != nil { // the replicas get the whole file
		x.Err("ERR " + err.Error())
		return
	}
	if err := n.setup.SaveUsers(); err != nil {
		n.Log.Warn("Writing ACL file for ACL SAVE: " + err.Error())
		x.Err(userconf.SaveReply(err, userconf.NotSaved))
		return
	}
	x.OK()
}

// denialLog records denied commands and failed logins for ACL LOG. The engine lock guards it.
type denialLog struct {
	entries acl.Log

	*engine.State
}

// addRequest writes a refused request into the ACL log.
func (l *denialLog) addRequest(s *session, c *command.Command, args [][]byte, d acl.Denial, where acl.Context) {
	object := c.Full
	if d.Reason != acl.DeniedCommand {
		object = string(args[d.Arg])
	}
	l.add(acl.Entry{Reason: d.Reason, Context: where, Object: object, User: s.user.Name(), Client: s.describeSender(), Created: l.Now})
}

func (l *denialLog) addLogin(s *session, command, name []byte) {
	where := acl.TopLevel
	if s.multi != nil {
		where = acl.InMulti
	}
	from, _ := s.sender()
	l.add(acl.Entry{Reason: acl.DeniedAuth, Context: where, Object: cmp.Or(from.Login, string(command)), User: string(name), Client: s.describeSender(), Created: l.Now})
}

// noteFailedLogin adds a failed login on the control port to the ACL log. The control port must not block,
// so the entry is skipped if the engine lock is busy.
func (s *controlSession) noteFailedLogin(command, name []byte) {
	if n := s.node; n.Mu.TryLock() {
		defer n.Mu.Unlock()
		n.denials.add(acl.Entry{Reason: acl.DeniedAuth, Object: string(command), User: string(name), Client: "addr=" + s.addr + " name=control-port",
			Created: time.Now().UnixMilli()})
	}
}

func (l *denialLog) add(e acl.Entry) {
	l.Counters.Denied[e.Reason]++
	l.entries.Add(e, l.Config().ACLLogMaxLen)
}

func aclLog(s *session, x *commands.Ctx) {
	entries, reset, err := s.node.denials.entries.Answer(x.Args)
	switch {
	case err != nil:
		x.Err(err.Error())
	case reset:
		x.OK()
	default:
		x.Out = acl.AppendEntries(x.Out, x.Proto, entries, s.node.Now)
	}
}
