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

// The sentinels cannot detect that a master is unreachable only from the proxies. So when requests to
// the master get no reply, the proxy tests the master's data port with new connections. As long as
// these tests fail, the proxy reports the outage to the sentinels, along with the nodes that it can
// reach. The sentinels decide whether to fail over.

// Intervals between checks for stalled requests.
const (
	reachInterval     = 250 * time.Millisecond
	idleReachInterval = time.Second
)

// masterReach probes an unresponsive master and reports outages to the sentinels.
type masterReach struct {
	proxy   *Proxy
	name    string // identifies this proxy in reports
	reports sync.WaitGroup
}

// watchMasterReach periodically checks for signs that the master is unreachable from this proxy, and
// reports outages to the sentinels. It runs until the proxy stops.
func (p *Proxy) watchMasterReach() {
	host, _ := os.Hostname()
	r := masterReach{proxy: p, name: fmt.Sprintf("%s:%d pid %d", host, p.cfg.Port, os.Getpid())}
	defer r.reports.Wait()
	ctx, cancel := p.untilStop()
	defer cancel()
	for {
		period := reachInterval
		if p.isIdle() {
			period = idleReachInterval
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

// inDoubt reports whether the master may be unreachable: connecting has failed, polls go unanswered,
// or requests are stalled.
func (r *masterReach) inDoubt(t *topology.Topology) bool {
	p := r.proxy
	return p.unreached(t.Master.Addr) != nil || p.unanswered(t) != nil || !p.isIdle() && p.sumLoops((*loop).stalledUpstreams) > 0
}

// followOutage probes the master of the topology t until it answers or is replaced, and reports each
// failed probe to the sentinels.
func (r *masterReach) followOutage(ctx context.Context, t *topology.Topology) {
	p, began := r.proxy, time.Now()
	for now := t; now.Serves() && now.Epoch == t.Epoch; now = p.watch.Current() {
		var others []string
		for _, n := range now.Replicas {
			others = append(others, n.Addr)
		}
		found := portcheck.Check(ctx, t.Master.Addr, others, p.clientTLS)
		if found.Answers || ctx.Err() != nil {
			return
		}
		for _, addr := range p.source.Connected() {
			o := protocol.Outage{Witness: r.name, Via: addr, RunID: t.Master.RunID, Epoch: t.Epoch,
				For: time.Since(began), Connects: found.Connects, Reached: found.Reached}
			r.reports.Go(func() { r.report(ctx, o) })
		}
	}
}

// report tells the sentinel at o.Via that this proxy cannot reach the master. Errors are ignored,
// because the next failed probe of the master causes another report.
func (r *masterReach) report(ctx context.Context, o protocol.Outage) {
	p := r.proxy
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()
	c, err := dial.Dial(ctx, o.Via, dial.Options{User: p.cfg.SentinelUser, Password: p.cfg.SentinelPass, TLS: p.clientTLS})
	if err != nil {
		return
	}
	defer c.Close()
	hello, err := c.Do(ctx, protocol.DeclareArgs()...)
	if err == nil && protocol.TakesOutages(hello) {
		_, _ = c.Do(ctx, o.Args(p.cfg.Group)...)
	}
}

// stalledUpstreams counts this loop's connections to the master on which a request was waiting at the
// previous call and no reply has arrived since. It skips a master that is known to be busy with a long
// request, which explains the missing replies.
func (l *loop) stalledUpstreams() (stalled int) {
	before := l.waitingHeads
	l.waitingHeads = map[*upstream]uint{}
	for s := range l.pools {
		if s.shard.busyMaster() != nil {
			continue
		}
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
