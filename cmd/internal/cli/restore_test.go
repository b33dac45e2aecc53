package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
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
