package monitor

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"holdfast/backend/client"
	"holdfast/backend/netio/pace"
	"holdfast/backend/netio/portcheck"
	"holdfast/backend/protocol"
	"holdfast/election/topology"
	"holdfast/proxy/internal/tasks"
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
	m        *Monitor
	name     string // identifies this proxy in reports
	reports  sync.WaitGroup
	answered time.Time // when a master last passed a test
}

// watchReach periodically checks for signs that the master is unreachable from this proxy, and
// reports outages to the sentinels. It runs until ctx is done.
func (m *Monitor) watchReach(ctx context.Context) {
	host, _ := os.Hostname()
	r := masterReach{m: m, name: fmt.Sprintf("%s:%d id %s", host, m.cfg.Port, m.source.Member.ID)}
	defer r.reports.Wait()
	for {
		period, suspected := reachInterval, suspicion{}
		if m.isIdle() {
			period = idleReachInterval
		}
		select {
		case <-ctx.Done():
			return
		case suspected = <-m.suspect:
		case <-time.After(pace.Until(period)):
		}
		switch t := m.group.Current(); {
		case t == nil || !t.Serves():
		case suspected.epoch > 0 && suspected.epoch == t.Epoch:
			r.followOutage(ctx, t, suspected.since)
		case m.groupTrouble(t) != nil || !m.isIdle() && m.loops.IsStalled():
			r.followOutage(ctx, t, time.Now())
		}
		if t := m.group.Current(); t != nil && t.Serves() {
			m.outage.Store(0)
		}
	}
}

type suspicion struct {
	epoch uint64
	since time.Time
}

// SuspectMaster has the data port of an epoch's master tested, because it has not answered since the given time. It
// does not block, and has no effect during a test.
func (m *Monitor) SuspectMaster(epoch uint64, since time.Time) {
	tasks.TrySend(m.suspect, suspicion{epoch, since})
}

// Unreachable reports whether the master of an epoch has failed this proxy's latest test of its data port.
func (m *Monitor) Unreachable(epoch uint64) bool { return epoch > 0 && m.outage.Load() == epoch }

// followOutage probes the master of the topology t until it answers or is replaced, and reports each
// failed probe to the sentinels.
func (r *masterReach) followOutage(ctx context.Context, t *topology.Topology, began time.Time) {
	m := r.m
	if began.Before(r.answered.Add(portcheck.Timeout)) { // the suspicion has been refuted before
		began = time.Now()
	}
	for now := t; now.Serves() && now.Epoch == t.Epoch; now = m.group.Current() {
		var others []string
		for _, n := range now.Replicas {
			others = append(others, n.Addr)
		}
		found := portcheck.Check(ctx, t.Master.Addr, others, m.nodes.TLS)
		if found.Answers {
			r.answered = time.Now()
		}
		if found.Answers && t.GroupID != "" {
			r.m.source.ForgetNetworkFailure(t.Master.Addr)
		}
		if found.Answers || ctx.Err() != nil {
			return
		}
		m.outage.Store(t.Epoch)
		for _, addr := range m.source.Connected() {
			o := protocol.Outage{Witness: r.name, Via: addr, RunID: t.Master.RunID, Epoch: t.Epoch,
				For: time.Since(began), Connects: found.Connects, DropsLarge: found.DropsLarge, Reached: m.source.Announced(found.Reached...)}
			r.reports.Go(func() { r.report(ctx, o) })
		}
	}
}

// report tells the sentinel at o.Via that this proxy cannot reach the master. Errors are ignored,
// because the next failed probe of the master causes another report.
func (r *masterReach) report(ctx context.Context, o protocol.Outage) {
	m := r.m
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()
	c, err := client.Dial(ctx, o.Via, client.Options{User: m.cfg.SentinelUser, Password: m.cfg.SentinelPass, TLS: m.nodes.TLS, SmallPackets: true})
	if err != nil {
		return
	}
	defer c.Close()
	hello, err := c.Do(ctx, protocol.DeclareArgs()...)
	if err == nil && protocol.TakesOutages(hello) {
		_, _ = c.Do(ctx, o.Args(m.cfg.Group)...)
	}
}
