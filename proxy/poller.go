package proxy

import (
	"context"
	"errors"
	"slices"
	"time"

	"holdfast/backend/netio/pace"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/topology"
)

// poller asks the master and then each replica for its replication state, and tells the loops how old
// each replica's data is and whether it should get reads. A node that hangs does not delay the questions
// to the others. All fields belong to the goroutine of run.
type poller struct {
	p       *Proxy
	often   time.Duration // between two rounds while reads depend on them
	nodes   map[string]*polledNode
	answers chan pollAnswer

	lags       lagTracker
	masterTook time.Duration // for its last answer
	masterLost bool          // it did not answer the last question
	readsAt    time.Time     // when a loop last had reads for replicas
}

type polledNode struct {
	link       nodeLink // belongs to the question while asking is set
	asking     bool
	slowness   slowness
	completeAt time.Time // it has all that the master had at this time
	standing   standing  // the last one other than unchecked
}

type pollAnswer struct {
	replicationState
	err error
}

// heard reports whether the node replied. It may refuse INFO to the proxy's own user, and serve clients.
func (a *pollAnswer) heard() bool {
	_, replied := errors.AsType[resp.Error](a.err)
	return a.err == nil || replied
}

const (
	pollOften    = 250 * time.Millisecond
	pollSeldom   = time.Second // when only metrics need the answers
	pollPatience = 750 * time.Millisecond
)

// pollReplicas polls until the proxy stops.
func (p *Proxy) pollReplicas() {
	ctx, cancel := p.untilStop()
	defer cancel()
	often := min(max(p.cfg.MaxReplicaLag/4, 50*time.Millisecond), pollOften)
	o := &poller{p: p, often: often, nodes: map[string]*polledNode{}, answers: make(chan pollAnswer)}
	defer o.keepOnly(nil)
	o.run(ctx)
}

func (o *poller) run(ctx context.Context) {
	ticker := pace.NewTimer(o.often)
	defer ticker.Stop()
	t, changed := o.p.watch.Next()
	for {
		select {
		case <-ticker.C:
			o.beginRound(ctx, t)
		case <-changed:
			t, changed = o.p.watch.Next()
			o.beginRound(ctx, t)
		case <-o.p.readsWanted:
			o.readsAt = time.Now()
			o.beginRound(ctx, t)
		case addr := <-o.p.readsStalled:
			if n := o.nodes[addr]; n != nil {
				n.slowness.add(slowScore, time.Now())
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
	case time.Since(o.readsAt) < restAfter:
		return o.often
	case o.p.rests() && !o.masterLost:
		return restLook / 2
	}
	return pollSeldom
}

// beginRound asks the master. The replicas are asked after its answer, so that those which keep up have
// reached its offset, or at once if it still owes the last answer.
func (o *poller) beginRound(ctx context.Context, t *topology.Topology) {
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

// keepOnly forgets all other nodes, unless they are being asked.
func (o *poller) keepOnly(nodes []topology.Node) {
	for addr, n := range o.nodes {
		if !n.asking && !slices.ContainsFunc(nodes, func(x topology.Node) bool { return x.Addr == addr }) {
			n.link.close()
			delete(o.nodes, addr)
		}
	}
}

// ask asks those of the nodes that have answered the last question.
func (o *poller) ask(ctx context.Context, nodes ...topology.Node) {
	for _, x := range nodes {
		n := o.nodes[x.Addr]
		if n == nil {
			n = &polledNode{link: nodeLink{p: o.p, addr: x.Addr, as: o.p.own}}
			o.nodes[x.Addr] = n
		}
		if n.asking {
			continue
		}
		n.asking = true
		o.p.spawn(func() {
			select {
			case o.answers <- askReplication(ctx, &n.link):
			case <-ctx.Done():
				n.link.close()
			}
		})
	}
}

func askReplication(ctx context.Context, node *nodeLink) (a pollAnswer) {
	a.addr = node.addr
	connecting, cancel := context.WithTimeout(ctx, max(node.p.cfg.ConnectTimeout, pollPatience))
	defer cancel()
	if a.err = node.connect(connecting); a.err != nil {
		return a
	}
	asking, cancel := context.WithTimeout(ctx, pollPatience)
	defer cancel()
	began := time.Now()
	v, err := node.do(asking, "INFO", "replication")
	a = pollAnswer{parseReplicationInfo(v.Text), err}
	a.addr, a.at, a.rtt = node.addr, began, time.Since(began)
	return a
}

func (o *poller) take(ctx context.Context, t *topology.Topology, a pollAnswer) {
	n := o.nodes[a.addr]
	defer func() { n.asking = false }() // only then, or a master that is also listed as a replica is asked without pause
	if t == nil || a.addr != t.Master.Addr {
		o.takeReplica(n, a)
		return
	}
	o.masterLost = !a.heard()
	o.p.polled.noteMaster(a.addr, a.heard())
	if a.heard() {
		o.masterTook = a.rtt
	}
	if a.role == "master" || a.linkUp { // a master that has restarted or sealed is no measure
		o.lags.noteMaster(a.replicationState)
	}
	if a.err == nil {
		o.p.polled.note(a.addr, poll{replicationState: a.replicationState})
		o.p.eachLoop(func(l *loop) { l.nodeAt(a.addr).notePoll(0, false, a.rtt) })
	}
	o.ask(ctx, t.Replicas...)
}

func (o *poller) takeReplica(n *polledNode, a pollAnswer) {
	lag, known := o.lags.lag(a.replicationState)
	s := o.judge(n, a)
	returns := s == sound && n.standing > sound
	if s != unchecked && s != n.standing {
		n.standing = s
		o.logChange(a.addr, s, returns)
	}
	if a.err != nil {
		a.rtt = 0
	}
	o.p.polled.note(a.addr, poll{a.replicationState, lag, known, s})
	o.p.eachLoop(func(l *loop) {
		node := l.nodeAt(a.addr)
		node.notePoll(lag, known, a.rtt)
		node.standing, node.checkedAt = s, o.p.clock.coarse()
		if returns {
			l.replicaWatch.returnTo(node)
		}
	})
}

// judge updates what is known of a replica by its answer, and returns its standing.
func (o *poller) judge(n *polledNode, a pollAnswer) standing {
	n.slowness.observe(a.rtt, o.masterTook, time.Now())
	if at := o.lags.completeAt(a.replicationState); at.After(n.completeAt) {
		n.completeAt = at
	}
	s := sound
	if a.replID != "" {
		s = o.lags.freshness(n.completeAt, max(o.p.cfg.MaxReplicaLag, 2*o.often))
	}
	switch {
	case !a.heard():
		return silent
	case s == sound && n.slowness.isSlow:
		return slow
	}
	return s
}

func (o *poller) logChange(addr string, s standing, returns bool) {
	if time.Since(o.readsAt) > restAfter {
		return // no read is affected
	}
	var cs protocol.Conditions
	s.report(&cs, addr)
	for _, c := range cs {
		o.p.log.Warn(c.Text)
	}
	if returns {
		o.p.log.Info("replica gets reads again", "node", addr)
	}
}
