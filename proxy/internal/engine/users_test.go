package engine

import (
	"errors"
	"io"
	"strings"
	"testing"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/redistest"
	"holdfast/backend/netio/testkit"
)

// closed makes sure that the proxy ends a connection.
func (c *conn) closed() {
	c.t.Helper()
	for {
		if v, err := c.Receive(c.ctx); err != nil && v.Err() == nil {
			return
		}
	}
}

func TestUserWithoutPasswordStaysThatUser(t *testing.T) {
	r := redistest.Start(t, "--user", "bob", "on", "nopass", "~cache:*", "+@all", "-@dangerous")
	_, addr := startProxy(t, "--master", r.Addr)
	admin := connect(t, addr)
	admin.want("OK", "SET", "secret", "42")
	for _, password := range []string{"", "any"} {
		c := connect(t, addr)
		c.want("OK", "AUTH", "bob", password)
		c.want("bob", "ACL", "WHOAMI")
		if got := c.do("GET", "secret"); !strings.HasPrefix(got, "-NOPERM") {
			t.Errorf("GET: %s", got)
		}
		if got := c.do("BLPOP", "secret", "1"); !strings.HasPrefix(got, "-NOPERM") { // on a connection of its own
			t.Errorf("BLPOP: %s", got)
		}
		c.want("RESET", "RESET")
		c.want("default", "ACL", "WHOAMI")
	}
}

// Clients are not logged in as the proxy's own user.
func TestOwnLoginIsNotTheClients(t *testing.T) {
	r := redistest.Start(t, "--requirepass", "secret", "--user", "proxy", "on", "nopass", "+@all", "~*", "&*")
	for _, own := range [][]string{{"--auth-pass", "secret"}, {"--auth-user", "proxy"}} {
		_, addr := startProxy(t, append([]string{"--master", r.Addr}, own...)...)
		c := connect(t, addr)
		for range 2 {
			c.want("-NOAUTH Authentication required.", "SET", "k", "v")
		}
		c.want("OK", "AUTH", "secret")
		c.want("OK", "SET", "k", "v")
	}
}

func TestUserThatIsDeletedIsClosed(t *testing.T) {
	r := redistest.Start(t)
	_, addr := startProxy(t, "--master", r.Addr)
	node := connect(t, r.Addr)
	node.want("OK", "ACL", "SETUSER", "bob", "on", ">p", "+@all", "~*", "&*")
	idle, subscriber, other := connect(t, addr), connect(t, addr), connect(t, addr)
	idle.want("OK", "AUTH", "bob", "p")
	idle.want("OK", "SET", "k", "v")
	subscriber.want("OK", "AUTH", "bob", "p")
	subscriber.want("[subscribe news 1]", "SUBSCRIBE", "news")
	node.want("1", "ACL", "DELUSER", "bob")
	idle.closed()
	subscriber.closed()
	other.want("v", "GET", "k")
}

// As in Redis, the requests in flight of a deleted user get no reply.
func TestBlockedUserThatIsDeletedIsClosed(t *testing.T) {
	t.Parallel()
	n := startNode(t, "a", "master")
	n.set(func() { n.ignores = "BLPOP" })
	_, addr := startProxy(t, "--master", n.addr)
	c := rawConnect(t, addr)
	c.send("AUTH bob p")
	c.expect("+OK|")
	c.send("BLPOP q 0\r\nECHO later")
	testkit.Eventually(t, "the node has the request", func() (arrived bool) {
		n.set(func() { _, arrived = n.placed["BLPOP q 0"] })
		return arrived
	})
	n.set(func() { n.noLogins = true })
	n.cut()
	if got, err := io.ReadAll(c.r); len(got) > 0 || err != nil {
		t.Errorf("got %q, %v; want the end of the connection", got, err)
	}
}

// As in Redis, the idle clients of a deleted user get nothing before the end, whatever has become of their links.
func TestDeletedUserGetsNoError(t *testing.T) {
	t.Parallel()
	r := redistest.Start(t)
	node := connect(t, r.Addr)
	states := []struct{ request, reply string }{
		{"PING", "+PONG|"}, {"SELECT 2", "+OK|"}, {"MULTI", "+OK|"}, {"WATCH k", "+OK|"},
		{"SUBSCRIBE news", "*3|$9|subscribe|$4|news|:1|"},
	}
	for _, steps := range []string{"delete", "reload delete", "disable reload delete"} {
		t.Run(steps, func(t *testing.T) {
			p, addr := startProxy(t, "--master", r.Addr)
			node.want("OK", "ACL", "SETUSER", "bob", "on", ">p", "+@all", "~*", "&*")
			clients := map[string]*raw{}
			for _, state := range states {
				c := rawConnect(t, addr)
				c.send("AUTH bob p\r\n" + state.request)
				c.expect("+OK|" + state.reply)
				clients[state.request] = c
			}
			for step := range strings.FieldsSeq(steps) {
				switch step {
				case "disable": // a reload then hands the links over, because new ones would be refused
					node.want("OK", "ACL", "SETUSER", "bob", "off")
				case "reload":
					replace(t, p, addr, "--master", r.Addr)
				case "delete":
					node.want("1", "ACL", "DELUSER", "bob")
				}
			}
			for request, c := range clients {
				if got, err := io.ReadAll(c.r); len(got) > 0 || err != nil {
					t.Errorf("after %s: got %q, %v; want the end of the connection", request, got, err)
				}
			}
		})
	}
}

