package reach

import (
	"context"

	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// Endpoint is for a tool that reaches the whole group through a proxy. If s is a node or a sentinel, it returns the
// proxy on the same machine. If s is neither, or that proxy is not found, it returns s, whose reply tells the user so.
func (f *Flags) Endpoint(ctx context.Context, s Server) Server {
	if s.port != nil {
		return f.ownEndpoint(ctx, s)
	}
	ctx = view.WithAccess(ctx, view.Access{Nodes: s.Login, Sentinels: s.Login, TLS: s.TLS})
	e := view.AskEntrance(ctx, s.Addr)
	if e.Kind == conf.Proxy || e.TLS || len(e.Sentinels) == 0 {
		return s
	}
	g := view.AskGroup(ctx, e.Group, nil, e.Sentinels)
	if addr := g.ProxyBeside(ctx, s.Addr); addr != "" {
		s.Addr = addr
	}
	return s
}

// ownEndpoint is Endpoint for a component of this machine's group.
func (f *Flags) ownEndpoint(ctx context.Context, s Server) Server {
	m, _ := f.machine()
	if m == nil || s.port.kind == conf.Proxy {
		return s
	}
	n := s.typed
	n.port = ""
	if proxy, err := f.resolve(ctx, m, n, conf.Proxy, f.Port); err == nil && proxy.port != nil {
		return proxy
	}
	return s
}
