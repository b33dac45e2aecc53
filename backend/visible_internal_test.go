package backend

import (
	"slices"
	"strings"
	"testing"

	"holdfast/backend/command"
)

// The list has the replies that wait for more than the keys in their request, and those that wait
// for nothing although they are about keys. It makes sure that a new command gets its place
// deliberately.
func TestScopesOfReplies(t *testing.T) {
	var all, nothing []string
	for _, c := range command.All {
		for _, c := range append([]*command.Command{c}, c.Subs...) {
			about := c.HasKeys() || c.Flags&(command.ReadOnly|command.Write) != 0
			switch got := scopeOf(c); {
			case got == showsAll:
				all = append(all, c.Full)
			case got == showsNothing && about:
				nothing = append(nothing, c.Full)
			case got == showsKeys && !c.HasKeys():
				t.Errorf("%s has no keys to wait for", c.Full)
			}
		}
	}
	slices.Sort(all)
	slices.Sort(nothing)
	const wantAll = "copy dbsize eval eval_ro evalsha evalsha_ro fcall fcall_ro flushall flushdb function|delete function|dump " +
		"function|flush function|list function|load function|restore keys migrate move randomkey scan sort sort_ro swapdb"
	if got := strings.Join(all, " "); got != wantAll {
		t.Errorf("replies that show any key: %s\nwant %s", got, wantAll)
	}
	if got := strings.Join(nothing, " "); got != "lolwut watch" {
		t.Errorf("replies that show no key: %s", got)
	}
}

// Finding out what a reply has to wait for does not allocate, even while many changes are
// unconfirmed.
func TestVisibilityDoesNotAllocate(t *testing.T) {
	n := atRest(t, "--write-acks", "1")
	s := &session{node: n, proto: 2, authed: true}
	for _, line := range []string{"SET key value", "GET key", "GET nosuch", "MGET key other", "HSET h f v", "DBSIZE", "EXISTS key h", "ZCOUNT nosuch 1 2"} {
		var args [][]byte
		for _, w := range strings.Fields(line) {
			args = append(args, []byte(w))
		}
		run := func() {
			n.ctx.client.Out, n.ctx.client.Proto, s.batch = n.ctx.client.Out[:0], s.proto, batch{}
			n.gate.updateConfirmed()
			n.exec(s, &n.ctx.client, args)
			n.Unit.Publish()
		}
		for range 100 { // lets the buffers grow to their final size
			run()
		}
		// Now and then the replication stream may need a new chunk.
		if a := testing.AllocsPerRun(1000, run); a > 0.1 {
			t.Errorf("%s: %v allocations", line, a)
		}
		if waits := s.batch.waitsFor > 0; waits == strings.Contains(line, "nosuch") {
			t.Errorf("%s waits for %d", line, s.batch.waitsFor)
		}
	}
}
