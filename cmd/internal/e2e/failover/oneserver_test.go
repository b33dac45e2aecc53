package failover

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/e2e/harness"
	"holdfast/cmd/internal/testonly/sessions"
)

// peer is a client whose requests are lines of words, and whose replies are compared as sessions.Format prints them.
type peer struct {
	t    *testing.T
	conn *sessions.Conn
	last string
}

// dialPeer connects, and sends requests that must succeed.
func dialPeer(t *testing.T, addr string, requests ...string) *peer {
	t.Helper()
	conn, err := sessions.Dial(addr, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Abort)
	p := &peer{t: t, conn: conn}
	p.send(requests...)
	for _, request := range requests {
		if got := p.next(); strings.HasPrefix(got, "-") {
			t.Fatalf("%s at %s: %s", request, addr, got)
		}
	}
	return p
}

func (p *peer) send(requests ...string) *peer {
	p.t.Helper()
	var out []byte
	for _, p.last = range requests {
		out = resp.AppendCommand(out, strings.Fields(p.last)...)
	}
	if err := p.conn.Send(out, time.Minute); err != nil {
		p.t.Fatal(err)
	}
	return p
}

func (p *peer) next() string {
	p.t.Helper()
	v, err := p.conn.ReadFrame(time.Minute)
	if err != nil {
		p.t.Fatalf("after %s: %v", p.last, err)
	}
	return sessions.Format(v)
}

func (p *peer) expect(replies ...string) *peer {
	p.t.Helper()
	for _, want := range replies {
		if got := p.next(); got != want {
			p.t.Fatalf("after %s: got %q, want %q", p.last, got, want)
		}
	}
	return p
}

// expectNothing checks that the connection is open, and that nothing has arrived.
func (p *peer) expectNothing() {
	p.t.Helper()
	if v, err := p.conn.ReadFrame(20 * time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
		p.t.Fatalf("after %s: got %q, %v; want nothing yet", p.last, sessions.Format(v), err)
	}
}

// expectEnd checks that the connection ends. Only invalidations may arrive before that.
func (p *peer) expectEnd() {
	p.t.Helper()
	v, err := p.conn.ReadFrame(time.Minute)
	for err == nil && v.Kind == '>' {
		v, err = p.conn.ReadFrame(time.Minute)
	}
	if err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		p.t.Fatalf("after %s: got %q, %v; want the end of the connection", p.last, sessions.Format(v), err)
	}
}

// startTwoProxies starts a group, and returns the addresses of its proxies.
func startTwoProxies(t *testing.T) (c *harness.Cluster, a, b string) {
	c = harness.StartCluster(t, harness.Fast+"--proxies 2")
	c.AwaitHealthy()
	return c, c.Proxy(), harness.Local(c.Opts.ProxyPort + 1)
}

// CLIENT PAUSE holds at every proxy across switchovers, and does not come back once it has ended.
func TestSwitchoverKeepsClientPause(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c, a, b := startTwoProxies(t)
	subscriber := dialPeer(t, b, "SUBSCRIBE news")

	dialPeer(t, a, "MULTI", "SET brief v PX 1", "CLIENT PAUSE 600000 WRITE", "EXEC")
	writer, publisher := dialPeer(t, a).send("INCR n", "GET n"), dialPeer(t, b).send("PUBLISH news first")
	c.SwitchMaster()
	transaction := dialPeer(t, b, "MULTI", "INCR m").send("EXEC")
	dialPeer(t, b).send("GET n").expect("$nil")
	dialPeer(t, c.Master().Addr).send("DBSIZE").expect(":1") // the expired key stays
	for _, p := range []*peer{writer, publisher, transaction, subscriber} {
		p.expectNothing()
	}
	dialPeer(t, b, "CLIENT UNPAUSE")
	writer.expect(":1", "$1")
	publisher.expect(":1")
	transaction.expect("*[:1]")
	subscriber.expect("*[$message $news $first]")

	c.AwaitHealthy()
	dialPeer(t, c.Master().Addr, "CLIENT PAUSE 600000 ALL")
	var echo *peer
	harness.Await(t, time.Minute, "the proxy holds what it answers itself", func() error {
		echo = dialPeer(t, b).send("ECHO held")
		if _, err := echo.conn.ReadFrame(100 * time.Millisecond); err == nil {
			return errors.New("ECHO is answered")
		}
		return nil
	})
	reader := dialPeer(t, b).send("GET n")
	writer.send("INCR n")
	epoch := c.Epoch()
	c.BeginSwitchover()
	c.AwaitEpochPast(epoch)
	c.AwaitHolders(2)
	for _, p := range []*peer{writer, reader, echo, subscriber} {
		p.expectNothing()
	}
	dialPeer(t, a, "CLIENT UNPAUSE")
	writer.expect(":2")
	echo.expect("$held")
	if got := reader.next(); got != "$1" && got != "$2" {
		t.Errorf("GET got %q", got)
	}

	c.AwaitHealthy()
	c.SwitchMaster()
	began := time.Now()
	dialPeer(t, a, "INCR n", "CLIENT PAUSE 300 ALL")
	if dialPeer(t, b, "INCR n"); time.Since(began) < 299*time.Millisecond {
		t.Error("the pause ended before its deadline")
	}
}

// The clients of a deleted user are closed everywhere, although a user with the same name and rules exists at once.
func TestDeletedUserIsClosedAlthoughCreatedAgain(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c, a, b := startTwoProxies(t)
	const create, remove, login = "ACL SETUSER u on >p ~* &* +@all", "ACL DELUSER u", "AUTH u p"
	dialPeer(t, a, create, "ACL SETUSER other on >p ~* &* +@all", "WAIT 2 0")
	other := dialPeer(t, b, "AUTH other p")
	for _, way := range []struct {
		name string
		act  func()
	}{
		{"in a pipeline", func() { dialPeer(t, a, remove, create) }},
		{"in a transaction at the master", func() { dialPeer(t, c.Master().Addr, "MULTI", remove, create, "EXEC") }},
		{"after a reload", func() {
			harness.ReplaceProxy(t, c.State().Proxies[1].PID, filepath.Join(c.Opts.Dir, "p2", "log"))
			dialPeer(t, a, remove, create)
		}},
		{"before a switchover", func() {
			dialPeer(t, a, remove, create)
			c.SwitchMaster()
		}},
	} {
		t.Log(way.name)
		var old []*peer
		for _, node := range c.State().Nodes {
			old = append(old, dialPeer(t, node.Addr, login))
		}
		for _, addr := range []string{a, b} {
			for _, state := range []string{"PING", "HELLO 3", "SELECT 2", "SUBSCRIBE news", "MULTI", "WATCH k", "HELLO 3;CLIENT TRACKING ON"} {
				old = append(old, dialPeer(t, addr, strings.Split(login+";"+state, ";")...))
			}
			old = append(old, dialPeer(t, addr, login).send("BLPOP q 0"))
		}
		testkit.Eventually(t, "both pops are blocked", func() bool { // one whose link is still logging in would get an error first
			return strings.Contains(harness.MustDo(t, c.Master().Addr, "INFO", "clients"), "blocked_clients:2\r")
		})
		way.act()
		fresh := dialPeer(t, b, login, "WAIT 2 0")
		for _, p := range old {
			p.expectEnd()
		}
		fresh.send("SELECT 5", "ACL WHOAMI").expect("+OK", "$u")
		other.send("ACL WHOAMI").expect("$other")
	}

	c.AwaitHealthy()
	stays := dialPeer(t, b, login)
	dialPeer(t, a, create+" >second")
	c.SwitchMaster()
	stays.send("INCR n").expect(":1")
}