// HELLO opens its link in the background, so the deletion can come before that link has logged in.
func TestUserThatIsDeletedBeforeItsLinkOpensGetsNoError(t *testing.T) {
	t.Parallel()
	r := redistest.Start(t, "--user", "bob", "on", ">p", "+@all", "~*")
	_, addr := startProxy(t, "--master", r.Addr)
	c := connect(t, addr)
	c.want("OK", "AUTH", "bob", "p")
	connect(t, r.Addr).want("OK", "ACL", "SETUSER", "bob", "off") // refuses that link as a deletion would
	c.do("HELLO", "3")
	if v, err := c.Receive(c.ctx); !errors.Is(err, io.EOF) {
		t.Errorf("got %q, %v; want the end of the connection", text(v), err)
	}
}

// A client stays logged in when its password changes. If it then needs another connection to
// the node, it is closed and has to log in again.
func TestUserWhosePasswordChanged(t *testing.T) {
	r := redistest.Start(t, "--user", "bob", "on", ">old", "+@all", "~*", "&*")
	_, addr := startProxy(t, "--master", r.Addr)
	c, late := connect(t, addr), connect(t, addr)
	c.want("OK", "AUTH", "bob", "old")
	c.want("OK", "SET", "k", "v")
	connect(t, r.Addr).want("OK", "ACL", "SETUSER", "bob", "resetpass", ">new")
	c.want("v", "GET", "k")
	late.want("-WRONGPASS invalid username-password pair or user is disabled.", "AUTH", "bob", "old")
	late.want("OK", "AUTH", "bob", "new")
	late.want("OK", "WATCH", "k")
	c.want("-WRONGPASS invalid username-password pair or user is disabled.", "WATCH", "k")
	c.closed()
	late.want("v", "GET", "k")
}

// Users are not replicated: if a replica does not have the user, the master answers.
func TestUserThatOnlyTheMasterKnows(t *testing.T) {
	master := redistest.Start(t, "--user", "bob", "on", ">p", "+@all", "~*", "&*")
	replica := redistest.Start(t, "--replicaof", master.Host+" "+master.Port)
	_, addr := startProxy(t, "--master", master.Addr, "--replicas", replica.Addr, "--consistency", "session", "--max-replica-lag", "200ms")
	c := connect(t, addr)
	c.want("OK", "AUTH", "bob", "p")
	for range 100 {
		c.want("nil", "GET", "k")
	}
}

// A replica does not answer by rules that the master no longer has.
func TestRulesThatOnlyTheMasterKnows(t *testing.T) {
	users := strings.Fields("--user bob on >p +@all ~* &* --user eve on >p +@read ~*")
	master := redistest.Start(t, users...)
	replica := redistest.Start(t, append(users, "--replicaof", master.Host+" "+master.Port)...)
	_, addr := startProxy(t, "--master", master.Addr, "--replicas", replica.Addr, "--consistency", "session", "--max-replica-lag", "200ms")
	bob, eve, at := as(t, addr, "bob"), as(t, addr, "eve"), connect(t, replica.Addr)
	served := func(user string) bool {
		return strings.Contains(at.do("CLIENT", "LIST"), "cmd=get user="+user)
	}
	testkit.Eventually(t, "the replica answers both", func() bool {
		bob.want("nil", "GET", "k")
		eve.want("nil", "GET", "k")
		return served("bob") && served("eve")
	})
	for i, rule := range []string{"-get", "+get", "resetkeys", "~k", "off"} {
		bob.want("OK", "ACL", "SETUSER", "eve", rule)
		for range 50 {
			if got := eve.do("GET", "k"); strings.HasPrefix(got, "-NOPERM") != (i%2 == 0 && rule != "off") {
				t.Errorf("after %s: %s", rule, got)
			}
		}
	}
}

// The first link to a new master is not the user's first, so its refusal means an old password.
func TestOldPasswordIsReportedAfterASlotMove(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	nodes := clustertest.Start(t, 1, 0, "--user", "bob", "on", ">old", "+@all", "~*", "&*")
	_, addr := startProxy(t, "--cluster", nodes.Seeds(), "--event-loops", "1", "--shared-connections", "1")
	idle, reader := rawConnect(t, addr), rawConnect(t, addr)
	for _, c := range []*raw{idle, reader} {
		c.send("AUTH bob old")
		c.expect("+OK|")
	}
	added, slot := nodes.AddMaster(), nodes.Slot("k")
	nodes.Each("ACL", "SETUSER", "bob", "resetpass", ">new")
	nodes.MoveSlots(slot, slot, added)
	reader.send("GET k")
	if got, err := io.ReadAll(idle.r); !strings.HasPrefix(string(got), "-WRONGPASS ") || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
}

// Redis cannot tell a user from a deleted one of the same name. The proxy has seen ACL DELUSER, or finds it in the
// statistics.
func TestUserThatIsDeletedAndCreatedAgainIsClosed(t *testing.T) {
	t.Parallel()
	r := redistest.Start(t)
	_, addr := startProxy(t, "--master", r.Addr)
	create := []string{"ACL", "SETUSER", "bob", "on", ">p", "+@all", "~*"}
	node, other := connect(t, r.Addr), connect(t, addr)
	node.want("OK", create...)
	node.want("OK", "ACL", "SETUSER", "alice", "on", ">p", "+@all", "~*")
	other.want("OK", "AUTH", "alice", "p")
	logIn := func() *conn {
		c := connect(t, addr)
		c.want("OK", "AUTH", "bob", "p")
		return c
	}
	for _, admin := range []*conn{node, connect(t, addr)} {
		old := logIn()
		admin.want("OK", "MULTI")
		admin.want("QUEUED", "ACL", "DELUSER", "bob")
		admin.want("QUEUED", create...)
		admin.want("[1 OK]", "EXEC")
		old.wantEnd()
		other.want("alice", "ACL", "WHOAMI")
	}
	fresh := logIn()
	node.do("CLIENT", "KILL", "USER", "bob") // a lost connection alone closes nobody
	fresh.want("nil", "GET", "k")
}
