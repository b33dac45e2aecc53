package stateful

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	scanDB     = 5 // no other client's keys prolong a scan there
	scanSize   = 60
	scanHash   = "stateful:scan"
	replicaLag = 1500 * time.Millisecond // max-replica-lag, and the time that a proxy needs to measure it
)

// scan checks that a slow SCAN or HSCAN misses nothing.
func scan(v *visit) {
	c := v.dial(nil)
	names, stale := fill(c), never
	if v.clients.target.Consistency == "eventual" {
		time.Sleep(replicaLag)
		stale = v.delayed(v.began, time.Now())
	}
	for v.next() {
		command := oneOf(v.r, []any{"SCAN"}, []any{"HSCAN", scanHash})
		found := iterate(c, command)
		for _, name := range names {
			v.expectUnless(stale, slices.Contains(found, name), "%v has missed %s", command, name)
		}
	}
}

// fill writes the names that it returns, as keys and as fields. All visits write the same.
func fill(c *conn) (names []string) {
	var pairs []any
	for i := range scanSize {
		names = append(names, fmt.Sprint(scanHash, ":", i))
		pairs = append(pairs, names[i], i)
	}
	c.do("SELECT", scanDB)
	c.do(append([]any{"MSET"}, pairs...)...)
	c.do(append([]any{"HSET", scanHash, "long", strings.Repeat("x", 100)}, pairs...)...) // a compact hash has only one page
	return names
}

func iterate(c *conn, command []any) (found []string) {
	for cursor := "0"; ; {
		c.v.pause()
		page := c.do(append(command, cursor, "COUNT", 8)...).Elems
		if len(page) != 2 {
			return found
		}
		found = append(found, page[1].Strings()...)
		if cursor = page[0].Text; cursor == "0" {
			return found
		}
	}
}
