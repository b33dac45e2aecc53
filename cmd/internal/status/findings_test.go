package status

import (
	"strings"
	"testing"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/view"
	"holdfast/election/topology"
)

func TestStatusNamesConditions(t *testing.T) {
	reported := func(c protocol.Condition) protocol.Conditions { // by way of INFO
		c.Kind, c.Text = "kind", "what:\r\nand why"
		return protocol.ParseConditions(resp.ParseInfo(protocol.Conditions{c}.InfoLines()))
	}
	problem := func(group string) protocol.Conditions {
		return reported(protocol.Condition{Problem: true, Group: group})
	}
	for _, c := range []struct {
		change  func(p *groupStatus)
		want    string
		healthy bool
	}{
		{func(p *groupStatus) { p.nodes[1].Conditions = problem("") }, "problem (kind) from node b: what: and why\n", false},
		{func(p *groupStatus) { p.proxies[0].Conditions = problem("") }, "problem (kind) from proxy p1:", false},
		{func(p *groupStatus) { p.proxies[0].Conditions = reported(protocol.Condition{}) }, "notice (kind) from proxy p1:", true},
		{func(p *groupStatus) {
			p.sentinels[0].Conditions, p.sentinels[1].Conditions = problem("g"), problem("g")
		}, "from sentinel s1, sentinel s2:", false},
		{func(p *groupStatus) { p.sentinels[0].Conditions = problem("other") }, "stable, epoch", true},
		{func(p *groupStatus) {
			p.sentinels[0].Conditions, p.strangers = problem("g"), []*protocol.StrangerError{{Addr: "s1"}}
		}, "notice (other-group) from sentinel s1:", true},
		{func(p *groupStatus) { p.topology.WriteAcks = 1 }, "problem (writes-unconfirmed) from node a:", false},
		{func(p *groupStatus) { p.topology.Reason = "writes wait: b is loading" }, "problem (writes-unconfirmed)", false},
		{func(p *groupStatus) { p.nodes[0].Err = resp.Error("BUSY with a script") }, "problem (master-busy)", false},
		{func(p *groupStatus) { p.nodes[1].Unlinked = time.Second }, "stable, epoch", true},
		{func(p *groupStatus) { p.nodes[1].Unlinked = time.Minute }, "problem (link-down) from node b:", false},
	} {
		p := &groupStatus{
			group:     "g",
			topology:  &topology.Topology{Group: "g", Phase: topology.Stable, Master: topology.Node{Addr: "a"}},
			nodes:     []view.Node{{Addr: "a"}, {Addr: "b", Master: "a"}},
			sentinels: []view.Sentinel{{Addr: "s1"}, {Addr: "s2"}},
			proxies:   []view.Proxy{{Addr: "p1"}, {Addr: "p2"}},
		}
		c.change(p)
		var out strings.Builder
		if healthy := printGroup(&out, p); healthy != c.healthy || !strings.Contains(out.String(), c.want) {
			t.Errorf("want %q and %v, got %v:\n%s", c.want, c.healthy, healthy, out.String())
		}
	}
}
