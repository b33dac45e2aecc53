package proxy

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"holdfast/proxy/internal/settings"
)

// readiness decides whether a load balancer should send new clients to the proxy (/readyz).
//
// A proxy becomes ready when it has reached a master, so a rolling update stops at the first proxy with a
// wrong address or password. It then stays ready until it is told to stop, or is stranded. All proxies lose
// the master at the same time, and new clients must still reach one that holds their requests.
type readiness struct {
	proven  atomic.Bool // the proxy has reached a master
	leaving atomic.Bool // the proxy was told to stop
}

// check returns nil if p is ready, or else the reason why it is not.
func (r *readiness) check(p *Proxy) error {
	switch stranded := p.monitor.Stranded(); {
	case stranded != nil:
		return stranded
	case r.leaving.Load():
		return errors.New("the proxy is shutting down")
	case r.proven.Load():
		return nil
	case p.predecessor != nil && p.watch.Current() != nil: // a reload has tested the connections already
		return nil
	}
	select {
	case <-p.established:
	default:
		if p.predecessor == nil { // during a reload, the client ports are open throughout
			return errors.New("the proxy is starting")
		}
	}
	if err := p.monitor.Probe(); err != nil && !p.monitor.LacksOnlyPassword(err) {
		return fmt.Errorf("the proxy has not reached a master yet: %w", err)
	}
	r.proven.Store(true)
	return nil
}

// checkPrimary returns nil if p is ready, and its group is known to be the primary (/primary). It waits briefly for the
// master's report, which is on its way after a reload.
func (r *readiness) checkPrimary(p *Proxy) error {
	const patience = 500 * time.Millisecond
	if err := r.check(p); err != nil {
		return err
	}
	for began := time.Now(); ; time.Sleep(patience / 20) {
		err := p.settings.Site.CheckPrimary(p.monitor.Health())
		if !errors.Is(err, settings.ErrSiteUnknown) || time.Since(began) > patience {
			return err
		}
	}
}

// linger fails /readyz and keeps serving for shutdown-delay, so that a load balancer stops sending
// clients before the ports close.
func (p *Proxy) linger() {
	p.readiness.leaving.Store(true)
	if p.cfg.ShutdownDelay == 0 {
		return
	}
	p.log.Info("Shutting down after shutdown-delay. Until then the proxy serves, and /readyz fails", "delay", p.cfg.ShutdownDelay.String())
	select {
	case <-time.After(p.cfg.ShutdownDelay):
	case <-p.server.Done():
	}
}
