package view

import (
	"context"
	"slices"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/conf"
)

// AskTimings gets the timings of the group's other proxies through one of g.Proxies, for Judge. Like inforce.Proxies, it
// dials no address that a proxy has announced.
func (g *Group) AskTimings(ctx context.Context) {
	i := slices.IndexFunc(g.Proxies, func(p Proxy) bool { return p.Timings != nil })
	if i < 0 {
		return
	}
	v, err := Do(ctx, conf.Proxy, g.Proxies[i].Addr, "HOLDFAST.TIMINGS")
	if g.otherTimings = map[string]protocol.Timings{}; err != nil {
		g.otherTimings["(others)"] = nil
	}
	for name, reply := range v.Pairs() {
		if name != v.Elems[0].Text && !slices.ContainsFunc(g.Proxies, func(p Proxy) bool { return p.Addr == name }) { // the asked proxy comes first
			g.otherTimings[name] = protocol.ParseTimings(resp.ParseInfo(reply.Text))
		}
	}
}
