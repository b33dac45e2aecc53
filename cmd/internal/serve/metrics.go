package serve

import (
	"fmt"
	"net"
	"slices"

	"holdfast/conf"
)

// metricsAddr returns the address at which the machine serves the metrics of all components, or "". It is
// reachable from no more networks than the node is.
func (p plan) metricsAddr(c *configs) (string, error) {
	if !p.metrics {
		return "", nil
	}
	for _, kind := range kinds {
		if _, port, _ := net.SplitHostPort(c.admin(kind)); port == "" || port == "0" {
			return "", fmt.Errorf("metrics needs a fixed admin port of each component: remove %s.admin, or give it a port", kind)
		}
	}
	binds := func(host string) bool {
		return slices.ContainsFunc(c.node.BindAddrs(), func(b conf.BindAddr) bool { return b.Host == host })
	}
	switch {
	case !binds("0.0.0.0") && p.outer != "":
		return p.addr(hostOf(c.sentinel.Raft.Listen), metricsPort), nil
	case !binds("0.0.0.0"):
		return p.addr(p.self, metricsPort), nil
	case !binds("::"):
		return p.addr("0.0.0.0", metricsPort), nil
	}
	return p.addr("", metricsPort), nil
}

func (c *configs) admin(kind conf.Part) string {
	return map[conf.Part]string{conf.Node: c.node.Admin, conf.Sentinel: c.sentinel.Admin, conf.Proxy: c.proxy.Admin}[kind]
}

// locateAdmin points the exporter to a component's new process. It reads the same file as that process, because during
// a reload, or on a full disk, the file differs from the applied plan.
func (m *machine) locateAdmin(kind conf.Part) {
	entries, _ := conf.ReadEntries(File(m.plan.dir, kind)) // the component reports the error
	for _, e := range entries {
		if addr, ok := e.Value.(string); ok && e.Key == "admin" {
			m.exporter.SetSource(kind.String(), addr)
		}
	}
}
