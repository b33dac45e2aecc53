package cli

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"holdfast/backend/check"
)

// Restore covers all databases, types, expiries and functions. It deletes keys only with replace, and a
// damaged or unsupported file changes nothing.
func TestRestore(t *testing.T) {
	c, out := with(t, Options{Addr: node(t)})
	do := func(words string) string {
		t.Helper()
		out.Reset()
		if err := c.Do(t.Context(), strings.Fields(words)...); err != nil {
			t.Fatalf("%s: %v: %s", words, err, out)
		}
		return strings.TrimSpace(out.String())
	}
	do("SET string text")
	do("SET expires text PXAT 33000000000000")
	do("ZADD scores 1 a 2 b")
	do("SELECT 3")
	do("RPUSH list a b c")
	c.Do(t.Context(), "FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)")
	backup := filepath.Join(t.TempDir(), "backup.rdb")
	if err := c.Backup(t.Context(), backup, false); err != nil {
		t.Fatal(err)
	}
	do("DEL list")
	do("SET later x")
	do("FUNCTION FLUSH")

	whole, err := os.ReadFile(backup)
	if err != nil {
		t.Fatal(err)
	}
	refused := func(name, text, want string, replace bool) {
		t.Helper()
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		err := c.Restore(t.Context(), file, replace, time.Minute, nil)
		if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), name) || !strings.HasSuffix(err.Error(), "Nothing was changed") {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
		if got := do("GET later"); got != `"x"` {
			t.Errorf("%s: a key is %s afterwards", name, got)
		}
	}
	refused("backup.rdb", string(whole), "--replace", false)
	refused("cut.rdb", string(whole[:len(whole)/2]), "damaged", true)
	refused("flipped.rdb", strings.Replace(string(whole), "text", "tixt", 1), "checksum", true)
	refused("notes.txt", "remember the milk", "not a snapshot", true)
	refused("empty.rdb", "", "damaged", true)
	refused("unfinished.rdb", string(whole[:len(whole)-1]), "damaged", true)
	refused("preamble.aof", string(whole)+"*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n", "after the end of its snapshot", true)
	refused("database99.rdb", "REDIS0009\xfe\x40\x63\x00\x01k\x01v\xff"+strings.Repeat("\x00", 8), "SELECT 99", true)
	refused("newer.rdb", "REDIS0099\xfa\x09redis-ver\x069.9.99\x63\x01k\x01v", "from a server of version 9.9.99", true)

	if err := c.Restore(t.Context(), backup, true, time.Minute, nil); err != nil {
		t.Fatal(err)
	}
	for words, want := range map[string]string{
		"GET later": "(nil)", "LRANGE list 0 -1": "1) \"a\"\n2) \"b\"\n3) \"c\"", "FCALL f 0": "(integer) 1",
	} {
		if got := do(words); got != want {
			t.Errorf("%s: %q, want %q", words, got, want)
		}
	}
	do("SELECT 0")
	for words, want := range map[string]string{"GET string": `"text"`, "PEXPIRETIME expires": "(integer) 33000000000000", "ZSCORE scores b": `"2"`, "DBSIZE": "(integer) 3"} {
		if got := do(words); got != want {
			t.Errorf("%s: %q, want %q", words, got, want)
		}
	}
}

