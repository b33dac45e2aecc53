package monitor

import (
	"context"
	"errors"
	"slices"
	"time"

	"holdfast/backend/netio/pace"
	"holdfast/backend/netio/resolver"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/nodeconn"
)

// Poll is what a node has answered to a poll. Only Replication is set for a master.
type Poll struct {
	freshness.Replication
	OfReplica   bool
	Lag         time.Duration // the age of the replica's data, if LagKnown
	LagKnown    bool
	RecentUntil time.Time // until then, the replica's data is certain to be within max-replica-lag
	Health      freshness.Health
	Recovered   bool // the replica serves reads again
}

// poller asks a shard's master and then each replica for its replication state, and tells the loops how old
// each replica's data is and whether it should get reads. A node that hangs does not delay the queries
// to the others. The fields from fastPeriod on belong to the goroutine of run.
type poller struct {
	m            *Monitor
	shard        topology.Watch
	stop         context.CancelFunc
	readsWanted  chan struct{} // see Monitor.WantReads
	readsStalled chan string   // see Monitor.NoteStall

	fastPeriod time.Duration // poll interval while replicas serve reads
	nodes      map[string]*polledNode
	answers    chan pollAnswer

	lags       freshness.LagTracker
	masterTook time.Duration // round-trip time of the master's last poll
	masterLost bool          // the master did not answer the last poll
	readsAt    time.Time     // when an event loop last reported reads that replicas could serve
}

type polledNode struct {
	link       *nodeconn.Conn // connection to the node; while asking is true, only the goroutine that runs the poll may use it
	zone       string         // owned like link
	zoneAt     time.Time      // when the node was last asked for its zone; owned like link
	asking     bool
	slowness   freshness.Slowness
	completeAt time.Time        // the replica has all the data that the master had at this time
	health     freshness.Health // the replica's health at the last poll that could determine it
}

type pollAnswer struct {
	freshness.Replication
	err error
}

// heard reports whether the node replied to the poll. An error reply counts, because a node may deny
// INFO to the proxy's own user and still serve clients.
func (a *pollAnswer) heard() bool {
	_, replied := errors.AsType[resp.Error](a.err)
	return a.err == nil || replied
}

const (
	fastPoll    = 250 * time.Millisecond
	slowPoll    = time.Second // poll interval while the results are needed only for metrics
	pollTimeout = 750 * time.Millisecond
)

func (m *Monitor) startPoller() *poller {
	ctx, stop := context.WithCancel(m.tasks.Context())
	o := &poller{
		m: m, stop: stop, readsWanted: make(chan struct{}, 1), readsStalled: make(chan string, 1),
		fastPeriod: min(max(m.cfg.MaxReplicaLag/4, 50*time.Millisecond), fastPoll), nodes: map[string]*polledNode{}, answers: make(chan pollAnswer),
	}
	m.tasks.Go(func(context.Context) { o.run(ctx) })
	return o
}

// run polls the nodes of the shard until ctx is done.
func (o *poller) run(ctx context.Context) {
	defer o.keepOnly(nil)
	ticker := pace.NewTimer(o.fastPeriod)
	defer ticker.Stop()
	t, changed := o.shard.Next()
	o.beginRound(ctx, t) // Follow may have set the first topology already, and reads may be waiting for the result
	for {
		select {
		case <-ticker.C:
			o.beginRound(ctx, t)
		case <-changed:
			t, changed = o.shard.Next()
			o.beginRound(ctx, t)
		case <-o.readsWanted:
			o.readsAt = time.Now()
			o.beginRound(ctx, t)
		case addr := <-o.readsStalled:
			if n := o.nodes[addr]; n != nil {
				n.slowness.NoteStall(time.Now())
			}
		case a := <-o.answers:
			o.take(ctx, t, a)
		case <-ctx.Done():
			return
		}
		ticker.SetPeriod(o.period())
	}
}

func (o *poller) period() time.Duration {
	switch {
	case time.Since(o.readsAt) < idleAfter:
		return o.fastPeriod
	case o.m.isIdle() && !o.masterLost:
		return idlePollInterval / 2
	}
	return slowPoll
}

// beginRound starts a round of polls with the master. The replicas are polled after the master has
// answered, so that an up-to-date replica has reached the offset that the master reported. If the
// master's previous poll is still unanswered, the replicas are polled immediately.
func (o *poller) beginRound(ctx context.Context, t *topology.Topology) {
	prefetchNodes(t)
	if t == nil || len(t.Replicas) == 0 {
		o.keepOnly(nil)
		return
	}
	o.keepOnly(append([]topology.Node{t.Master}, t.Replicas...))
	if n := o.nodes[t.Master.Addr]; n != nil && n.asking {
		o.ask(ctx, t.Replicas...)
	}
	o.ask(ctx, t.Master)
}

// prefetchNodes keeps the host names of all nodes in the DNS cache, including nodes that no client has
// needed yet.
func prefetchNodes(t *topology.Topology) {
	if t == nil {
		return
	}
	resolver.Default.Prefetch(t.Master.Addr)
	for _, r := range t.Replicas {
		resolver.Default.Prefetch(r.Addr)
	}
}

