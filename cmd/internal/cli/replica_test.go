package cli

import (
	"bufio"
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"holdfast/backend/netio/redistest"
)

// A backup is complete, loads, and contains the requested data.
func TestBackup(t *testing.T) {
	addr := node(t)
	c, out := with(t, Options{Addr: addr})
	library := "#!lua name=lib\nredis.register_function('f', function() return 1 end)"
	for _, args := range [][]string{{"SET", "greeting", "hello there"}, {"FUNCTION", "LOAD", library}} {
		if err := c.Do(t.Context(), args...); err != nil {
			t.Fatal(err)
		}
	}
	for _, functionsOnly := range []bool{false, true} {
		out.Reset()
		name := filepath.Join(t.TempDir(), "backup.rdb")
		if err := c.Backup(t.Context(), name, functionsOnly); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasPrefix(string(text), "REDIS") || !strings.Contains(string(text), "register_function") {
			t.Errorf("no snapshot with functions: %.60q", text)
		}
		if got := strings.Contains(string(text), "hello there"); got == functionsOnly {
			t.Errorf("functions alone: %v; the key is there: %v", functionsOnly, got)
		}
		if left, _ := filepath.Glob(filepath.Join(filepath.Dir(name), "*")); len(left) != 1 {
			t.Errorf("files left: %q", left)
		}
		if !strings.Contains(out.String(), "Transfer finished with success after ") {
			t.Errorf("said %q", out)
		}
	}
}

// An incomplete backup does not replace the existing file.
func TestBackupKeepsTheOldFile(t *testing.T) {
	name := filepath.Join(t.TempDir(), "backup.rdb")
	if err := os.WriteFile(name, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, _ := with(t, Options{Addr: node(t), User: "nobody", Password: "wrong"})
	if err := c.Backup(t.Context(), name, false); err == nil {
		t.Error("no error without a snapshot")
	}
	if text, _ := os.ReadFile(name); string(text) != "old" {
		t.Errorf("the old file is now %q", text)
	}
}

func TestBackupOfNewerServers(t *testing.T) {
	for _, program := range redistest.Newer(t) {
		c, out := with(t, Options{Addr: redistest.StartProgram(t, program, "--repl-diskless-sync-delay", "0").Addr})
		// pcall, because Valkey 8 has no expiring fields
		const fill = "redis.call('hset', 'h', 'token', 1); redis.pcall('hexpire', 'h', 5000, 'fields', 1, 'token')"
		if err := c.Do(t.Context(), "EVAL", fill, "1", "h"); err != nil {
			t.Fatal(err)
		}
		if err := c.Backup(t.Context(), "-", false); err != nil || !strings.Contains(out.String(), "token") {
			t.Errorf("%s: %v, %q", program, err, out)
		}
	}
}

func TestBrokenTransferIsExplained(t *testing.T) {
	conn, _ := net.Pipe()
	defer conn.Close()
	for _, sent := range []string{"", "\n\n", "$100\r\nREDIS", "$EOF:" + strings.Repeat("m", markLen) + "\r\nREDIS"} {
		m := master{Conn: conn, in: bufio.NewReader(strings.NewReader(sent))}
		if err := m.snapshot(io.Discard); err == nil || !strings.Contains(err.Error(), "closed the connection; look for the reason") {
			t.Errorf("after %q: %v", sent, err)
		}
	}
}

// TestReplica prints commands as they are sent.
func TestReplica(t *testing.T) {
	addr := node(t)
	writer, _ := with(t, Options{Addr: addr})
	c, out := with(t, Options{Addr: addr})
	seen := make(lines, 64)
	c.out = seen
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- c.Replica(ctx) }()
	deadline := time.After(time.Minute)
	for found := false; !found; {
		if err := writer.Do(t.Context(), "SET", "k", "a \"b\""); err != nil {
			t.Fatal(err)
		}
		select {
		case line := <-seen:
			found = line == `"SET","k","a \"b\""`+"\n"
		case <-time.After(20 * time.Millisecond):
		case <-deadline:
			t.Fatalf("the command was not shown: %q", out)
		}
	}
	cancel()
	for {
		select {
		case <-seen:
			continue
		case err := <-ended:
			if err != nil {
				t.Error(err)
			}
			return
		}
	}
}

// lines is a writer that sends its input to a channel.
type lines chan string

func (l lines) Write(p []byte) (int, error) {
	l <- string(p)
	return len(p), nil
}
