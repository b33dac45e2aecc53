package engine

import (
	"slices"
	"strings"
	"testing"

	"holdfast/backend/netio/testkit"
)

// The sentinels announce IP addresses, and so does a demoted master when it names its successor.
func TestAddressMapBehindRedisSentinel(t *testing.T) {
	g := startSentinelGroup(t, 2)
	p, addr := startProxy(t, "--group", "g", "--sentinels", g.sentinels[0].Addr, "--address-map", g.master.Host+"=localhost")
	c := connect(t, addr)
	c.want("1", "INCR", "n")
	testkit.Eventually(t, "the proxy follows the other sentinel at its mapped address", func() bool {
		return slices.Contains(p.source.Connected(), "localhost:"+g.sentinels[1].Port)
	})
	g.await(g.master, "OK", "FAILOVER", "TO", g.successor.Host, g.successor.Port)
	g.await(g.master, "master_link_status:up", "INFO")
	c.want("2", "INCR", "n")
	if got := p.watch.Current().Master.Addr; !strings.HasPrefix(got, "localhost:") {
		t.Errorf("the proxy dials the new master at %s", got)
	}
}
