package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"holdfast/backend/netio/pace"
	"holdfast/backend/protocol"
	"holdfast/proxy/internal/settings"
)

// readiness decides whether a load balancer should send new clients to the proxy (/readyz).
//
// A proxy becomes ready when it has reached a master, so a rolling update stops at the first proxy with a
// wrong address or password. It then stays ready until it is told to stop, or is stranded. All proxies lose
// the master at the same time, and new clients must still reach one that holds their requests.
// With load-balanced, it is also not ready while it is cut off, and QUIT gives the same answer.
type readiness struct {
	proven  atomic.Bool           // the proxy has reached a master
	leaving atomic.Bool           // the proxy was told to stop
	tested  atomic.Pointer[error] // with load-balanced, the latest result of test
}

var (
	errLeaving  = errors.New("the proxy is shutting down")
	errIsolated = errors.New("the proxy is cut off: it reaches neither a majority of the sentinels nor a master whose replicas confirm it")
)

// start repeats the test of a load-balanced proxy in the background, because an event loop must not wait for it.
func (r *readiness) start(p *Proxy) {
	if !p.cfg.LoadBalanced {
		return
	}
	r.tested.Store(new(r.test(p)))
	p.tasks.Go(func(ctx context.Context) {
		for {
			select {
			case <-time.After(pace.Until(protocol.AliveInterval)):
				r.tested.Store(new(r.test(p)))
			case <-ctx.Done():
				return
			}
		}
	})
}

// check returns nil if p is ready, or else the reason why it is not. With load-balanced, it does not block.
func (r *readiness) check(p *Proxy) error {
	switch {
	case !p.cfg.LoadBalanced:
		return r.test(p)
	case r.leaving.Load():
		return errLeaving
	case p.engine.Sessions().IsCutOff():
		return cmp.Or(*r.tested.Load(), errIsolated) // a proxy that has never reached a master knows a better reason
	}
	return *r.tested.Load()
}

// test is the part of check that may connect to the master.
func (r *readiness) test(p *Proxy) error {
	switch stranded := p.monitor.Stranded(); {
	case stranded != nil:
		return stranded
	case r.leaving.Load():
		return errLeaving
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
