package proxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"holdfast/backend/netio"
	"holdfast/backend/netio/resolver"
	"holdfast/backend/netio/unixmsg"
	"holdfast/election/topology"
	"holdfast/proxy/internal/contact"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/monitor"
	"holdfast/proxy/internal/nodeconn"
	"holdfast/proxy/internal/reload"
)

// predecessor is the process that a proxy takes over from.
type predecessor struct {
	reload.Inbox
	version     int             // version of the handover protocol that both processes support; 0 if they share none
	admin       netio.Inherited // the listener of the previous process's admin HTTP server
	reach       reload.Reach
	group       *topology.Topology // of the Holdfast group that the previous process serves, or nil
	sameBackEnd bool               // both processes use the same group or master, or the previous process never found one
}

// TakeOver makes Start inherit the old process's listeners and clients over the given socket. The old
// process calls HandOver.
func (p *Proxy) TakeOver(from *unixmsg.Conn) {
	p.predecessor = &predecessor{Inbox: reload.Inbox{Conn: from}}
}

// inherit receives the listeners, topology, settings and counters of the previous process during a
// reload.
func (p *Proxy) inherit() error {
	if p.predecessor == nil {
		return nil
	}
	var w reload.Welcome
	files, err := p.predecessor.Receive(&w)
	if err != nil {
		return fmt.Errorf("cannot receive the listeners from the previous process: %w", err)
	}
	listeners := map[string]*os.File{}
	for i, addr := range w.Listeners[:min(len(w.Listeners), len(files))] {
		listeners[addr] = files[i]
	}
	if file := listeners[reload.AdminAddr]; file != nil {
		p.predecessor.admin.Add(file)
	}
	delete(listeners, reload.AdminAddr)
	p.engine.Inherit(&w, p.inheritBackEnd(&w), p.cfg.Master != "")
	p.report.History.Inherit(w.History)
	resolver.Default.Seed(w.Hosts)
	p.settings.Add(w.Settings)
	p.server.Inherit(listeners)
	if w.Version == reload.Version {
		p.predecessor.version = w.Version
	}
	return nil
}

// inheritBackEnd takes over the topology and the sentinels known to the previous process, unless the
// new configuration names a different group, cluster or master. It reports whether that process is known to
// have served other data.
func (p *Proxy) inheritBackEnd(w *reload.Welcome) (otherData bool) {
	sameGroup := p.source.InheritCluster(w.Cluster) || p.source.Inherit(w.Group)
	if w.Reach == nil { // the previous process runs an older release that does not report its connectivity; assume that it reaches the master
		p.predecessor.reach = reload.Reach{Master: true, LoggedIn: p.cfg.RequirePass != ""}
		return false
	}
	p.predecessor.reach, p.predecessor.group = *w.Reach, w.Group.Topology
	foundNone := w.Master == "" && w.Cluster == nil && w.Group.Topology == nil && w.Group.Redis == nil
	p.predecessor.sameBackEnd = sameGroup || foundNone || w.Master != "" && w.Master == p.cfg.Master
	return !p.predecessor.sameBackEnd
}

// takeClients tells the previous process that this process is ready to serve, then adopts clients in
// the background until the previous process closes the socket.
func (p *Proxy) takeClients() {
	if p.predecessor == nil {
		close(p.established)
		return
	}
	p.tasks.Go(func(ctx context.Context) {
		<-ctx.Done()
		p.predecessor.Close()
	})
	p.tasks.Go(func(context.Context) {
		defer close(p.established)
		ready := reload.Ready{Version: p.predecessor.version, TakesBatch: true}
		if t := p.watch.Current(); t != nil && t.Serves() {
			ready.Master = t.Master.Addr
		}
		_ = p.predecessor.Send(ready) // fails if that process has exited, and then nothing arrives
		p.engine.Adopt(p.predecessor.Inbox)
	})
}

const (
	probeRetry   = 20 * time.Millisecond
	minReadyWait = 2 * discovery.MajorityWait
	maxReadyWait = 10 * time.Second
)

// successorWait returns how long the new process in a reload may take to reach the master and
// sentinels, or to confirm that it has taken over a client connection. This is hold-timeout, clamped
// between minReadyWait and maxReadyWait.
func (p *Proxy) successorWait() time.Duration {
	return min(max(p.cfg.HoldTimeout, minReadyWait), maxReadyWait)
}

// ownReach tests whether this proxy can reach the master and the sentinels. A failed test connection
// marks the master as unreachable only if it timed out, because a master that refuses new connections
// may still serve existing ones.
func (p *Proxy) ownReach() *reload.Reach {
	err := p.monitor.Probe()
	var netErr net.Error
	silent := errors.As(err, &netErr) && netErr.Timeout()
	return &reload.Reach{Master: p.monitor.Health() == nil && !silent, LoggedIn: err == nil, Sentinel: len(p.source.Connected()) > 0}
}

// awaitReady returns nil once this process can replace the previous one, or the reason why it cannot.
func (p *Proxy) awaitReady() error {
	if p.predecessor == nil {
		return nil
	}
	need, wait := p.predecessor.reach, p.successorWait()
	if !need.Master && p.predecessor.sameBackEnd {
		wait = minReadyWait
	}
	for deadline := time.Now().Add(wait); ; time.Sleep(probeRetry) {
		err, late := p.monitor.Probe(), time.Now().After(deadline)
		switch {
		case p.monitor.LacksOnlyPassword(err) && !need.LoggedIn:
			err = nil
		case nodeconn.RefusesLogin(err):
			return fmt.Errorf("the master refuses the proxy's login: check auth-user and auth-pass: %w", err)
		case p.cfg.Master != "" && monitor.IsWayBack(err, p.predecessor.group):
			// The clients must leave the group before it is fenced, or they would get -READONLY.
			p.log.Warn("the new master still follows the group: requests wait for holdfast promote --back", "master", p.cfg.Master)
			err = nil
		case late && p.sharesOutage():
			err = nil
		}
		if err == nil && need.Sentinel && len(p.cfg.Sentinels) > 0 && len(p.source.Connected()) == 0 {
			err = errors.New("no sentinel reports the topology (the addresses of the master and replicas)" + p.source.ErrorSummary())
		}
		// Without a proof this process counts as cut off, and would flush the caches of the clients that it takes over.
		if err == nil && (late || p.source.Contact.Age(p.watch.Current(), time.Now()) < contact.Limit) {
			return nil
		}
		if late {
			return fmt.Errorf("the new proxy process is not ready to serve after %v: %w", wait, err)
		}
	}
}

// sharesOutage reports whether the previous process cannot use the master either. The lack of a master
// is then no reason to fail the reload.
func (p *Proxy) sharesOutage() bool {
	t := p.watch.Current()
	return p.predecessor.sameBackEnd && (!p.predecessor.reach.Master || t != nil && !t.Serves())
}