// restoreTarget returns a client of a node with the key "saved", and a snapshot of that node.
func restoreTarget(t *testing.T) (*Client, []byte) {
	c, _ := with(t, Options{Addr: node(t)})
	backup := filepath.Join(t.TempDir(), "backup.rdb")
	succeed(t, c.Do(t.Context(), "SET", "saved", "x"))
	succeed(t, c.Backup(t.Context(), backup, false))
	whole, err := os.ReadFile(backup)
	succeed(t, err)
	return c, whole
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantOnlyKey(t *testing.T, c *Client, key string) {
	t.Helper()
	if v, err := c.conn.Do(t.Context(), "KEYS", "*"); err != nil || strings.Join(v.Strings(), " ") != key {
		t.Errorf("the keys are %q (%v), want %s", v.Strings(), err, key)
	}
}

// truncating is a Progress that empties a file once a pass over the snapshot begins.
type truncating string

func (file truncating) File(string, int64)     { _ = os.Truncate(string(file), 0) }
func (truncating) Write(p []byte) (int, error) { return len(p), nil }

// Every kind of input is restored if it is complete, and otherwise changes nothing.
func TestRestoreReadsItsInputOnce(t *testing.T) {
	c, whole := restoreTarget(t)
	stdin := func(name string) func(*testing.T, []byte) string {
		return func(t *testing.T, data []byte) string {
			r, w, err := os.Pipe()
			succeed(t, err)
			_, err = w.Write(data)
			succeed(t, err)
			w.Close()
			original := os.Stdin
			os.Stdin = r
			t.Cleanup(func() { os.Stdin = original; r.Close() })
			return name
		}
	}
	file := func(t *testing.T, data []byte) string {
		name := filepath.Join(t.TempDir(), "backup.rdb")
		succeed(t, os.WriteFile(name, data, 0o600))
		return name
	}
	for kind, input := range map[string]func(*testing.T, []byte) string{
		"dash": stdin("-"), "dev stdin": stdin("/dev/stdin"), "file that changes": file,
		"FIFO": func(t *testing.T, data []byte) string {
			name := filepath.Join(t.TempDir(), "fifo")
			succeed(t, syscall.Mkfifo(name, 0o600))
			go os.WriteFile(name, data, 0o600)
			return name
		},
		"output of redis-cli": func(t *testing.T, data []byte) string {
			return file(t, []byte(string(data)+strings.Repeat("0f", 20)))
		},
		"no temporary directory": func(t *testing.T, data []byte) string {
			name := file(t, data)
			t.Chdir(filepath.Dir(name))
			t.Setenv("TMPDIR", filepath.Join(name, "missing"))
			return name
		},
	} {
		t.Run(kind, func(t *testing.T) {
			succeed(t, c.Do(t.Context(), "RENAME", "saved", "later"))
			for _, size := range []int{0, 9, len(whole) - 8, len(whole) - 1} {
				if err := c.Restore(t.Context(), input(t, whole[:size]), true, time.Minute, nil); err == nil {
					t.Errorf("%d of %d bytes were accepted", size, len(whole))
				}
				wantOnlyKey(t, c, "later")
			}
			name := input(t, whole)
			var p check.Progress
			if kind == "file that changes" {
				p = truncating(name)
			}
			succeed(t, c.Restore(t.Context(), name, true, time.Minute, p))
			wantOnlyKey(t, c, "saved")
		})
	}
}

func TestRestoreDeletesNothingThatItMayNotReplace(t *testing.T) {
	c, whole := restoreTarget(t)
	backup := filepath.Join(t.TempDir(), "backup.rdb")
	succeed(t, os.WriteFile(backup, whole, 0o600))
	succeed(t, c.Do(t.Context(), "ACL", "SETUSER", "default", "-restore"))
	if err := c.Restore(t.Context(), backup, true, time.Minute, nil); err == nil || !strings.Contains(err.Error(), "NOPERM") {
		t.Errorf("got %v, want NOPERM", err)
	}
	wantOnlyKey(t, c, "saved")
}

func TestRestoreFromSilentPipeCanBeInterrupted(t *testing.T) {
	name := filepath.Join(t.TempDir(), "fifo")
	succeed(t, syscall.Mkfifo(name, 0o600))
	writer, err := os.OpenFile(name, os.O_RDWR, 0)
	succeed(t, err)
	defer writer.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	c, _ := with(t, Options{})
	if err := c.Restore(ctx, name, true, time.Minute, nil); err == nil || !strings.Contains(err.Error(), "interrupted") {
		t.Errorf("got %v, want an interruption", err)
	}
}
