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
	if slices.ContainsFunc(c.node.BindAddrs(), func(b conf.BindAddr) bool { return b.Host == "0.0.0.0" }) {
		return p.addr("", metricsPort), nil
	}
	return p.addr(p.self, metricsPort), nil
}

func (c *configs) admin(kind conf.Part) string {
	return map[conf.Part]string{conf.Node: c.node.Admin, conf.Sentinel: c.sentinel.Admin, conf.Proxy: c.proxy.Admin}[kind]
}

// exportMetrics applies cfg to the exporter. A running node or sentinel keeps its admin address, so only the
// components in renewed are looked for at their new one. The others follow in start.
func (m *machine) exportMetrics(cfg *configs, renewed ...conf.Part) error {
	m.written.Store(cfg)
	for _, kind := range renewed {
		m.exporter.SetSource(kind.String(), cfg.admin(kind))
	}
	return m.exporter.Listen(cfg.metrics)
}
