package proxy

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"holdfast/backend/netio/pace"
	"holdfast/backend/protocol"
	"holdfast/proxy/internal/proxysession"
	"holdfast/proxy/internal/settings"
)

// readiness decides whether a load balancer should send new clients to the proxy (/readyz).
//
// A proxy becomes ready when it has reached a master, so a rolling update stops at the first proxy with a
// wrong address or password. It then stays ready until it is told to stop, or is stranded. All proxies lose
// the master at the same time, and new clients must still reach one that holds their requests.
// A proxy that protects clients (package proxysession) is also not ready while it is cut off.
type readiness struct {
	proven  atomic.Bool           // the proxy has reached a master
	leaving atomic.Bool           // the proxy was told to stop
	tested  atomic.Pointer[error] // with a balanced session, the latest result of test
}

var (
	errLeaving  = errors.New("the proxy is shutting down")
	errIsolated = errors.New("the proxy is cut off: it reaches neither a majority of the sentinels nor a master whose replicas confirm it")
)

// start repeats the test in the background if QUIT needs it, because an event loop must not wait for it.
func (r *readiness) start(p *Proxy) {
	if p.engine.Sessions().Scope == proxysession.NoClients {
		return
	}
	r.tested.Store(new(r.test(p)))
	p.tasks.Go(func(ctx context.Context) {
		starting := p.established
		for {
			select {
			case <-starting:
				starting = nil
			case <-time.After(pace.Until(protocol.AliveInterval)):
			case <-ctx.Done():
				return
			}
			r.tested.Store(new(r.test(p)))
		}
	})
}

// check returns nil if p is ready, or else the reason why it is not.
func (r *readiness) check(p *Proxy) error { return r.judge(p, r.test(p)) }

// checkLatest is like check, but does not block. The proxy must have a balanced session.
func (r *readiness) checkLatest(p *Proxy) error {
	if r.leaving.Load() {
		return errLeaving
	}
	return r.judge(p, *r.tested.Load())
}

func (r *readiness) judge(p *Proxy, tested error) error {
	if tested == nil && p.engine.Sessions().IsCutOff() { // a proxy that has never reached a master knows a better reason
		return errIsolated
	}
	return tested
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
