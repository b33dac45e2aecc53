package status

import (
	"context"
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
	t, err := o.locate()
	if err == nil {
		t, err = o.complete(t)
	}
	if err != nil {
		return nil, nil, err
	}
	ctx, g := t.loggedIn(ctx), &view.Group{}
	if len(t.state.Sentinels) > 0 && !followsRedisSentinel(ctx, t.proxies, up.Addrs(t.state.Sentinels)) {
		return ctx, &askGroup(ctx, t).Group, nil
	}
	g.Proxies = view.All(t.proxies, func(addr string) view.Proxy { return view.DescribeProxy(ctx, addr) })
	return ctx, g, nil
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
