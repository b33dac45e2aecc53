package backend

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"holdfast/backend/acl"
	"holdfast/backend/command"
	"holdfast/backend/internal/clients/pubsub"
	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/group/groupsetup"
	"holdfast/backend/internal/repl"
	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// logIn logs the session in as a user. If the password is wrong, it replies with an error and changes
// nothing.
func (s *session) logIn(x *commands.Ctx, name, password []byte) bool {
	n := s.node
	user := n.users.Login(name, password)
	if isTokenLogin(s, name, password) {
		user = tokenUser
	}
	if user == nil {
		n.denials.addLogin(s, x.Args[0], name)
		x.Err(wrongPass)
		return false
	}
	s.become(user, acl.LoginOf(user.Name(), string(password)))
	return true
}

// become completes a login of any kind.
func (s *session) become(user *acl.User, login acl.Login) {
	s.user, s.authed, s.login, s.ownCert, s.parser.Unauthenticated = user, true, login, false, false
}

// logOut resets the session's authentication to that of a new connection.
func (s *session) logOut() {
	users := s.node.users
	s.user, s.authed, s.login, s.ownCert = users.Default(), users.Open(), acl.Login{}, false
	s.parser.Unauthenticated = !s.authed
}

// permits reports whether the ACL allows a request, and replies with NOPERM if not. It does not check
// a proxy's own HOLDFAST commands, because the permission for them was checked when the proxy
// connected.
func (n *Node) permits(s *session, x *commands.Ctx, h *handler, args [][]byte) bool {
	if s.native && s.proxy.keeps(h.cmd) {
		return true
	}
	d := s.user.Check(h.cmd, args)
	if d.OK() || asksForACLFile(s, args) {
		return true
	}
	where := acl.TopLevel
	if s.multi != nil {
		where = acl.InMulti
	}
	n.denials.addRequest(s, h.cmd, args, d, where)
	n.fail(s, x, noPerm(s, h, d))
	if s.native && h.cmd.Name == "multi" && s.multi == nil {
		s.multi = &transaction{aborted: true} // the proxy has already sent the commands after MULTI, which must not run on their own
	}
	return false
}

func noPerm(s *session, h *handler, d acl.Denial) string { return "NOPERM " + d.Text(s.user, h.cmd) }

// forbidsQueued returns a NOPERM error text if the ACL no longer allows a command that MULTI has
// queued, or "" otherwise.
func (n *Node) forbidsQueued(s *session, q queued) string {
	d := s.user.Check(q.h.cmd, q.args)
	if d.OK() {
		return ""
	}
	n.denials.addRequest(s, q.h.cmd, q.args, d, acl.InMulti)
	why := "no permission to execute the command or subcommand"
	switch d.Reason {
	case acl.DeniedKey:
		why = "no permission to touch the specified keys"
	case acl.DeniedChannel:
		why = "no permission to access one of the channels used as arguments"
	}
	return "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. " +
		"This command is no longer allowed for the following reason: " + why
}

// rulesChanged applies users' new ACL rules to existing connections. It closes the users'
// connections that subscribe to channels that are now forbidden. If the default user no longer needs a
// password, the request size limits for unauthenticated clients are lifted.
func (n *Node) rulesChanged(users ...*acl.User) {
	for c := range n.clients.all.Values {
		c.parser.Unauthenticated = !c.authed && !n.users.Open()
		c.proxy.narrow()
	}
	changed := setOfUsers(users)
	n.clients.kill(nil, func(c *session) bool { return c.subs != nil && changed[c.user] && c.hasForbiddenSubscription() })
	if changed[n.users.Default()] {
		reportSettings(n)
	}
}

func setOfUsers(users []*acl.User) map[*acl.User]bool {
	set := make(map[*acl.User]bool, len(users))
	for _, user := range users {
		set[user] = true
	}
	return set
}

// hasForbiddenSubscription reports whether the session is subscribed to a channel that its user may not access.
func (s *session) hasForbiddenSubscription() bool {
	if s.subs == nil {
		return false
	}
	found := false
	s.subs.Each(func(kind pubsub.Kind, name string) { found = found || !s.user.MayHear(name, kind == pubsub.Patterns) })
	return found
}

// The sentinels and proxies of a group log in to the control port of every node, and replicas log in
// to their master. An ACL change is replicated to all nodes at once, so it could lock all of these
// components out and leave the group without a master. Such a change is refused: the new password must
// be configured in all components before the old password is removed. Components that log in as
// protocol.GroupUser need no such care.

// componentLogin describes the credentials with which a component of the group authenticates to a node.
type componentLogin struct {
	acl.Login
	who    string
	needs  []*command.Command
	remedy string // the directives to update, for the error message
}

// The commands that the ACL must allow for sentinels, proxies and replicas.
var (
	neededBySentinels = commandsNamed("holdfast|hello", "holdfast|probe", "ping", "info")
	neededByProxies   = commandsNamed("holdfast|hello", "holdfast|watch", "ping", "info")
	neededByNodes     = commandsNamed("ping", "replconf", "psync")
)

