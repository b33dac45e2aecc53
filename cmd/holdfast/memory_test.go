package main_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/freeport"
)

// memoryGroup makes a control group whose processes may use so many bytes, and returns the
// file that takes them in.
func memoryGroup(t *testing.T, bytes int64) (entrance string) {
	t.Helper()
	root, limit := "/sys/fs/cgroup/memory", "memory.limit_in_bytes"
	if _, err := os.Stat(root); err != nil {
		root, limit = "/sys/fs/cgroup", "memory.max"
	}
	dir, err := os.MkdirTemp(root, "holdfast-test-")
	if err == nil {
		t.Cleanup(func() { _ = os.Remove(dir) }) // after the end of the processes in it
		err = os.WriteFile(filepath.Join(dir, limit), []byte(strconv.FormatInt(bytes, 10)), 0o644)
	}
	require(t, "cgroup", err)
	return filepath.Join(dir, "cgroup.procs")
}

// confined is a node that may use so many bytes of memory.
type confined struct {
	addr string
	done chan struct{}
}

func startConfined(t *testing.T, bytes int64, flags ...string) *confined {
	t.Helper()
	return startAfter(t, "echo $$ >"+memoryGroup(t, bytes), flags...)
}

// startAfter starts a node from a shell that has run a command.
func startAfter(t *testing.T, command string, flags ...string) *confined {
	t.Helper()
	port := freeport.Port(t)
	args := append([]string{"-c", command + ` && exec "$@"`, "sh", program, "node",
		"--port", strconv.Itoa(port), "--control-port", strconv.Itoa(freeport.Port(t)), "--dir", t.TempDir()}, flags...)
	cmd := exec.Command("sh", args...)
	said := new(safeBuffer)
	cmd.Stdout, cmd.Stderr = said, said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	c := &confined{addr: local(port), done: make(chan struct{})}
	go func() {
		defer close(c.done)
		_ = cmd.Wait()
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-c.done
		if t.Failed() {
			t.Logf("the node at %s said:\n%s", c.addr, said)
		}
	})
	await(t, 20*time.Second, "the node answers", func() error {
		_, err := do(t, time.Second, c.addr, "PING")
		return err
	})
	return c
}

// The kernel ends a process that takes more than its group may. No request gets a node so
// far, nor its replica, and afterwards both have what they had.
func TestNoRequestTakesMoreMemoryThanThereIs(t *testing.T) {
	const limit = 160 << 20
	m := startConfined(t, limit)
	r := startConfined(t, limit, "--replicaof", strings.Replace(m.addr, ":", " ", 1))
	if info := mustDo(t, m.addr, "INFO", "memory"); !strings.Contains(info, fmt.Sprintf("holdfast_memory_limit:%d\r\n", limit)) {
		t.Errorf("the limit is not known:\n%s", info)
	}
	mustDo(t, m.addr, "SET", "kept", "value")
	mustDo(t, m.addr, "SETRANGE", "large", strconv.Itoa(30<<20), "x")
	for _, words := range [][]string{
		{"EVAL", `local t = {} for i = 1, 400 do t[i] = string.rep(tostring(i % 10), 5000000) .. i end return #t`, "0"},
		{"EVAL", `local t = {} for i = 1, 1e9 do t[i] = {i} end`, "0"},
		{"EVAL", `for i = 1, 1e9 do redis.call('append', 'grows', string.rep('x', 1e6)) end`, "0"},
		{"SETRANGE", "new", strconv.Itoa(500 << 20), "x"},
		{"SET", "new", strings.Repeat("x", 60<<20)},
		{"MGET", "large", "large", "large", "large", "large", "large"},
	} {
		if v, err := do(t, time.Minute, m.addr, words...); err == nil || !strings.HasPrefix(err.Error(), "OOM ") {
			t.Errorf("%.60q: %.60q %v", words, v.Text, err)
		}
		mustDo(t, m.addr, "DEL", "grows")
	}
	for _, c := range []*confined{m, r} {
		await(t, 20*time.Second, c.addr+" has what it had", func() error {
			v, err := do(t, time.Second, c.addr, "GET", "kept")
			if err == nil && v.Text != "value" {
				err = fmt.Errorf("it says %q", v.Text)
			}
			return err
		})
		select {
		case <-c.done:
			t.Errorf("%s has ended", c.addr)
		default:
		}
	}
}

// What unread replies took is given back within seconds of their clients' end.
func TestMemoryOfUnreadRepliesIsGivenBack(t *testing.T) {
	n := startConfined(t, 500<<20, "--save", "")
	resident := func() int64 {
		for line := range strings.Lines(mustDo(t, n.addr, "INFO", "memory")) {
			if v, ok := strings.CutPrefix(strings.TrimSpace(line), "used_memory_rss:"); ok {
				bytes, _ := strconv.ParseInt(v, 10, 64)
				return bytes
			}
		}
		return 0
	}
	mustDo(t, n.addr, "SETRANGE", "key", strconv.Itoa(20<<20), "x")
	before := resident()
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	for range 8 {
		unread(t, ctx, n.addr, "GET key\r\n")
	}
	await(t, 20*time.Second, "the replies wait", func() error {
		if now := resident(); now < before+80<<20 {
			return fmt.Errorf("%d MB are occupied, %d before", now>>20, before>>20)
		}
		return nil
	})
	leave()
	await(t, 10*time.Second, "the memory is given back", func() error {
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
