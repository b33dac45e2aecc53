package backend_test

import (
	"fmt"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// rewrittenState returns XINFO STREAM FULL without the layout in memory and the times of the consumers.
func rewrittenState(p *process, key string) string {
	info := p.must("XINFO STREAM " + key + " FULL COUNT 0").Elems
	state := fmt.Sprint(info[:2], info[6:16])
	for _, g := range info[17].Elems {
		state += fmt.Sprint(g.Elems[:6], g.Elems[8:12])
		for _, c := range g.Elems[13].Elems {
			state += fmt.Sprint(c.Elems[1], c.Elems[len(c.Elems)-1])
		}
	}
	return state
}

func TestRewriteKeepsPendingEntriesOfDeletedMessages(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	flags := []string{"--appendonly", "yes", "--aof-use-rdb-preamble", "no"}
	p := begin(t, t.TempDir(), flags...).loaded()
	want := map[string]string{}
	for key, change := range map[string]string{
		"whole":   "PING",
		"trimmed": "XTRIM @ MAXLEN 1",
		"emptied": "XTRIM @ MAXLEN 0",
		"holes":   "XDEL @ 2 4",
		"deleted": "XDEL @ 1 2 3 4",
		"rewound": "XTRIM @ MAXLEN 0; XSETID @ 1; XADD @ 2 new entry",
		"frozen":  strings.Repeat("XADD @ 5-* f v; ", 1100) + "XREADGROUP GROUP g a STREAMS @ >; XTRIM @ MAXLEN 500",
	} {
		const setup = "XADD @ 1 f 1; XADD @ 2 f 2; XADD @ 3 f 3; XADD @ 4 f 4; XGROUP CREATE @ g 0; XGROUP CREATE @ h 1; XGROUP CREATE @ i $; " +
			"XREADGROUP GROUP g a STREAMS @ >; XREADGROUP GROUP h a COUNT 2 STREAMS @ >; XCLAIM @ g b 0 2 TIME 1234 RETRYCOUNT 7; "
		for line := range strings.SplitSeq(strings.ReplaceAll(setup+change, "@", key), "; ") {
			p.must(line)
		}
		want[key] = rewrittenState(p, key)
	}
	check := func(p *process, who string) {
		for key := range want {
			if got := rewrittenState(p, key); got != want[key] {
				t.Errorf("%s has loaded %s as\n%.2000s\nwant\n%.2000s", who, key, got, want[key])
			}
		}
	}
	p.must("BGREWRITEAOF")
	p.rewritten()
	p.must("DEBUG LOADAOF")
	check(p, "the node")
	p.stop()
	r := redis(t, append([]string{"--dir", p.dir}, flags...)...).loaded()
	check(r, "Redis")
}
