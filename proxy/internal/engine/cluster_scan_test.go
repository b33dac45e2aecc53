package engine

import (
	"slices"

	"holdfast/backend/netio/clustertest"
	"holdfast/backend/netio/testkit"
)

// scan continues a scan until it ends or has returned the given number of keys.
func (c wholeCluster) scan(cursor string, enough int) (next string, keys []string) {
	for {
		page := c.value("SCAN", cursor).Elems
		cursor, keys = page[0].Text, append(keys, page[1].Strings()...)
		if cursor == "0" || len(keys) >= enough {
			return cursor, keys
		}
	}
}

// finishScan checks that the rest of a scan returns the keys that it has not returned yet.
func (c wholeCluster) finishScan(cursor string, seen, all []string) (repeats int) {
	c.t.Helper()
	end, rest := c.scan(cursor, 100*len(all))
	got := slices.Compact(slices.Sorted(slices.Values(slices.Concat(seen, rest))))
	if end != "0" || !slices.Equal(got, all) {
		c.t.Errorf("the scan has returned %d of %d keys, and is at cursor %s", len(got), len(all), end)
	}
	return len(seen) + len(rest) - len(got)
}

func (c wholeCluster) scans() {
	c.want("[0 []]", "SCAN", "0")
	c.want("-ERR invalid cursor", "SCAN", "x")
	c.want("-ERR syntax error", "SCAN", "0", "COUNT", "0")
	c.want("-ERR wrong number of arguments for 'scan' command", "SCAN")
	keys := c.fill("k", 300)
	c.want("[0 [k0007]]", "SCAN", "0", "MATCH", "*007", "COUNT", "10000", "TYPE", "string")
	c.finishScan("18446744073709551615", nil, keys)

	cursor, seen := c.scan("0", 150)
	if repeats := c.through().finishScan(cursor, seen, keys); repeats >= len(seen) {
		c.t.Error("the scan has started over at another proxy")
	}
}

// awaitOwner waits until every event loop routes key to the given master.
func (c wholeCluster) awaitOwner(key string, master *clustertest.Node) {
	slot := c.Slot(key)
	testkit.Eventually(c.t, "the proxy has the new layout", func() bool {
		c.proxy.source.Refresh()
		return c.proxy.sumLoops(func(l *loop) int {
			if sh := l.cluster.owner(slot); sh != nil && sh.topology.Master.Addr == master.Addr {
				return 0
			}
			return 1
		}) == 0
	})
}

func (c wholeCluster) scansThroughChanges() {
	keys := append(c.fill("k", 300), c.fill("{a}", 5)...)
	second, replica := c.Nodes[1], c.ReplicaOf(c.Nodes[1])

	cursor, seen := c.scan("0", 150) // halfway through the second master
	c.MoveSlots(c.Slot("a"), c.Slot("a"), c.Nodes[0])
	c.awaitOwner("a", c.Nodes[0])
	c.finishScan(cursor, seen, keys)

	cursor, seen = c.scan("0", 150)
	digest := second.Do("DEBUG", "DIGEST").Text
	testkit.Eventually(c.t, "the replica has the keys", func() bool { v, _ := replica.Try("DEBUG", "DIGEST"); return v.Text == digest })
	second.Kill()
	c.Promote(replica)
	c.finishScan(cursor, seen, keys)

	cursor, seen = c.scan("0", 150)
	testkit.Eventually(c.t, "the master has saved", func() bool { _, err := replica.Try("SAVE"); return err == nil })
	replica.Restart()
	c.finishScan(cursor, seen, keys)
}
