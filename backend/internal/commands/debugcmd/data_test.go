package debugcmd

import (
	"bytes"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/store"
)

// run runs a subcommand of DEBUG on a store and returns its reply.
func run(t *testing.T, s *store.Store, f commands.Handler, line string) string {
	t.Helper()
	x := commands.Ctx{Store: s, DB: s.DB(0), Proto: 2, Options: new(commands.Options)}
	x.Begin(bytes.Fields([]byte(line)))
	f(&x)
	return string(x.Out)
}

// The subcommands that read whole values check for an interruption at every key and element.
func TestLongDebugReadsCanBeInterrupted(t *testing.T) {
	const size = 1000
	s, err := store.New(1)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	handlers := map[string]commands.Handler{}
	for _, row := range commands.Rows() {
		handlers[row.Name] = row.Run
	}
	for i := range size {
		for _, line := range []string{"set k# #", "rpush list #", "sadd set m#", "hset hash # #", "zadd zset 0 #", "xadd stream 1-* f #"} {
			name, _, _ := strings.Cut(line, " ")
			run(t, s, handlers[name], strings.ReplaceAll(line, "#", strconv.Itoa(i)))
		}
	}
	for line, f := range map[string]commands.Handler{
		"DEBUG DIGEST":              Digest,
		"DEBUG DIGEST-VALUE list":   DigestValue,
		"DEBUG DIGEST-VALUE set":    DigestValue,
		"DEBUG DIGEST-VALUE hash":   DigestValue,
		"DEBUG DIGEST-VALUE zset":   DigestValue,
		"DEBUG DIGEST-VALUE stream": DigestValue,
		"DEBUG OBJECT set":          func(x *commands.Ctx) { Object(x, -2) },

		"DEBUG DIGEST-VALUE" + strings.Repeat(" k1", size): DigestValue,
	} {
		checks := 0
		limit := &commands.TimeLimit{Overdue: new(atomic.Bool), Enforce: func(bool) string {
			if checks++; checks == size/2 {
				return "ERR ended"
			}
			return ""
		}}
		limit.Overdue.Store(true)
		x := commands.Ctx{Store: s, DB: s.DB(0), Proto: 2, TimeLimit: limit}
		x.Begin(bytes.Fields([]byte(line)))
		if f(&x); !x.WasInterrupted() {
			t.Errorf("%.40s: only %d checks for an interruption", line, checks)
		}
	}
}

func TestDebugOnData(t *testing.T) {
	s, err := store.New(2)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if got := run(t, s, Populate, "DEBUG POPULATE 100 k 5"); got != "+OK\r\n" || s.Len() != 100 {
		t.Errorf("%q, %d keys", got, s.Len())
	}
	for _, c := range []struct {
		f          commands.Handler
		line, want string
	}{
		{Populate, "DEBUG POPULATE x", "-ERR value is out of range, must be positive"},
		{Populate, "DEBUG POPULATE 1 a 1 b", "-ERR unknown subcommand or wrong number of arguments for 'POPULATE'. Try DEBUG HELP."},
		{HashTables, "DEBUG HTSTATS 0", "number of elements: 100"},
		{HashTables, "DEBUG HTSTATS 2", "-ERR Out of range database"},
		{HashTableOfKey, "DEBUG HTSTATS-KEY k:1", "-ERR The value stored at the specified key is not represented using an hash table"},
		{HashTableOfKey, "DEBUG HTSTATS-KEY none", "-ERR no such key"},
		{func(x *commands.Ctx) { Object(x, -2) }, "DEBUG OBJECT k:1", "encoding:embstr"},
		{func(x *commands.Ctx) { Object(x, -2) }, "DEBUG OBJECT none", "-ERR no such key"},
		{StructSize, "DEBUG STRUCTSIZE", "bits:64 entry:"},
		{Protocol, "DEBUG PROTOCOL integer", ":12345"},
		{Protocol, "DEBUG PROTOCOL push", "-ERR RESP2 is not supported by this command"},
	} {
		if got := run(t, s, c.f, c.line); !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, want %q", c.line, got, c.want)
		}
	}
}
