package status

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"holdfast/backend/protocol"
	"holdfast/cmd/internal/inforce"
	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// Components finds a group as Run does. It returns its components, and a context that logs in to them.
func Components(ctx context.Context, o Options) (context.Context, *view.Group, error) {
	t, err := o.find(ctx)
	if err != nil {
		return nil, nil, err
	}
	ctx, g := t.loggedIn(ctx), &view.Group{}
	if len(t.state.Sentinels) > 0 && !followsRedisSentinel(ctx, t.proxies, up.Addrs(t.state.Sentinels)) {
		g = &askGroup(ctx, t).Group
		return ctx, g, t.checkGroup(g)
	}
	g.Proxies = view.All(t.proxies, func(addr string) view.Proxy { return checkBackEnd(view.DescribeProxy(ctx, addr)) })
	if i := slices.IndexFunc(g.Proxies, func(p view.Proxy) bool { return p.BackEnd == unknownBackEnd }); i >= 0 {
		g.Err = fmt.Errorf("no sentinel has answered the proxy %s, so its back end is unknown: start the sentinels, or name one with --sentinel", g.Proxies[i].Addr)
	}
	return ctx, g, nil
}

// Unseen returns why the result of Components tells nothing about the group or the back end as a whole, or nil.
func Unseen(g *view.Group) error {
	if g.Err != nil || len(g.Sentinels) > 0 {
		return g.Err
	}
	var all []error
	for _, p := range g.Proxies {
		if p.Err == nil {
			return nil
		}
		all = append(all, fmt.Errorf("%s: %w", p.Addr, p.Err))
	}
	return errors.Join(all...)
}

// loggedIn returns a context with the credentials for all components, including this machine's proxy.
func (t target) loggedIn(ctx context.Context) context.Context {
	access := t.access
	access.At = map[string]view.Access{t.ownProxy: t.proxyAccess}
	maps.Copy(access.At, t.access.At)
	return view.WithAccess(ctx, access)
}

// addOtherProxies records the lines that are not in force at the proxies which status has not asked itself.
func (all *findings) addOtherProxies(p *groupStatus) {
	for _, c := range p.proxySettings[min(1, len(p.proxySettings)):] { // the first has reported them in INFO
		var cs protocol.Conditions
		if !slices.ContainsFunc(p.Proxies, func(x view.Proxy) bool { return x.Addr == c.Addr }) {
			cs.NotInForce("", conf.WarningsOf(c.Settings))
		}
		for _, notice := range cs {
			notice.Text = inforce.Printable(notice.Text)
			all.add("proxy "+inforce.Printable(c.Addr), notice)
		}
	}
}
