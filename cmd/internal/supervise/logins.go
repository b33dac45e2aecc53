package supervise

import (
	"cmp"
	"fmt"
	"slices"

	"holdfast/backend/acl"
	"holdfast/backend/acl/userconf"
	"holdfast/backend/command"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// Login is how one kind of component logs in at another.
type Login struct {
	From, At       conf.Part
	User, Password string
	Needs          *command.Command // stands for the commands that it sends
}

// Logins holds what a machine's components send and accept, according to its files.
type Logins struct {
	Sent  [5]Login
	Group conf.GroupPassword
	Users map[conf.Part]*acl.Users
}

// ReadLogins fails if the users are invalid, or if all components depend on a default user that refuses them.
// It does not judge other users or passwords, which ACL SETUSER may have given to the group.
func ReadLogins(n *conf.NodeConfig, s *conf.SentinelConfig, p *conf.ProxyConfig) (_ Logins, err error) {
	var m conf.Monitor
	if i := slices.IndexFunc(s.Monitors, func(m conf.Monitor) bool { return m.Name == p.Group }); i >= 0 {
		m = s.Monitors[i]
	}
	groups := map[conf.Part]*conf.GroupPassword{conf.Node: &n.GroupPassword, conf.Sentinel: &s.GroupPassword, conf.Proxy: &p.GroupPassword}
	all := Logins{Group: s.GroupPassword, Users: map[conf.Part]*acl.Users{}, Sent: [...]Login{
		{conf.Node, conf.Node, n.MasterUser, n.MasterAuth, command.Named("psync")},
		{conf.Sentinel, conf.Node, m.AuthUser, cmp.Or(m.AuthPass, s.DefaultAuthPass), command.Named("holdfast|probe")},
		{conf.Proxy, conf.Node, p.AuthUser, p.AuthPass, command.Named("holdfast|hello")},
		{conf.Sentinel, conf.Sentinel, s.SentinelUser, s.SentinelPass, command.NamedAtSentinel("holdfast|report")},
		{conf.Proxy, conf.Sentinel, p.SentinelUser, p.SentinelPass, command.NamedAtSentinel("holdfast|watch")},
	}}
	for i, l := range all.Sent {
		all.Sent[i].User, all.Sent[i].Password = groups[l.From].ComponentLogin(l.User, l.Password)
	}
	sources := map[conf.Part]userconf.Source{
		conf.Node:     {Group: n.GroupPassword, PeerUser: n.MasterUser, RequirePass: n.RequirePass, Lines: n.Users, File: n.ACLFile, Dir: n.Dir},
		conf.Sentinel: {Group: s.GroupPassword, PeerUser: s.SentinelUser, RequirePass: s.RequirePass, Lines: s.Users, File: s.ACLFile, Dir: s.Dir, NameBy: command.NamedAtSentinel},
	}
	for _, l := range all.Sent {
		if l.From != conf.Proxy { // only a proxy's logins are sure to be in its file
			continue
		}
		if all.Users[l.At], err = sources[l.At].All(); err != nil {
			return all, fmt.Errorf("the users of the %s: %w", l.At, err)
		}
		mayWork := func(other Login) bool {
			return other.At == l.At && (other.User != "" || other.Password != "" && all.Users[l.At].Default().Enabled() || all.Admits(other))
		}
		if !slices.ContainsFunc(all.Sent[:], mayWork) || l.User == protocol.GroupUser && sources[l.At].PeerUser != "" && !all.Admits(l) {
			return all, fmt.Errorf("the components would be locked out by the %s's default user: give the group a password with --password-file, "+
				"and no masteruser, masterauth, auth-pass, sentinel-user or sentinel-pass, so that they do not need that user", l.At)
		}
	}
	return all, nil
}

// Admits reports whether the users in the machine's files accept a login.
func (all Logins) Admits(l Login) bool {
	as := func(user string) bool { return all.Users[l.At].Admits(acl.LoginOf(user, l.Password), l.Needs) }
	return as(cmp.Or(l.User, acl.DefaultName)) || l.User == protocol.GroupUser && as(acl.DefaultName)
}
