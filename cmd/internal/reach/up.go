package reach

import (
	"cmp"
	"fmt"
	"path/filepath"

	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
)

// readUp is readMachine for the directory of a running holdfast up.
func readUp(dir string) (_ *machine, err error) {
	proxies, errProxy := up.Configs[conf.ProxyConfig](dir, conf.Proxy)
	nodes, errNode := up.Configs[conf.NodeConfig](dir, conf.Node)
	sentinels, errSentinel := up.Configs[conf.SentinelConfig](dir, conf.Sentinel)
	if err := cmp.Or(errProxy, errNode, errSentinel); err != nil || len(proxies) == 0 {
		return nil, fmt.Errorf("cannot use the files of holdfast up in %s: %v; restart it, or name its port with -p instead of --dir", dir, err)
	}
	m := &machine{command: "up", group: up.Group, admin: proxies[0].Admin}
	m.dir, _ = filepath.Abs(dir)
	if m.access, err = view.ProxyAccess(proxies[0]); err != nil {
		return nil, err
	}
	for _, c := range proxies {
		login := m.access.Nodes
		if c.RequirePass != "" {
			login = view.Login{Password: c.RequirePass}
		}
		m.add(conf.Proxy, &c.Common, login)
	}
	for _, c := range nodes {
		m.add(conf.Node, &c.Common, m.access.Nodes)
	}
	for _, c := range sentinels {
		m.add(conf.Sentinel, &c.Common, m.access.Sentinels)
	}
	return m, nil
}
