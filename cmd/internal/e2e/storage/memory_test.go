package storage

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/cmd/internal/e2e/harness"
)

// confined is a node with a memory limit.
type confined struct {
	addr    string
	process *harness.Daemon
}

func startConfined(t *testing.T, bytes int64, flags ...string) *confined {
	t.Helper()
	return startAfter(t, "echo $$ >"+harness.MemoryGroup(t, bytes), flags...)
}

// startAfter starts a node from a shell that has run a command.
func startAfter(t *testing.T, command string, flags ...string) *confined {
	t.Helper()
	port := freeport.Port(t)
	args := append([]string{"-c", command + ` && exec "$@"`, "sh", harness.Program(), "node",
		"--port", strconv.Itoa(port), "--control-port", strconv.Itoa(freeport.Port(t)), "--dir", t.TempDir()}, flags...)
	c := &confined{addr: harness.Local(port), process: harness.Spawn(t, exec.Command("sh", args...))}
	harness.AwaitDo(t, 20*time.Second, c.addr, "PING")
	return c
}

// The kernel kills a process that exceeds its cgroup's limit. No request may push a node or its
// replica that far, or change their data.
func TestNoRequestTakesMoreMemoryThanThereIs(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	const limit = 160 << 20
	m := startConfined(t, limit)
	r := startConfined(t, limit, "--replicaof", strings.Replace(m.addr, ":", " ", 1))
	if info := harness.MustDo(t, m.addr, "INFO", "memory"); !strings.Contains(info, fmt.Sprintf("holdfast_memory_limit:%d\r\n", limit)) {
		t.Errorf("the limit is not known:\n%s", info)
	}
	harness.MustDo(t, m.addr, "SET", "kept", "value")
	harness.MustDo(t, m.addr, "SETRANGE", "large", strconv.Itoa(30<<20), "x")
	for _, words := range [][]string{
		{"EVAL", `local t = {} for i = 1, 400 do t[i] = string.rep(tostring(i % 10), 5000000) .. i end return #t`, "0"},
		{"EVAL", `local t = {} for i = 1, 1e9 do t[i] = {i} end`, "0"},
		{"EVAL", `for i = 1, 1e9 do redis.call('append', 'grows', string.rep('x', 1e6)) end`, "0"},
		{"SETRANGE", "new", strconv.Itoa(500 << 20), "x"},
		{"SET", "new", strings.Repeat("x", 60<<20)},
		{"MGET", "large", "large", "large", "large", "large", "large"},
	} {
		if v, err := harness.Do(t, time.Minute, m.addr, words...); err == nil || !strings.HasPrefix(err.Error(), "OOM ") {
			t.Errorf("%.60q: %.60q %v", words, v.Text, err)
		}
		harness.MustDo(t, m.addr, "DEL", "grows")
	}
	for _, c := range []*confined{m, r} {
		harness.AwaitKey(t, c.addr, "kept", "value")
		if !c.process.Running() {
			t.Errorf("%s has ended", c.addr)
		}
	}
}

// The memory of unread replies is released within seconds after their clients disconnect.
func TestMemoryOfUnreadRepliesIsGivenBack(t *testing.T) {
	testkit.Long(t)
	harness.Parallel(t)
	n := startConfined(t, 500<<20, "--save", "")
	resident := func() int64 { return nodeNumber(t, n.addr, "used_memory_rss") }
	harness.MustDo(t, n.addr, "SETRANGE", "key", strconv.Itoa(20<<20), "x")
	before := resident()
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	for range 8 {
		unread(t, ctx, n.addr, "GETRANGE key 0 -1\r\n") // GET would not copy the value
	}
	harness.Await(t, 20*time.Second, "the replies wait", func() error {
		if now := resident(); now < before+80<<20 {
			return fmt.Errorf("%d MB are occupied, %d before", now>>20, before>>20)
		}
		return nil
	})
	leave()
	harness.Await(t, 10*time.Second, "the memory is given back", func() error {
		if now := resident(); now > before+40<<20 {
			return fmt.Errorf("%d MB are occupied, %d before", now>>20, before>>20)
		}
		return nil
	})
}

// unread sends a request and reads nothing until ctx ends.
func unread(t *testing.T, ctx context.Context, addr, request string) {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	if _, err := conn.Write([]byte(request)); err != nil {
		t.Fatal(err)
	}
}
