package status

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"time"

	"holdfast/cmd/internal/reach"
	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// target holds what is known about the components before any of them is queried.
type target struct {
	group  string
	state  *up.State
	access view.Access // from a proxy's configuration, if one was read

	entrance string // the address that the user has named in place of the group, or ""
	groupID  string // of the entrance's group, if known

	// These proxies describe the back end if it has no Holdfast sentinels.
	proxies     []string
	proxyAccess view.Access
	proxyAdmin  string // the admin address of this machine's proxy, if known

	ownProxy string // address of the proxy whose configuration was read; "" if none was, or it has no TCP port
	required bool   // ownProxy must run: `holdfast serve` starts it, whereas a package installs its file everywhere
}

// find turns whatever the options name into the group, or into the proxies of another back end. It waits up to o.Wait
// for those that are starting.
func (o *Options) find(ctx context.Context) (target, error) {
	began := time.Now()
	t, err := o.awaitTarget(ctx)
	if err == nil {
		t, err = o.complete(t)
	}
	if err != nil {
		return t, err
	}
	return t.enter(ctx, o.waitLeft(began))
}

// awaitTarget is like locate, but waits up to o.Wait for a group that is starting, and may have no files yet.
func (o *Options) awaitTarget(ctx context.Context) (target, error) {
	t, err := o.locate()
	if err == nil {
		return t, nil
	}
	await(ctx, o.Wait, func() error {
		if t, err = o.locate(); errors.Is(err, fs.ErrPermission) || errors.Is(err, errInContainer) || o.FileGiven && !errors.Is(err, fs.ErrNotExist) {
			return nil // waiting does not help
		}
		return err
	})
	return t, err
}

// locate finds the components that the options select.
func (o *Options) locate() (target, error) {
	fromFlags := target{group: o.Group, state: &up.State{Sentinels: processes(o.Sentinels)}, proxies: o.Proxies, entrance: o.Entrance}
	if len(o.Sentinels) > 0 || o.OnlyProxies {
		return fromFlags, nil
	}
	state, err := up.ReadState(o.Dir)
	if dir := o.MachineDir(); err != nil && dir != "" && !o.FileGiven {
		return o.readMachine(dir)
	}
	switch _, missing := os.Stat(o.File); {
	case err == nil && !o.FileGiven:
		access, err := state.Access(o.Dir)
		t := target{group: up.Group, state: state, access: access}
		if proxies, _ := up.Configs[conf.ProxyConfig](o.Dir, conf.Proxy); len(proxies) > 0 {
			t.proxyAdmin = proxies[0].Admin
		}
		return t, err
	case o.DirGiven && err != nil:
		return target{}, err
	case o.FileGiven || !errors.Is(missing, fs.ErrNotExist):
		t, err := o.readProxy(o.File, nil)
		if err != nil && !o.FileGiven { // the packages install an incomplete sample there
			err = reach.ExplainUnit(err)
		}
		return t, err
	case len(o.Proxies) > 0:
		return fromFlags, nil
	}
	return o.locateInContainer(firstProcess(), reach.ExplainUnit(err))
}

// readProxy takes the components, credentials and TLS settings from a proxy's configuration.
func (o *Options) readProxy(file string, flags []string) (t target, _ error) {
	settings, err := conf.Load[conf.ProxyConfig](file, flags)
	if err != nil {
		return t, err
	}
	cfg := settings.Config()
	t = target{group: cfg.Group, state: &up.State{Sentinels: processes(cfg.Sentinels)}, proxies: o.Proxies}
	if t.access, err = view.ProxyAccess(cfg); err != nil {
		return t, err
	}
	if err := t.addProxy(cfg); err != nil && len(cfg.Sentinels) == 0 {
		return t, fmt.Errorf("%s: %w", cmp.Or(file, "the proxy's flags"), err)
	}
	return t, nil
}

// addProxy records the address on this machine of the proxy that cfg configures, and how to log in to it.
func (t *target) addProxy(cfg *conf.ProxyConfig) (err error) {
	t.proxyAccess.Nodes = t.access.Nodes
	if _, password := cfg.Login("", cfg.RequirePass); password != "" {
		t.proxyAccess.Nodes = view.Login{Password: password}
	}
	if cfg.Port == 0 && cfg.TLS.Port != 0 {
		t.proxyAccess.TLS, err = reach.EndpointTLS(cfg.TLS)
	}
	if err != nil {
		return err
	}
	t.ownProxy, t.proxyAdmin = localAddr(cfg), cfg.Admin
	switch {
	case len(t.proxies) > 0:
	case t.ownProxy == "":
		return errors.New("the proxy has no TCP port to query: name another proxy with --proxy")
	default:
		t.proxies = []string{t.ownProxy}
	}
	return nil
}

// localAddr returns the address at which this machine reaches the proxy that cfg configures, or "".
func localAddr(cfg *conf.ProxyConfig) string {
	binds, number := cfg.BindAddrs(), cmp.Or(cfg.Port, cfg.TLS.Port)
	if len(binds) == 0 || number == 0 {
		return ""
	}
	host, port, _ := net.SplitHostPort(binds[0].Join(number))
	switch host {
	case "", "0.0.0.0":
		host = "127.0.0.1"
	case "::":
		host = "::1"
	}
	return net.JoinHostPort(host, port)
}
