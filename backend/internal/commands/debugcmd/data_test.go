package debugcmd

import (
	"strings"
	"testing"

	"holdfast/backend/internal/commands"
	"holdfast/backend/internal/store"
)

// run runs a subcommand of DEBUG on a store and returns its reply.
func run(t *testing.T, s *store.Store, f commands.Handler, line string) string {
	t.Helper()
	x := commands.Ctx{Store: s, DB: s.DB(0), Proto: 2, Options: new(commands.Options)}
	x.Begin(nil)
	for _, w := range strings.Fields(line) {
		x.Args = append(x.Args, []byte(w))
	}
	f(&x)
	return string(x.Out)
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