// keepOnly disconnects from and forgets every node that is not in the given list, unless a poll of
// that node is in progress.
func (o *poller) keepOnly(nodes []topology.Node) {
	for addr, n := range o.nodes {
		if !n.asking && !slices.ContainsFunc(nodes, func(x topology.Node) bool { return x.Addr == addr }) {
			n.link.Close()
			delete(o.nodes, addr)
		}
	}
}

// ask polls each of the nodes that has no poll outstanding.
func (o *poller) ask(ctx context.Context, nodes ...topology.Node) {
	for _, x := range nodes {
		n := o.nodes[x.Addr]
		if n == nil {
			n = &polledNode{link: o.m.nodes.To(x.Addr, o.m.nodes.Own)}
			o.nodes[x.Addr] = n
		}
		if n.asking {
			continue
		}
		n.asking = true
		o.m.tasks.Go(func(context.Context) {
			select {
			case o.answers <- o.m.askReplication(ctx, n):
			case <-ctx.Done():
				n.link.Close()
			}
		})
	}
}

// zonePoll is how often a proxy with a zone asks each node for its own.
const zonePoll = 2 * time.Second

func (m *Monitor) askReplication(ctx context.Context, n *polledNode) (a pollAnswer) {
	node := n.link
	a.Addr = node.Addr
	connecting, cancel := context.WithTimeout(ctx, max(m.cfg.ConnectTimeout, pollTimeout))
	defer cancel()
	if a.err = node.Connect(connecting); a.err != nil {
		return a
	}
	asking, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	began := time.Now()
	v, err := node.Do(asking, "INFO", "replication")
	m.source.NotePoll(node.Addr, v.Text, began)
	m.nodes.Version.NotePoll(v.Text)
	a = pollAnswer{freshness.ParseReplication(v.Text), err}
	a.Addr, a.At, a.RTT = node.Addr, began, time.Since(began)
	if a.heard() || a.RTT > pollTimeout/2 { // a poll that times out shows a slow link too
		m.RoundTrips.Note(a.Addr, a.RTT)
	}
	if err == nil && m.cfg.Zone != "" && time.Since(n.zoneAt) > zonePoll {
		if v, err := node.Do(asking, "INFO", "server"); err == nil { // Redis 6 takes only one section at a time
			n.zone, n.zoneAt = resp.ParseInfo(v.Text)["availability_zone"], began
		}
	}
	a.Zone = n.zone
	return a
}

func (o *poller) take(ctx context.Context, t *topology.Topology, a pollAnswer) {
	n := o.nodes[a.Addr]
	defer func() { n.asking = false }() // cleared last; otherwise a master that is also listed as a replica would be polled again at once, endlessly
	if t == nil || a.Addr != t.Master.Addr {
		o.takeReplica(n, a)
		return
	}
	o.masterLost = !a.heard()
	o.m.noteMaster(a.Addr, a.heard())
	if a.heard() {
		o.masterTook = a.RTT
	}
	if a.Role == "master" || a.LinkUp { // ignore the offset of a master that has restarted or is being replaced
		o.lags.NoteMaster(a.Replication)
	}
	if a.heard() {
		o.m.publish(Poll{Replication: a.Replication})
	}
	o.ask(ctx, t.Replicas...)
}

func (o *poller) takeReplica(n *polledNode, a pollAnswer) {
	lag, known := o.lags.Lag(a.Replication)
	s := o.judge(n, a)
	returns := s == freshness.Healthy && n.health > freshness.Healthy
	if s != freshness.Unchecked && s != n.health {
		n.health = s
		o.logChange(a.Addr, s, returns)
	}
	if !a.heard() {
		a.RTT = 0
	}
	until := o.lags.CompleteAt(a.Replication).Add(o.maxLag())
	o.m.publish(Poll{Replication: a.Replication, OfReplica: true, Lag: lag, LagKnown: known, RecentUntil: until, Health: s, Recovered: returns})
}

// maxLag returns max-replica-lag, or the least lag that the polls can prove.
func (o *poller) maxLag() time.Duration { return max(o.m.cfg.MaxReplicaLag, 2*o.fastPeriod) }

// judge updates a replica's latency and lag tracking with the poll result a, and returns the replica's
// health.
func (o *poller) judge(n *polledNode, a pollAnswer) freshness.Health {
	n.slowness.Observe(a.RTT, o.masterTook, time.Now())
	if at := o.lags.CompleteAt(a.Replication); at.After(n.completeAt) {
		n.completeAt = at
	}
	s := freshness.Healthy
	if a.ReplID != "" {
		s = o.lags.Health(n.completeAt, o.maxLag())
	}
	switch {
	case !a.heard():
		return freshness.Silent
	case s == freshness.Healthy && n.slowness.IsSlow:
		return freshness.Slow
	}
	return s
}

func (o *poller) logChange(addr string, s freshness.Health, returns bool) {
	if time.Since(o.readsAt) > idleAfter {
		return // no recent read could have used a replica, so the change of health is not worth logging
	}
	var cs protocol.Conditions
	s.Report(&cs, addr)
	for _, c := range cs {
		o.m.log.Warn(c.Text)
	}
	if returns {
		o.m.log.Info("replica has recovered and serves reads again", "node", addr)
	}
}
