package view

import (
	"context"
	"net"
	"slices"

	"holdfast/backend/client"
	"holdfast/backend/netio/resolver"
	"holdfast/backend/protocol"
	"holdfast/conf"
)

// Entrance is a server that the user has named in place of its group, with what it tells about that group.
type Entrance struct {
	Addr    string
	Err     error
	Kind    conf.Part // 0 if the server is no component of Holdfast
	BackEnd string    // of a proxy

	protocol.Whereabouts // a sentinel names only itself, and its group only if it has just one
}

// AskEntrance finds out which component is at addr, and where its sentinels are. It logs in as to a node or a proxy.
func AskEntrance(ctx context.Context, addr string) Entrance {
	e := Entrance{Addr: addr}
	e.Err = ask(ctx, addr, func(ctx context.Context, c *client.Conn) error {
		info, err := InfoOf(ctx, c, "INFO", protocol.ProxySection) // a proxy would pass any other section on to its master
		if e.BackEnd = info["backend"]; e.BackEnd != "" {
			e.Kind, e.Whereabouts = conf.Proxy, protocol.ParseWhereabouts(info)
			return nil
		}
		if err == nil {
			info, err = InfoOf(ctx, c, "INFO")
		}
		switch {
		case info["holdfast_raft_id"] != "":
			e.Kind, e.Sentinels, e.TLS = conf.Sentinel, []string{addr}, accessOf(ctx).For(addr).TLS != nil
			e.Group = Sentinel{Groups: groupNames(info)}.SoleGroup()
		case info["holdfast_version"] != "":
			e.Kind, e.Whereabouts = conf.Node, protocol.ParseWhereabouts(info)
		}
		return err
	})
	return e
}

// SoleGroup returns the name of the group that the sentinel monitors, or "" unless there is exactly one.
func (s Sentinel) SoleGroup() string {
	if len(s.Groups) != 1 {
		return ""
	}
	return s.Groups[0]
}

// ProxyBeside returns the address of a proxy of g that runs on the host of addr, or "". The sentinels take the host of
// a token's proxy from its connection, so a token's holder elsewhere cannot attract the login. With TLS the result is
// always "", because they list a proxy's plain port.
func (g *Group) ProxyBeside(ctx context.Context, addr string) string {
	host, _, err := net.SplitHostPort(addr)
	if err != nil || accessOf(ctx).TLS != nil {
		return ""
	}
	names := append([]string{host}, resolver.Default.Known()[host]...)
	for _, listed := range g.Judge().Upgrade.Proxies {
		for _, proxy := range listed.Addrs {
			if at, _, err := net.SplitHostPort(proxy); err == nil && slices.Contains(names, at) {
				return proxy
			}
		}
	}
	return ""
}
