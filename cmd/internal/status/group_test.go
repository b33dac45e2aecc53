package status

import (
	"errors"
	"strings"
	"testing"

	"holdfast/cmd/internal/view"
	"holdfast/election/topology"
)

func TestAssess(t *testing.T) {
	down := errors.New("connection refused")
	for name, c := range map[string]struct {
		change  func(p *groupStatus)
		want    string
		healthy bool
	}{
		"no fault":                          {func(*groupStatus) {}, "stable", true},
		"a replica is down":                 {func(p *groupStatus) { p.nodes[1].Err = down }, "stable", true},
		"the master is down":                {func(p *groupStatus) { p.nodes[0].Err = down }, "the master does not answer", false},
		"it is only out of reach from here": {func(p *groupStatus) { p.local, p.nodes[0].Err = false, down }, "stable", true},
		"a failover":                        {func(p *groupStatus) { p.topology.Phase = topology.Failover }, "failover", false},
		"one of two sentinels is cut off":   {func(p *groupStatus) { p.sentinels[0].Trouble = "1 of 3" }, "stable", true},
		"the only one that answers has no majority": {func(p *groupStatus) {
			p.sentinels[0].Trouble, p.sentinels[1].Err = "1 of 3", down
		}, "no sentinel leads", false},
		"one proxy is down":   {func(p *groupStatus) { p.proxies[0].Err = down }, "stable", true},
		"every proxy is down": {func(p *groupStatus) { p.proxies[0].Err, p.proxies[1].Err = down, down }, "no proxy answers", false},
		"no proxy is queried": {func(p *groupStatus) { p.proxies = nil }, "stable", true},
	} {
		p := &groupStatus{
			local:     true,
			topology:  &topology.Topology{Group: "g", Phase: topology.Stable, Master: topology.Node{Addr: "a"}},
			nodes:     []view.Node{{Addr: "a"}, {Addr: "b"}},
			sentinels: []view.Sentinel{{Addr: "s1"}, {Addr: "s2"}},
			proxies:   []view.Proxy{{Addr: "p1"}, {Addr: "p2"}},
		}
		c.change(p)
		var out strings.Builder
		if healthy := printGroup(&out, p); healthy != c.healthy || !strings.HasPrefix(out.String(), "group g: "+c.want+", epoch 0, master a") {
			t.Errorf("%s: %v, %s", name, healthy, out.String())
		}
	}
}
