package proxy

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	dial "holdfast/backend/client"
	"holdfast/backend/netio/pace"
	"holdfast/backend/netio/portcheck"
	"holdfast/backend/protocol"
	"holdfast/election/topology"
)

// The sentinels cannot see that a master is cut off from the proxies only. So when requests wait for the
// master and no reply comes, the proxy checks the master's data port with new connections. While these fail
// too, it reports that to the sentinels, with the nodes that it does reach. The sentinels decide.

// The time between two looks at the requests that wait for the master.
const (
	reachLook     = 250 * time.Millisecond
	reachLookIdle = time.Second
)

// masterReach is the goroutine that does so.
type masterReach struct {
	proxy   *Proxy
	name    string // of this proxy, for the operator
	reports sync.WaitGroup
}

// watchMasterReach runs until the proxy stops.
func (p *Proxy) watchMasterReach() {
	host, _ := os.Hostname()
	r := masterReach{proxy: p, name: fmt.Sprintf("%s:%d pid %d", host, p.cfg.Port, os.Getpid())}
	defer r.reports.Wait()
	ctx, cancel := p.untilStop()
	defer cancel()
	for {
		period := reachLook
		if p.rests() {
			period = reachLookIdle
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pace.Until(period)):
		}
		if t := p.watch.Current(); t != nil && t.Serves() && r.inDoubt(t) {
			r.followOutage(ctx, t)
		}
	}
}

// inDoubt reports whether the proxy has a reason to check the master.
func (r *masterReach) inDoubt(t *topology.Topology) bool {
	p := r.proxy
	return p.unreached(t.Master.Addr) != nil || p.unanswered(t) != nil || !p.rests() && p.sumLoops((*loop).stalledUpstreams) > 0
}

// followOutage checks the master of t until it answers or is replaced.
func (r *masterReach) followOutage(ctx context.Context, t *topology.Topology) {
	p, began := r.proxy, time.Now()
	for now := t; now.Serves() && now.Epoch == t.Epoch; now = p.watch.Current() {
		var others []string
		for _, n := range now.Replicas {
			others = append(others, n.Addr)
		}
		found := portcheck.Check(ctx, t.Master.Addr, others, p.outward)
		if found.Answers || ctx.Err() != nil {
			return
		}
		for _, addr := range p.sentinels.connected() {
			o := protocol.Outage{Witness: r.name, Via: addr, RunID: t.Master.RunID, Epoch: t.Epoch,
				For: time.Since(began), Connects: found.Connects, Reached: found.Reached}
			r.reports.Go(func() { r.report(ctx, o) })
		}
	}
}

// report sends an outage to one sentinel. A report that is lost is replaced by the next one.
func (r *masterReach) report(ctx context.Context, o protocol.Outage) {
	p := r.proxy
	ctx, cancel := context.WithTimeout(ctx, sentinelSilence)
	defer cancel()
	c, err := dial.Dial(ctx, o.Via, dial.Options{User: p.cfg.SentinelUser, Password: p.cfg.SentinelPass, TLS: p.outward})
	if err != nil {
		return
	}
	defer c.Close()
	hello, err := c.Do(ctx, protocol.DeclareArgs()...)
	if err == nil && protocol.TakesOutages(hello) {
		_, _ = c.Do(ctx, o.Args(p.cfg.Group)...)
	}
}

// stalledUpstreams counts the upstreams to the master that have had no reply since the previous call,
// although a request was waiting then. A master that is known to be busy needs no check.
func (l *loop) stalledUpstreams() (stalled int) {
	before := l.waitingHeads
	l.waitingHeads = map[*upstream]uint{}
	if l.busyMaster() != nil {
		return 0
	}
	for _, s := range l.upstreamSets {
		for _, u := range slices.Concat([]*upstream{s.master}, s.dedicated) {
			if !u.leadsToMaster() || u.queue.len() == 0 || u.queue.peek().kind == kindBlocking && u.ready() {
				continue
			}
			if head, waited := before[u]; waited && head == u.queue.head {
				stalled++
			}
			l.waitingHeads[u] = u.queue.head
		}
	}
	return stalled
}
