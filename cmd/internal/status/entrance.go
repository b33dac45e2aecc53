package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// Every tool reports on a group from its sentinels, whichever address the user has named. Files and flags name the
// sentinels directly. Any other address is an entrance, which is asked for them:
//
//  1. An entrance to a Holdfast group never stands in for it: the tool reaches the sentinels, or fails.
//  2. The sentinels must have the entrance's group. An address such as 127.0.0.1 may mean another one here.
//  3. The login travels without TLS only if both the user's connection and the group do without it.
//
// A proxy in front of another back end leads to no sentinels, and describes that back end itself.

var errUndecided = errors.New("no server has told what is behind it")

// enter adds the sentinels to a target that has only entrances. It waits up to timeout for one that is starting.
func (t target) enter(ctx context.Context, timeout time.Duration) (target, error) {
	if len(t.state.Sentinels) > 0 {
		return t, nil
	}
	ctx = view.WithAccess(ctx, t.proxyAccess)
	var all []view.Entrance
	ask := func() error {
		all = view.All(t.proxies, func(addr string) view.Entrance { return view.AskEntrance(ctx, addr) })
		if !slices.ContainsFunc(all, isDecided) {
			return errUndecided
		}
		return nil
	}
	if ask() != nil {
		_ = await(ctx, timeout, ask) // the report tells what is wrong with each
	}
	if i := slices.IndexFunc(all, func(e view.Entrance) bool { return len(e.Sentinels) > 0 }); i >= 0 {
		return t.through(all[i])
	}
	if i := slices.IndexFunc(all, func(e view.Entrance) bool { return e.BackEnd == holdfastBackEnd }); i >= 0 {
		return t, fmt.Errorf("proxy %s: %w", all[i].Addr, errNoSentinels)
	}
	return t, nil
}

// isDecided reports whether an entrance knows its group or its back end.
func isDecided(e view.Entrance) bool {
	return len(e.Sentinels) > 0 || e.BackEnd != "" && e.BackEnd != unknownBackEnd
}

// through returns the target with the group of an entrance.
func (t target) through(e view.Entrance) (target, error) {
	own, sentinels := t.proxyAccess.For(e.Addr), strings.Join(e.Sentinels, ",")
	hasLogin := t.access.Nodes.Password+t.access.Sentinels.Password != ""
	switch t.access.TLS = cmp.Or(t.access.TLS, own.TLS); {
	case e.TLS && t.access.TLS == nil:
		return t, fmt.Errorf("cannot see the group of %s from here, because its sentinels and nodes use TLS: run the command on a machine "+
			"of the group, or give --sentinel %s with --tls-group-ca, or with --tls and its files", e.Addr, sentinels)
	case !e.TLS && t.access.TLS != nil && hasLogin:
		return t, fmt.Errorf("cannot see the group of %s from here, because its sentinels and nodes do not use TLS: run the command on a machine "+
			"of the group or, if the network can be trusted with the password, give --sentinel %s without the TLS flags", e.Addr, sentinels)
	case !e.TLS:
		t.access.TLS = nil
	}
	state := up.State{Sentinels: processes(e.Sentinels), Proxies: slices.Clone(t.state.Proxies)}
	if e.Kind != conf.Proxy {
		state.Proxies = slices.DeleteFunc(state.Proxies, func(p up.Process) bool { return p.Addr == e.Addr })
	}
	t.state, t.proxies = &state, nil
	t.group, t.groupID, t.entrance = cmp.Or(e.Group, t.group), e.GroupID, e.Addr
	return t, nil
}

// checkGroup returns an error if the sentinels have answered for another group than the entrance's.
func (t target) checkGroup(g *view.Group) error {
	if g.Err != nil || t.groupID == "" || g.Topology.GroupID == t.groupID {
		return nil
	}
	return fmt.Errorf("%s belongs to the group with the id %s, but its sentinels' addresses (%s) lead from here to another group: "+
		"run the command on a machine of the group, or name its sentinels with --sentinel", t.entrance, t.groupID, strings.Join(up.Addrs(t.state.Sentinels), ", "))
}

// askProxyBeside queries the proxy on the machine of a named node or sentinel, as that machine's directory would. It
// leaves out a proxy that does not answer, because its port may be open only to applications.
func askProxyBeside(ctx context.Context, g *view.Group, entrance string) []view.Proxy {
	addr := g.ProxyBeside(ctx, entrance)
	if addr == "" {
		return nil
	}
	if p := tryProxy(ctx, addr); p.Err == nil {
		return []view.Proxy{p}
	}
	return nil
}
