package floating

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// connect logs in at the floating address, and runs the requests, which semicolons separate.
func (g *group) connect(from *host, requests string) (c *client.Conn) {
	g.t.Helper()
	harness.Await(g.t, time.Minute, "the address answers "+requests, func() error {
		conn, err := from.dial(g.addr, 6380)
		if err != nil {
			return err
		}
		g.t.Cleanup(func() { conn.Close() })
		c = client.New(conn, client.Options{Timeout: 3 * time.Second})
		for request := range strings.SplitSeq("AUTH "+password+";"+requests, ";") {
			if _, err := c.Do(g.t.Context(), strings.Fields(request)...); err != nil {
				return err
			}
		}
		return nil
	})
	return c
}

// post sends requests without waiting for their replies.
func post(t *testing.T, c *client.Conn, requests string) {
	for request := range strings.SplitSeq(requests, ";") {
		c.Send(strings.Fields(request)...)
	}
	harness.Must(t, c.Flush(t.Context()))
}

func (g *group) awaitBlocked(n int) {
	g.t.Helper()
	master := g.theOne("master", (*machine).isMaster)
	testkit.Eventually(g.t, fmt.Sprint(n, " clients are blocked"), func() bool {
		v, _ := master.ask(6379, "INFO", "clients")
		return strings.Contains(v.Text, fmt.Sprintf("blocked_clients:%d\r", n))
	})
}

// lateWrites lists the ways of a write through a proxy: what its client has done before, and the write.
var lateWrites = [][2]string{
	{"WATCH other;MULTI;SADD late watch", "EXEC"},
	{"SET warm 1", "SADD late plain"},
	{"HELLO 3;SET warm 1", "SADD late resp3"},
	{"RESET;AUTH " + password + ";SET warm 1", "SADD late reset"},
	{"SELECT 1;SELECT 0", "SADD late select"},
	{"ACL SETUSER app on >secret ~* +@all;AUTH app secret", "SADD late user"},
	{"MULTI;SADD late multi", "EXEC"},
	{"HELLO 3;CLIENT TRACKING ON", "SADD late tracking"},
	{"PING", "EVAL redis.call('sadd','late','script') 0"},
}

func TestFormerHolderChangesNothing(t *testing.T) {
	testkit.Long(t)
	onBridge(t, func(t *testing.T) {
		g, h := newGroup(t, floating4, floats(floating4), patient).start(), newHost(t, 50)
		freeze{writes: lateWrites, reload: true}.play(g, h)
		freeze{writes: lateWrites, failover: true}.play(g, h)
		nextHolderAwaitsTheMaster(g, h)
	})
}

func TestClientsFromAReleaseAreFenced(t *testing.T) {
	testkit.Long(t)
	released := harness.PreviousRelease(t)
	onBridge(t, func(t *testing.T) {
		install := func(from string) { harness.Shell(t, "cp --remove-destination %s %s", from, program) }
		harness.Shell(t, "umount %s", program)
		install(harness.Program())
		g := newGroup(t, floating4, floats(floating4), patient).start()
		holder := g.whole()
		install(released)
		holder.reload()
		install(harness.Program())
		freeze{writes: lateWrites, reload: true}.play(g, newHost(t, 50))
	})
}

// freeze stops the holder's proxy, while its clients have a blocked pop and writes in flight, until the address has moved.
type freeze struct {
	writes   [][2]string
	reload   bool // before the writes
	failover bool // before the proxy continues
}

