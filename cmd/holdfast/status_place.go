package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/pflag"

	"holdfast/backend/netio"
	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// proxyFile is where the packages put the proxy's file.
const proxyFile = "/etc/holdfast/proxy.toml"

// groupPlace says where a group is found.
type groupPlace struct {
	dir, file, group   string
	sentinels, proxies []string
	login              loginFlags
}

func (p *groupPlace) register(f *pflag.FlagSet) {
	f.StringVar(&p.dir, "dir", up.Defaults().Dir, "directory of the running group")
	f.StringVar(&p.file, "file", proxyFile, "ask the group of the proxy with this file, if no group runs in the directory")
	f.StringSliceVar(&p.sentinels, "sentinel", nil, "ask these sentinels (host:port) instead")
	p.login.register(f)
	f.StringVar(&p.group, "group", up.Group, "name of the group, with --sentinel")
}

// find returns the parts to ask, and how they are asked.
func (p *groupPlace) find(ctx context.Context, given *pflag.FlagSet) (_ context.Context, group string, _ *up.State, _ error) {
	group, state, access, err := p.parts(given)
	if err == nil {
		state.Proxies = append(state.Proxies, processes(p.proxies)...)
		access, err = p.login.access(access)
	}
	return view.WithAccess(ctx, access), group, state, err
}

// parts returns the sentinels that were named, the group that "holdfast up" runs, or that of a proxy's file, which also
// says how the proxy asks them.
func (p *groupPlace) parts(given *pflag.FlagSet) (group string, _ *up.State, access view.Access, _ error) {
	if len(p.sentinels) > 0 {
		return p.group, &up.State{Sentinels: processes(p.sentinels)}, access, nil
	}
	state, err := up.ReadState(p.dir)
	if err == nil && !given.Changed("file") {
		return up.Group, state, access, nil
	}
	if _, missing := os.Stat(p.file); given.Changed("dir") || errors.Is(missing, fs.ErrNotExist) && !given.Changed("file") {
		return "", nil, access, err
	}
	settings, err := conf.Load[conf.ProxyConfig](p.file, nil)
	if err != nil {
		return "", nil, access, err
	}
	cfg := settings.Config()
	if len(cfg.Sentinels) == 0 {
		return "", nil, access, fmt.Errorf("%s names no sentinels: name them with --sentinel", p.file)
	}
	access.Nodes = view.Login{User: cfg.AuthUser, Password: cfg.AuthPass}
	access.Sentinels = view.Login{User: cfg.SentinelUser, Password: cfg.SentinelPass}
	if cfg.TLS.Outgoing {
		access.TLS, err = netio.ClientTLS(&cfg.TLS)
	}
	return cfg.Group, &up.State{Sentinels: processes(cfg.Sentinels)}, access, err
}
