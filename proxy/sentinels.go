package proxy

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"strings"
	"time"

	dial "holdfast/backend/client"
	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/topology"
)

// staticTopology is the topology of a proxy without sentinels, as its configuration names it.
func staticTopology(cfg *conf.ProxyConfig) *topology.Topology {
	t := &topology.Topology{Phase: topology.Stable, Version: 1, Master: topology.Node{Addr: cfg.Master, Up: true}}
	for _, addr := range cfg.Replicas {
		t.Replicas = append(t.Replicas, topology.Node{Addr: addr, Up: true})
	}
	return t
}

// watchSentinels listens to every sentinel at once. So the proxy hears a change from the first
// that knows it, and does not notice the loss of any one of them.
func (p *Proxy) watchSentinels() {
	p.sentinels.configure(p.cfg.Sentinels)
	p.spawn(p.awaitMajority)
	p.spawn(p.watchMasterReach)
	for _, addr := range p.cfg.Sentinels {
		p.spawn(func() { p.watchSentinel(addr) })
	}
}

// Waits of the connection to a sentinel.
const (
	sentinelSilence = 3 * time.Second // they report every second
	sentinelRetry   = 250 * time.Millisecond
)

// OnSentinels has f called when the configured sentinels are out of date, with the present ones.
// It must be called before Run.
func (p *Proxy) OnSentinels(f func(addrs []string)) { p.onSentinels = f }

// learnSentinels listens to the sentinels that one of them names and that are new.
func (p *Proxy) learnSentinels(from string, names []string) {
	for _, addr := range p.sentinels.heard(from, names) {
		p.spawn(func() { p.watchSentinel(addr) })
	}
	if !p.group.known().Confirmed { // the file must not get the sentinels of another group
		return
	}
	if now := p.sentinels.replacement(); now != nil {
		p.log.Info("the sentinels have changed", "sentinels", strings.Join(now, " "))
		if p.onSentinels != nil {
			p.onSentinels(now)
		}
	}
}

// watchSentinel follows one sentinel until the proxy stops, or the sentinel is gone for good.
func (p *Proxy) watchSentinel(addr string) {
	ctx, cancel := p.untilStop()
	defer cancel()
	for ctx.Err() == nil {
		err := p.followTopology(ctx, addr)
		if ctx.Err() != nil {
			return
		}
		if errors.Is(err, errConnectAgain) {
			continue
		}
		if !isStranger(err) {
			p.group.lost(addr)
		}
		if p.sentinels.lost(addr) {
			p.forgetSentinel(addr)
			return
		}
		if p.setTrouble(addr, err.Error()) {
			p.log.Warn("cannot get the group's topology from sentinel", "sentinel", addr, "err", err)
		}
		select {
		case <-time.After(sentinelRetry):
		case <-ctx.Done():
		}
	}
}

// untilStop returns a context that ends with the proxy, or when the caller calls cancel, which
// it must.
func (p *Proxy) untilStop() (ctx context.Context, cancel context.CancelFunc) {
	ctx, cancel = context.WithCancel(context.Background())
	go func() {
		select {
		case <-p.stop:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// followTopology connects to a sentinel and takes every topology that it reports.
func (p *Proxy) followTopology(ctx context.Context, addr string) error {
	dialCtx, cancel := context.WithTimeout(ctx, sentinelSilence)
	defer cancel()
	c, err := dial.Dial(dialCtx, addr, dial.Options{
		User: p.cfg.SentinelUser, Password: p.cfg.SentinelPass, Timeout: sentinelSilence, TLS: p.outward,
	})
	if err != nil {
		return err
	}
	defer c.Close()
	defer p.setLeaderless(addr, "")
	if _, err := c.Do(ctx, protocol.DeclareArgs()...); c.Broken() != nil { // a user may be allowed only WATCH
		return err
	}
	c.Send(protocol.WatchGroupArgs(p.cfg.Group)...)
	for began := time.Now(); ; {
		v, err := c.Receive(ctx)
		if strings.HasPrefix(v.Text, "ERR No such master") {
			return fmt.Errorf("it does not monitor group %q: see group in the proxy's configuration, and the [[monitor]] tables in the sentinel's", p.cfg.Group)
		}
		if err != nil {
			return err
		}
		t, err := topology.Unmarshal([]byte(v.Text))
		if err != nil {
			return err
		}
		if err := p.noteStranger(addr, p.group.hear(addr, t)); err != nil {
			return err
		}
		if p.setTrouble(addr, "") {
			p.log.Info("connected to sentinel", "sentinel", addr)
		}
		p.setLeaderless(addr, t.Leaderless)
		group := p.group.known()
		if group.has(t) {
			p.learnSentinels(addr, t.Sentinels)
		} else {
			p.sentinels.heard(addr, nil)
		}
		if !(group.Confirmed && group.has(t)) && time.Since(began) > unconfirmedFor {
			return errConnectAgain
		}
	}
}

// logUnreachable logs, once, that a node cannot be reached.
func (p *Proxy) logUnreachable(addr string, err error) {
	if p.setTrouble(addr, err.Error()) {
		p.log.Warn("cannot connect to node", "node", addr, "err", err)
	}
}

func (p *Proxy) logReached(addr string) {
	if p.setTrouble(addr, "") {
		p.log.Info("connected to node", "node", addr)
	}
}

// logLogin logs, once, that a node refuses the proxy's own user.
func (p *Proxy) logLogin(addr, why string) {
	if p.setTrouble("login at "+addr, why) && why != "" {
		p.log.Warn("node refuses the proxy's login: check auth-user and auth-pass", "node", addr, "err", why)
	}
}

// setTrouble notes why a sentinel or a node cannot be reached, "" when it can, and tells
// whether that is new.
func (p *Proxy) setTrouble(addr, why string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	old, known := p.trouble[addr]
	p.trouble[addr] = why
	return !known || (old == "") != (why == "")
}

// setLeaderless notes why no sentinel leads, as the one at addr sees it.
func (p *Proxy) setLeaderless(addr, why string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leaderless[addr] = why
}

func (p *Proxy) forgetSentinel(addr string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.trouble, addr)
	delete(p.leaderless, addr)
}

// whyNotReplaced adds to an error text why the sentinels do not replace the master. Nothing is
// added if only a sentinel says so that was cut off from the others.
func (p *Proxy) whyNotReplaced() (text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for addr, trouble := range p.trouble {
		why, watches := p.leaderless[addr]
		if watches && trouble == "" && why == "" {
			return ""
		}
		if why != "" {
			text = "; " + why
		}
	}
	return text
}

// watchTrouble lists why sentinels and nodes cannot be reached, for error texts.
func (p *Proxy) watchTrouble() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	var all []string
	for addr, why := range p.trouble {
		if why != "" {
			all = append(all, fmt.Sprintf("%s: %s", addr, why))
		}
	}
	if len(all) == 0 {
		return ""
	}
	sort.Strings(all)
	return " (" + strings.Join(all, "; ") + ")"
}