func (f freeze) play(g *group, h *host) {
	t, holder := g.t, g.whole()
	writers := map[*client.Conn]string{}
	for _, w := range f.writes {
		writers[g.connect(h, w[0])] = w[1]
	}
	post(t, g.connect(h, "DEL jobs"), "BLPOP jobs 0")
	own := g.logIn(holder.host, netip.MustParseAddr(holder.IP))
	if g.awaitBlocked(1); f.reload {
		holder.reload()
	}

	master := g.theOne("master", (*machine).isMaster)
	_, err := master.ask(6379, "CLIENT", "PAUSE", "60000", "WRITE") // so that the writes wait in its buffers
	harness.Must(t, err)
	for c, write := range writers {
		post(t, c, write)
	}
	post(t, own, "INCR own")
	g.awaitBlocked(len(writers) + 2)
	holder.signal("proxy", syscall.SIGSTOP)
	next := g.theOne("next holder", func(m *machine) bool { return m != holder && m.has(g.addr) })
	g.connect(h, "CLIENT UNPAUSE;RPUSH jobs a")
	if f.failover {
		master.crash("node")
		g.connect(h, "SET warm 1")
	}
	holder.signal("proxy", syscall.SIGCONT)

	_, err = own.Receive(t.Context())
	harness.Must(t, err)
	g.whole()
	late, err := next.ask(6380, "SMEMBERS", "late")
	harness.Must(t, err)
	if jobs, _ := next.ask(6380, "LLEN", "jobs"); len(late.Elems) > 0 || jobs.Int != 1 {
		t.Errorf("the former holder has written %v, and left %d of 1 jobs", late.Strings(), jobs.Int)
	}
}

// Without a master, nothing keeps the former holder's requests from following the next holder's first reply.
func nextHolderAwaitsTheMaster(g *group, h *host) {
	holder := g.whole()
	for _, m := range g.machines {
		m.signal("node", syscall.SIGSTOP)
	}
	holder.lose()
	g.theOne("next holder", func(m *machine) bool { return m != holder && m.has(g.addr) })
	var conn net.Conn
	testkit.Within(g.t, testkit.Timeout, "the next holder accepts", func() (err error) {
		conn, err = h.dial(g.addr, 6380)
		return err
	})
	defer conn.Close()
	if v, err := client.New(conn, client.Options{Timeout: time.Second}).Do(g.t.Context(), "PING"); err == nil || v.Text != "" {
		g.t.Errorf("the next holder has answered %q before any master knew of it", v.Text)
	}
	for _, m := range g.others(holder) {
		m.signal("node", syscall.SIGCONT)
	}
	g.connect(h, "SET warm 1")
}

// The nodes and proxies keep running, so they know later generations than the sentinels.
func TestHolderServesAfterSentinelsLoseEntries(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	losses := map[string]string{"rolled_back": "cp %[1]s.db %[1]s/sentinel/raft.db"}
	if *all {
		losses["lost"] = "rm %s/sentinel/raft.db"
	}
	for name, lose := range losses {
		t.Run(name, func(t *testing.T) { onBridge(t, func(t *testing.T) { loseEntries(t, lose) }) })
	}
}

func loseEntries(t *testing.T, command string) {
	g, h := newGroup(t, floating4, floats(floating4)).start(), newHost(t, 50)
	move := func() {
		holder := g.whole()
		holder.signal("proxy", syscall.SIGSTOP)
		g.theOne("next holder", func(m *machine) bool { return m != holder && m.has(g.addr) })
		holder.signal("proxy", syscall.SIGCONT)
		g.whole()
		g.connect(h, "SET k 1")
	}
	g.whole()
	for _, m := range g.machines {
		m.signal("sentinel", syscall.SIGSTOP)
		harness.Shell(t, "cp %[1]s/sentinel/raft.db %[1]s.db", m.dir())
		m.signal("sentinel", syscall.SIGCONT)
	}
	move()
	move()
	move()
	for _, m := range g.machines {
		m.signal("serve", syscall.SIGSTOP)
		m.signal("sentinel", syscall.SIGKILL)
	}
	for _, m := range g.machines {
		harness.Shell(t, command, m.dir())
		m.signal("serve", syscall.SIGCONT)
	}
	g.connect(h, "SET k 2")
	g.whole()
	g.connect(h, "SET k 3")
	move()
}
