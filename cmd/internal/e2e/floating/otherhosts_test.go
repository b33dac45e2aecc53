package floating

import (
	"net/netip"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// clientsOfHolder are one client of each kind that load-balanced tells apart by default.
type clientsOfHolder struct {
	holder                  *machine
	remote, floating, local *client.Conn
}

func connectToHolder(g *group, app *host) clientsOfHolder {
	holder := g.whole()
	own := netip.MustParseAddr(holder.IP)
	return clientsOfHolder{holder, g.logIn(app, own), g.logIn(app, g.addr), g.logIn(holder.host, own)}
}

func (g *group) logIn(from *host, to netip.Addr) *client.Conn {
	conn, err := from.dial(to, 6380)
	harness.Must(g.t, err)
	g.t.Cleanup(func() { conn.Close() })
	c := client.New(conn, client.Options{Timeout: time.Minute})
	_, err = c.Do(g.t.Context(), "AUTH", password)
	harness.Must(g.t, err)
	return c
}

// freezeProxy ends the proxy's session, but does not move the address. Only the remote client may notice that.
func (cs clientsOfHolder) freezeProxy(t *testing.T) {
	cs.holder.signal("proxy", syscall.SIGSTOP)
	harness.Sleep(1300) // the length of the fault
	cs.holder.signal("proxy", syscall.SIGCONT)
	for name, c := range map[string]*client.Conn{"remote": cs.remote, "floating": cs.floating, "local": cs.local} {
		if _, err := c.Do(t.Context(), "SET", "key", name); (err != nil) != (c == cs.remote) {
			t.Errorf("the %s client got %v", name, err)
		}
	}
}

func TestFrozenProxyKeepsClientsThatCannotLeave(t *testing.T) {
	testkit.Long(t)
	onBridge(t, func(t *testing.T) {
		g := newGroup(t, floating4, floats(floating4), patient).start()
		connectToHolder(g, newHost(t, 9)).freezeProxy(t)
	})
}

// Blocked clients move to a proxy of the previous release, which protects none of them, and back.
func TestRemoteClientsFromAReleaseAreProtected(t *testing.T) {
	testkit.Long(t)
	released := harness.PreviousRelease(t)
	onBridge(t, func(t *testing.T) {
		install := func(from string) { harness.Shell(t, "cp --remove-destination %s %s", from, program) }
		harness.Shell(t, "umount %s", program)
		install(harness.Program())
		g := newGroup(t, floating4, floats(floating4), patient).start()
		cs := connectToHolder(g, newHost(t, 9))
		workers := []*client.Conn{cs.remote, cs.floating, cs.local}
		for _, next := range []string{released, harness.Program(), harness.Program()} {
			for _, c := range workers {
				post(t, c, "BLPOP jobs 0")
			}
			g.awaitBlocked(len(workers))
			install(next)
			cs.holder.reload()
			_, err := cs.holder.ask(6380, "RPUSH", "jobs", "a", "b", "c")
			harness.Must(t, err)
			for _, c := range workers {
				_, err := c.Receive(t.Context())
				harness.Must(t, err)
			}
		}
		cs.freezeProxy(t)
	})
}
