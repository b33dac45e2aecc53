package engine

import (
	"strconv"
	"testing"

	"holdfast/backend/netio/clustertest"
)

// scanAcross checks that a scan returns all of its 300 elements although change runs after the first page.
func scanAcross(c *conn, change func(), request ...string) {
	c.t.Helper()
	seen, cursor := map[string]bool{}, "0"
	for page := range 100 {
		v, err := c.Do(c.ctx, append(request, cursor, "COUNT", "100")...)
		if err != nil || len(v.Elems) != 2 {
			c.t.Fatalf("%s: %s, %v", request[0], text(v), err)
		}
		for _, element := range v.Elems[1].Strings() {
			seen[element] = true
		}
		if cursor = v.Elems[0].Text; cursor == "0" {
			break
		} else if page == 0 {
			change()
		}
	}
	if cursor != "0" || len(seen) != 300 {
		c.t.Errorf("%s has returned %d of 300 elements, and is at cursor %s", request[0], len(seen), cursor)
	}
}

func TestScanStartsOverBehindRedisSentinel(t *testing.T) {
	g := startSentinelGroup(t, 1)
	_, c := g.client()
	request := []string{"MSET"}
	for i := range 300 {
		request = append(request, strconv.Itoa(i), "v")
	}
	c.want("OK", request...)
	scanAcross(c, func() {
		g.await(g.master, "OK", "SAVE")
		g.master.Restart(t)
	}, "SCAN")
}

func TestScanOfAKeyStartsOverInACluster(t *testing.T) {
	t.Parallel()
	r := newRouting(t, clustertest.Start(t, 2, 0))
	c := connect(t, r.addr)
	for _, tc := range []struct {
		name string
		move func(key string, slot int)
	}{
		{"the proxy knows the new owner", func(_ string, slot int) {
			r.MoveSlots(slot, slot, r.b)
			r.awaitOwner(t, slot, r.b)
		}},
		{"the old owner answers ASK", func(key string, slot int) { r.BeginMove(slot, r.b).Keys(key) }},
		{"the old owner answers MOVED", func(_ string, slot int) {
			r.freezeLayout()
			r.MoveSlots(slot, slot, r.b)
		}},
	} {
		t.Log(tc.name)
		key := r.Key(r.a, tc.name)
		request := []string{"SADD", key}
		for i := range 300 {
			request = append(request, "m"+strconv.Itoa(i))
		}
		c.want("300", request...)
		scanAcross(c, func() { tc.move(key, r.Slot(key)) }, "SSCAN", key)
	}
}
