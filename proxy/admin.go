package proxy

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"holdfast/backend/netio"
	"holdfast/backend/netio/admin"
	"holdfast/election/topology"
)

// startAdmin serves /metrics, /healthz and the live page until Close.
func (p *Proxy) startAdmin() error {
	if p.cfg.Admin == "" {
		return nil
	}
	ln, err := p.listenAdmin()
	if err != nil {
		return fmt.Errorf("cannot serve admin: %w", netio.Advised(err))
	}
	p.admin = ln
	server := admin.Serve(ln, admin.Options{
		Part: "proxy", Metrics: p, Health: func() error { return p.conditions().Err() }, Log: p.log,
		Pages: map[string]http.HandlerFunc{"/{$}": p.serveLivePage, "/live.json": p.serveLive},
	})
	p.spawn(func() {
		<-p.stop
		server.Close()
	})
	return nil
}

// adminAddr begins the name of the admin server's listener among those that a process hands over.
const adminAddr = "admin://"

// listenAdmin listens where admin says. While a proxy is replaced, the previous process still does.
func (p *Proxy) listenAdmin() (net.Listener, error) {
	if p.previous != nil && p.previous.admin != nil {
		defer p.previous.admin.Close()
		ln, err := net.FileListener(p.previous.admin)
		if err != nil || ln.Addr().String() == p.cfg.Admin {
			return ln, err
		}
		ln.Close()
	}
	return net.Listen("tcp", p.cfg.Admin)
}

// health says why requests cannot be served now; nil when they can.
func (p *Proxy) health() error {
	switch t := p.watch.Current(); {
	case t == nil:
		return errors.New("no sentinel has reported a master yet" + p.watchTrouble())
	case !t.Serves() && t.Reason != "":
		return errors.New(t.Reason)
	case !t.Serves():
		return fmt.Errorf("no master serves: group %s is in phase %s", t.Group, t.Phase)
	default:
		if err := p.unreached(t.Master.Addr); err != nil {
			return err
		}
		return p.unanswered(t)
	}
}

// unanswered says that the master leaves the questions of pollReplicas unanswered; nil when it answers. An
// idle proxy notices only so that it was cut off.
func (p *Proxy) unanswered(t *topology.Topology) error {
	const limit = 3 * time.Second
	if silence := p.polled.silence(t.Master.Addr); len(t.Replicas) > 0 && silence > limit {
		return fmt.Errorf("the master %s has not answered for %v", t.Master.Addr, silence.Round(time.Second))
	}
	return nil
}

// unreached says why the master cannot be reached; nil when it can.
func (p *Proxy) unreached(addr string) error {
	p.mu.Lock()
	why := p.trouble[addr]
	p.mu.Unlock()
	if why == "" {
		return nil
	}
	return errors.New(why + p.whyNotReplaced())
}