func commandsNamed(names ...string) (all []*command.Command) {
	for _, name := range names {
		all = append(all, command.Named(name))
	}
	return all
}

func nodeLogin(who string, l acl.Login) componentLogin {
	return componentLogin{l, who, neededByNodes, "masterauth, and masteruser if needed, at every node"}
}

// componentLogins tracks the credentials of the sentinels and proxies connected to the control port.
type componentLogins struct {
	mu    sync.Mutex
	conns map[*controlSession]componentLogin
}

// note records that the connection is that of a sentinel or proxy.
func (p *componentLogins) note(s *controlSession, needs []*command.Command) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conns == nil {
		p.conns = make(map[*controlSession]componentLogin)
	}
	p.conns[s] = componentLogin{s.login, "the sentinel or proxy at " + s.addr, needs,
		"auth-pass, and auth-user if needed, of the sentinels (SENTINEL SET) and of the proxies"}
}

func (p *componentLogins) forget(s *controlSession) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, s)
}

func (p *componentLogins) all() []componentLogin {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(maps.Values(p.conns))
}

// locksOut returns an error if an ACL change would lock out a sentinel, proxy or node that can
// currently authenticate. To find out, it applies the change function to copies of the ACL users that
// these components log in as. If that function fails, locksOut returns nil, because the real change
// will report the same error.
//
// A replica checks only changes from files. Nobody would notice their effect until it is promoted.
func (n *Node) locksOut(fromFile bool, change func(*acl.Users) error) error {
	if !n.setup.Leads() && !(fromFile && n.Role.Managed) {
		return nil
	}
	logins, next := append(n.nodeLogins(), n.logins.all()...), n.users.Blank()
	for _, l := range logins {
		user := cmp.Or(n.users.Find(l.User), n.users.Default())
		_, _ = next.Set(user.Name(), groupsetup.RuleWords(user.Rules())) // cannot fail, because these are the rules of an existing user
	}
	if change(next) != nil {
		return nil
	}
	for _, l := range logins {
		if n.users.Admits(l.Login, l.needs...) && !next.Admits(l.Login, l.needs...) {
			return fmt.Errorf("%s logs in as '%s' and would be locked out: "+protocol.PhraseFirstSet+"%s to the new credentials, "+
				"or restart it with the group's password and 0.3.0 or later", l.who, orDefault(l.User), l.remedy)
		}
	}
	return nil
}

// nodeLogins returns the credentials that this master would use as a replica, and those that its replicas
// have used.
func (n *Node) nodeLogins() []componentLogin {
	own, cfg := acl.Login{}, n.Config()
	if user, password := cfg.ComponentLogin(cfg.MasterUser, cfg.MasterAuth); password != "" {
		own = acl.LoginOf(orDefault(user), password)
	}
	all := []componentLogin{nodeLogin("this node, once it is a replica,", own)}
	for _, r := range n.Feeds.Replicas() {
		if s, ok := r.Client.(*session); ok && r.Native {
			all = append(all, nodeLogin("the replica "+r.Addr(), s.login))
		}
	}
	return all
}

// componentUsers returns the users that the connected components, and this node itself, log in with.
func (n *Node) componentUsers() (names []string) {
	for _, l := range append(n.nodeLogins(), n.logins.all()...) {
		names = append(names, l.User)
	}
	return names
}

// isPeer reports whether a replica logs in as this node would, or may change users anyway. The right to replicate
// alone must not let a client define users.
func (n *Node) isPeer(r repl.ReplicaInfo) bool {
	s, ok := r.Client.(*session)
	return ok && (s.user.Name() == n.Config().MasterUser || maySetUsers(s))
}

func maySetUsers(s *session) bool {
	return s.user.Check(command.Named("acl|setuser"), [][]byte{[]byte("acl"), []byte("setuser"), nil}).OK()
}

// logInAgain makes a replica connect to its master again after CONFIG SET has changed how it logs
// in, so that the master knows that the new password is in use.
func (n *Node) logInAgain(changes []conf.Pair) {
	changed := func(p conf.Pair) bool {
		d := conf.Lookup(conf.Node, p.Name)
		return d != nil && (d.Name == "masterauth" || d.Name == "masteruser")
	}
	if n.Role.Managed && n.Role.Kind == role.Replica && slices.ContainsFunc(changes, changed) {
		n.Tasks.Go(n.roles.Reconnect)
	}
}

// locksOutBySettings returns an error if a CONFIG SET of requirepass, the default user's password,
// would lock out a sentinel, proxy or node of the group.
func (n *Node) locksOutBySettings(changes []conf.Pair) error {
	for _, p := range changes {
		if strings.EqualFold(p.Name, "requirepass") {
			if err := n.features.AllowReleaseRules(n.users.Default().Rules()); err != nil { // the replicas get all its rules
				return err
			}
			return n.locksOut(false, func(next *acl.Users) error { next.SetPassword(p.Value); return nil })
		}
	}
	return nil
}

func orDefault(user string) string {
	if user == "" {
		return acl.DefaultName
	}
	return user
}
