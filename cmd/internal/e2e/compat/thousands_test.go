package compat

import (
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// 5,000 workers wait for jobs and nearly as many clients for messages, through one proxy with the
// default maxclients. -v reports what each costs.
func TestThousandsWaitThroughOneProxy(t *testing.T) {
	testkit.Long(t)
	const workers, subscribers, files = 5000, 4900, 18_000
	requireFiles(t, files)
	c := harness.StartCluster(t, harness.Fast+noFailover) // on a busy machine, the last workers wait long for their connections
	c.AwaitHealthy()
	memory := func() (proxy, master int) {
		return residentKB(t, c.State().Proxies[0].PID), residentKB(t, c.Master().PID)
	}
	report := func(what string, n, proxyBefore, masterBefore int) {
		proxy, master := memory()
		t.Logf("%d %s: %.1f KB each at the proxy, %.1f KB at the master", n, what, float64(proxy-proxyBefore)/float64(n), float64(master-masterBefore)/float64(n))
	}

	proxy, master := memory()
	waiting := connectAll(t, c.Proxy(), workers, "PING\r\n")
	expectAll(t, waiting, "+PONG\r\n")
	report("idle clients", workers, proxy, master)
	sendAll(t, waiting, "BLPOP jobs 0\r\n")
	harness.Await(t, time.Minute, "all workers wait", func() error { return blockedClients(t, c, workers) })
	report("blocked clients", workers, proxy, master)

	proxy, master = memory()
	listening := connectAll(t, c.Proxy(), subscribers, "SUBSCRIBE news\r\n")
	expectAll(t, listening, "*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n")
	report("subscribers", subscribers, proxy, master)

	harness.MustDo(t, c.Proxy(), "PUBLISH", "news", "hello")
	expectAll(t, listening, "*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$5\r\nhello\r\n")
	jobs := []string{"RPUSH", "jobs"}
	for range workers {
		jobs = append(jobs, "x")
	}
	harness.MustDo(t, c.Proxy(), jobs...)
	expectAll(t, waiting, "*2\r\n$4\r\njobs\r\n$1\r\nx\r\n")
}

// Subscribers of two proxies have their own connections until only the master's reserve is left. That serves other
// clients, also at the next master.
func TestTenThousandSubscribersLeaveRoom(t *testing.T) {
	testkit.Long(t)
	const each, workers, files = 5000, 400, 18_000
	requireFiles(t, files)
	c := harness.StartCluster(t, harness.Fast+noFailover+"--proxies 2")
	c.AwaitHealthy()
	proxies := harness.AddressesOf(c.State().Proxies)
	listening := append(connectAll(t, proxies[0], each, "PING\r\n"), connectAll(t, proxies[1], each, "PING\r\n")...)
	expectAll(t, listening, "+PONG\r\n")
	sendAll(t, listening, "SUBSCRIBE news\r\n")
	expectAll(t, listening, "*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n")

	check := func() {
		harness.MustDo(t, proxies[0], "PUBLISH", "news", "hello")
		expectAll(t, listening, "*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$5\r\nhello\r\n")
		v, err := harness.Do(t, time.Minute, proxies[0], "PUBSUB", "NUMSUB", "news") // the message shows that all are restored
		harness.Must(t, err)
		if counted := v.Elems[1].Int; counted < 8900 || counted > 9100 {
			t.Errorf("the master counts %d subscribers, want about 9,000", counted)
		}
		others := append(connectAll(t, proxies[1], workers, "WATCH k\r\n"), connectAll(t, c.Master().Addr, workers, "WATCH k\r\n")...)
		expectAll(t, others, "+OK\r\n")
		for _, conn := range others {
			conn.Close()
		}
	}
	check()
	c.SwitchMaster()
	c.AwaitHealthy()
	check()
}

func requireFiles(t *testing.T, files uint64) {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil || limit.Max < files {
		testkit.Require(t, "open-files", fmt.Errorf("the proxy needs %d open files, and the hard limit is %d (%v)", files, limit.Max, err))
	}
}

func connectAll(t *testing.T, addr string, n int, request string) []net.Conn {
	t.Helper()
	all := make([]net.Conn, n)
	for i := range all {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		_ = conn.SetDeadline(time.Now().Add(5 * time.Minute))
		all[i] = conn
		sendAll(t, all[i:i+1], request)
	}
	return all
}

func sendAll(t *testing.T, all []net.Conn, request string) {
	t.Helper()
	for _, conn := range all {
		if _, err := io.WriteString(conn, request); err != nil {
			t.Fatal(err)
		}
	}
}

func expectAll(t *testing.T, all []net.Conn, want string) {
	t.Helper()
	got := make([]byte, len(want))
	for i, conn := range all {
		if _, err := io.ReadFull(conn, got); err != nil || string(got) != want {
			t.Fatalf("client %d got %q, %v; want %q", i, got, err, want)
		}
	}
}

// residentKB is how much memory a process has.
func residentKB(t *testing.T, pid int) int {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(status), "VmRSS:")
	kb, err := strconv.Atoi(strings.Fields(rest)[0])
	if err != nil {
		t.Fatal(err)
	}
	return kb
}
