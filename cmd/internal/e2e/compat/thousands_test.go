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
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil || limit.Max < files {
		testkit.Require(t, "open-files", fmt.Errorf("the proxy needs %d open files, and the hard limit is %d (%v)", files, limit.Max, err))
	}
	c := harness.StartCluster(t, harness.Fast+noFailover) // on a busy machine, the last workers wait long for their connections
	c.AwaitHealthy()
	memory := func() (proxy, master int) {
		return residentKB(t, c.State().Proxies[0].PID), residentKB(t, c.Master().PID)
	}
	send := func(conn net.Conn, request string) {
		t.Helper()
		if _, err := io.WriteString(conn, request); err != nil {
			t.Fatal(err)
		}
	}
	connectAll := func(n int, request string) []net.Conn {
		all := make([]net.Conn, n)
		for i := range all {
			conn, err := net.Dial("tcp", c.Proxy())
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { conn.Close() })
			_ = conn.SetDeadline(time.Now().Add(5 * time.Minute))
			send(conn, request)
			all[i] = conn
		}
		return all
	}
	expect := func(all []net.Conn, want string) {
		t.Helper()
		got := make([]byte, len(want))
		for i, conn := range all {
			if _, err := io.ReadFull(conn, got); err != nil || string(got) != want {
				t.Fatalf("client %d got %q, %v; want %q", i, got, err, want)
			}
		}
	}
	report := func(what string, n, proxyBefore, masterBefore int) {
		proxy, master := memory()
		t.Logf("%d %s: %.1f KB each at the proxy, %.1f KB at the master", n, what, float64(proxy-proxyBefore)/float64(n), float64(master-masterBefore)/float64(n))
	}

	proxy, master := memory()
	waiting := connectAll(workers, "PING\r\n")
	expect(waiting, "+PONG\r\n")
	report("idle clients", workers, proxy, master)
	for _, conn := range waiting {
		send(conn, "BLPOP jobs 0\r\n")
	}
	harness.Await(t, time.Minute, "all workers wait", func() error { return blockedClients(t, c, workers) })
	report("blocked clients", workers, proxy, master)

	proxy, master = memory()
	listening := connectAll(subscribers, "SUBSCRIBE news\r\n")
	expect(listening, "*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n")
	report("subscribers", subscribers, proxy, master)

	harness.MustDo(t, c.Proxy(), "PUBLISH", "news", "hello")
	expect(listening, "*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$5\r\nhello\r\n")
	jobs := []string{"RPUSH", "jobs"}
	for range workers {
		jobs = append(jobs, "x")
	}
	harness.MustDo(t, c.Proxy(), jobs...)
	expect(waiting, "*2\r\n$4\r\njobs\r\n$1\r\nx\r\n")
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
