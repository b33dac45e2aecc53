package proxy

import (
	"cmp"
	"context"
	"fmt"
	"net"

	"github.com/prometheus/client_golang/prometheus"

	"holdfast/backend/netio"
	"holdfast/backend/netio/admin"
)

// startAdmin starts the HTTP server for /metrics, /healthz and the status page. It runs until the
// proxy stops.
func (p *Proxy) startAdmin() error {
	if p.cfg.Admin == "" {
		return nil
	}
	ln, err := p.listenAdmin()
	if err != nil {
		return fmt.Errorf("cannot serve admin HTTP requests (/metrics, /healthz): %w", netio.Advised(err))
	}
	p.admin = ln
	page := p.report.Page()
	p.tasks.Go(page.Record)
	server := admin.Serve(ln, admin.Options{
		Part: "proxy", Metrics: page.WithVerdicts(p), Health: func() error { return cmp.Or(p.monitor.Stranded(), p.report.Conditions().Err()) }, Log: p.log,
		Ready:   func() error { return p.readiness.check(p) },
		Primary: func() error { return p.readiness.checkPrimary(p) },
		Live:    p.monitor.Stranded,
		Pages:   page.Routes(),
	})
	p.tasks.Go(func(ctx context.Context) {
		<-ctx.Done()
		server.Close()
	})
	return nil
}

// listenAdmin listens on the admin address. During a reload it reuses the previous process's listener.
func (p *Proxy) listenAdmin() (net.Listener, error) {
	if p.predecessor != nil {
		return p.predecessor.admin.Listen("tcp", p.cfg.Admin)
	}
	return new(netio.Inherited).Listen("tcp", p.cfg.Admin)
}

// Describe implements prometheus.Collector.
func (p *Proxy) Describe(ch chan<- *prometheus.Desc) { p.report.Describe(ch) }

// Collect implements prometheus.Collector.
func (p *Proxy) Collect(ch chan<- prometheus.Metric) {
	p.report.Collect(ch)
	admin.Metrics(ch).Certificates(&p.certificates)
}
