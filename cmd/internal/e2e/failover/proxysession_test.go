package failover

import (
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

func awaitWorkers(c *harness.Cluster, n int64) {
	c.T.Helper()
	testkit.Eventually(c.T, "the number of blocked clients", func() bool { return c.NumberInInfo(c.Master(), "blocked_clients") == n })
}

func TestFrozenProxyTakesNoJobs(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--hold-timeout 60s")
	s := &harness.Scenario{Cluster: c}
	t.Cleanup(func() { s.Thaw() })
	var workers []*testkit.Raw
	for _, request := range []string{"BLMOVE jobs taken LEFT LEFT 0", "BRPOPLPUSH jobs taken 0"} {
		workers = append(workers, testkit.DialRaw(t, c.Proxy()))
		workers[len(workers)-1].Inline(request)
	}
	awaitWorkers(c, 2)
	s.Freeze(c.State().Proxies[0])
	awaitWorkers(c, 0)
	harness.MustDo(t, c.Master().Addr, "RPUSH", "jobs", "a", "b", "c")
	s.Thaw()
	if got := []string{workers[0].Reply(), workers[1].Reply()}; !slices.Equal(got, []string{"$1\r\na\r\n", "$1\r\nc\r\n"}) {
		t.Errorf("the workers got %q", got)
	}
	workers[0].Inline("LRANGE jobs 0 -1")
	workers[0].Expect("*1\r\n$1\r\nb\r\n")
}

// servedClient returns a connection on which the proxy has answered a write.
func servedClient(c *harness.Cluster) (conn net.Conn) {
	testkit.Eventually(c.T, "the proxy serves a client", func() bool {
		conn = testkit.DialRaw(c.T, c.Proxy())
		return isServed(conn)
	})
	return conn
}

func isServed(conn net.Conn) bool {
	reply := make([]byte, len("+OK\r\n"))
	_, _ = io.WriteString(conn, "SET k v\r\n")
	_, _ = io.ReadFull(conn, reply)
	return string(reply) == "+OK\r\n"
}

func TestBalancedProxy(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	c := harness.StartCluster(t, "--hold-timeout 60s --load-balanced yes")
	s := &harness.Scenario{Cluster: c}
	t.Cleanup(func() { s.Thaw() })

	connected := servedClient(c)
	s.Freeze(c.State().Proxies[0])
	clients := []net.Conn{connected, testkit.DialRaw(t, c.Proxy())} // the second waits to be accepted
	for _, conn := range clients {
		_, _ = io.WriteString(conn, "SET late old\r\n")
	}
	harness.Sleep(1300) // the length of the fault
	s.Thaw()
	for i, conn := range clients {
		if got, err := io.ReadAll(conn); strings.Contains(string(got), "OK") || err != nil && !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("client %d of the frozen proxy got %q, %v", i, got, err)
		}
	}
	servedClient(c)
	if harness.MustDo(t, c.Master().Addr, "GET", "late") == "old" {
		t.Error("a request of the frozen proxy has run")
	}

	const slow = "local from = os.clock(); while os.clock() - from < 2 do end"
	for name, event := range map[string]func(){
		"a switchover":  c.SwitchMaster,
		"a failover":    func() { m, e := c.Master(), c.Epoch(); s.Freeze(m); c.AwaitEpochPast(e); s.Thaw() },
		"a reload":      func() { harness.ReplaceProxy(t, c.State().Proxies[0].PID, c.Opts.Dir+"/p1/log") },
		"a long script": func() { _, _ = harness.Do(t, time.Minute, c.Master().Addr, "EVAL", slow, "0") },
	} {
		// An overloaded machine may stall the proxy, which then rightly disconnects its clients.
		testkit.Within(t, time.Minute, "a client stays connected through "+name, func() error {
			c.AwaitHealthy()
			conn := servedClient(c)
			if event(); !isServed(conn) {
				return errors.New("it was disconnected")
			}
			return nil
		})
	}
}
