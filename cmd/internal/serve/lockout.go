package serve

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/supervise"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// checkLogins refuses a reload that breaks a login which works now, from this machine or at it. Open connections
// would hide that until a failover or restart. The check precedes the components' reloads, because a rollback
// cannot restore the password file or an ACL file. Members that do not answer are left out.
func (m *machine) checkLogins(ctx context.Context, next supervise.Logins) error {
	now := m.logins
	defaultDiffers := func(kind conf.Part) bool {
		return now.Users[kind].Default().Listed() != next.Users[kind].Default().Listed()
	}
	return cmp.Or(view.All(storedMembers(m.plan.dir), func(host string) error {
		ctx, cancel := context.WithTimeout(ctx, 2*view.Patience)
		defer cancel()
		isSelf := host == m.plan.self
		for i, l := range next.Sent {
			was, theirs := now.Sent[i], l
			if l != was && !(isSelf && next.Admits(l)) && m.refuses(ctx, host, l) && !m.refuses(ctx, host, was) {
				return lockout(l, m.plan.self, host)
			}
			if !isSelf && (was.User == protocol.GroupUser || was.Password == "") && defaultDiffers(l.At) {
				theirs = m.sentBy(ctx, host, was, slices.Concat(now.Group.Passwords, next.Group.Passwords))
			}
			if theirs.Needs != nil && now.Admits(theirs) && !next.Admits(theirs) {
				return lockout(l, host, m.plan.self)
			}
		}
		return nil
	})...)
}

func lockout(l supervise.Login, from, at string) error {
	return fmt.Errorf("the %s of %s would be locked out of the %s of %s: undo the edit before the next restart. "+
		"Every machine must accept a login for as long as any sends it, and 0.2.0 needs the default user: see docs/security.md#change-the-password", l.From, from, l.At, at)
}

// askAs logs in at a member's node or sentinel, and sends one request.
func (m *machine) askAs(ctx context.Context, host string, l supervise.Login, request ...string) (resp.Value, error) {
	a := view.Access{Nodes: view.Login{User: l.User, Password: l.Password}, TLS: m.access.Load().TLS}
	port := map[conf.Part]int{conf.Node: nodePort, conf.Sentinel: sentinelPort}[l.At]
	c, err := view.Dial(view.WithAccess(ctx, a), m.plan.addr(host, port))
	if err != nil {
		return resp.Value{}, err
	}
	defer c.Close()
	return c.Do(ctx, request...)
}

// refuses reports whether a member rejects a login, or denies its user what the component needs.
func (m *machine) refuses(ctx context.Context, host string, l supervise.Login) bool {
	if _, err := m.askAs(ctx, host, l, "PING"); err != nil {
		return view.IsRefusal(err)
	}
	request := append([]string{"ACL", "DRYRUN", cmp.Or(l.User, "default")}, strings.Split(l.Needs.Full, "|")...)
	for len(request)-3 < max(l.Needs.Arity, -l.Needs.Arity) {
		request = append(request, "0")
	}
	l.User, l.Password = m.logins.Group.ComponentLogin("", "")
	v, err := m.askAs(ctx, host, l, request...)
	return err == nil && v.Text != "OK"
}

// sentBy returns what a member sends in place of own, which has the group's password if there is one. A member
// sends the first of its passwords. The result is the zero Login if it does not answer.
func (m *machine) sentBy(ctx context.Context, host string, own supervise.Login, known []string) supervise.Login {
	v, err := m.askAs(ctx, host, own, "ACL", "GETUSER", protocol.GroupUser)
	if err != nil {
		return supervise.Login{}
	}
	if len(v.Elems) < 4 { // 0.2.0
		own.User = ""
		return own
	}
	own.User, own.Password = protocol.GroupUser, ""
	for _, password := range known { // the member shows only hashes
		if fmt.Sprintf("%x", sha256.Sum256([]byte(password))) == cmp.Or(v.Elems[3].Strings()...) {
			own.Password = password
		}
	}
	return own
}
