package proxy

import (
	"errors"
	"fmt"
	"time"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/proxy/internal/discovery"
)

// discover passes each new topology to every loop, until the proxy stops.
func (p *Proxy) discover() {
	ctx, cancel := p.untilStop()
	defer cancel()
	p.source.Run(ctx, func(m discovery.Map) {
		if m.Layout != nil {
			p.publishCluster(m.Layout)
			p.history.NoteMasters(m.Layout.Shards, time.Now())
			trySend(p.layoutChanged, struct{}{})
			return
		}
		for i, t := range m.Shards {
			p.publish(p.shards[i], t)
		}
		p.history.NoteMasters(m.Shards, time.Now())
	})
}

// publish passes a shard's new topology to every event loop. If the master has changed, requests such
// as PUBLISH wait until the subscribers have resubscribed on the new master.
func (p *Proxy) publish(s *sharedShard, t *topology.Topology) {
	p.noteTopology(s, t)
	s.publishing.Lock()
	defer s.publishing.Unlock()
	s.last = t
	loops := p.allLoops()
	var r *resubscription
	if t.Serves() {
		if s.lastServing != nil && !sameMaster(t, s.lastServing) {
			r, s.masterChanged = newResubscription(p, s.index, len(loops)), true
		}
		s.lastServing = t
	}
	for _, l := range loops {
		l.io.Post(func() {
			l.shards[s.index].setTopology(t)
			r.count(l)
		})
	}
}

// awaitAdoptedSubscribers runs at the end of a reload. If the master changed during the reload,
// subscribers taken over from the previous process may not be connected to the new master yet.
// Proxy.publish waits only for the subscribers that it knew at the time of the change. So this
// function delays PUBLISH requests again, until the later arrivals have resubscribed too.
func (p *Proxy) awaitAdoptedSubscribers(s *sharedShard) {
	s.publishing.Lock()
	defer s.publishing.Unlock()
	if !s.masterChanged {
		return
	}
	loops := p.allLoops()
	r := newResubscription(p, s.index, len(loops))
	for _, l := range loops {
		l.io.Post(func() { r.count(l) })
	}
}

// noteTopology logs a new topology. If it belongs to a different group, the proxy switches to that
// group. This happens when the proxy had picked a group before a majority of the sentinels answered.
func (p *Proxy) noteTopology(s *sharedShard, t *topology.Topology) {
	p.log.Info("topology changed", "epoch", t.Epoch, "version", t.Version, "phase", t.Phase, "master", t.Master.Addr, "reason", t.Reason)
	if last := s.last; last != nil && (t.Epoch < last.Epoch || last.GroupID != "" && t.GroupID != last.GroupID) {
		p.changeGroup(s, t)
	}
}

// changeGroup switches the proxy to the group of t. It closes all clients and discards the recorded
// replication positions, since positions, client-side caches and transactions are not valid in another
// group.
func (p *Proxy) changeGroup(s *sharedShard, t *topology.Topology) {
	p.masterOnly.otherProcess.Store(true) // send all reads to the master until resumeReplicaReads has learned the new master's replication position
	closed := p.sumLoops(func(l *loop) int {
		n := len(l.clients)
		for _, c := range l.clients {
			c.conn.Close()
		}
		l.shards[s.index].setTopology(t)
		return n
	})
	if s.fresh != nil {
		s.fresh.Reset()
	}
	p.resumeReplicaReads()
	p.log.Warn("a majority of the sentinels reports a different group than the provisional one, which the proxy chose before a majority answered: switching to that group", "id", t.GroupID, "closed-clients", closed)
}

// sameMaster reports whether the topologies a and b name the same master process.
func sameMaster(a, b *topology.Topology) bool {
	return a.Master.Addr == b.Master.Addr && a.Master.RunID == b.Master.RunID
}

// checkGroup returns an error unless the reply to HOLDFAST HELLO comes from a node of the proxy's
// group. A server that belongs to no group is rejected too, since it does not have the group's data.
// An authentication error is tolerated, because it says nothing about the server's group.
func (uc *upstreamConn) checkGroup(v resp.Value, hello protocol.HelloReply) error {
	p := uc.upstream.loop.proxy
	switch {
	case p.source.GroupID() == "" || isAuthError(v):
		return nil
	case v.Err() != nil:
		return fmt.Errorf("the server does not identify itself as a node of the group: %w", v.Err())
	case hello.Group == "":
		return errors.New("the server does not belong to any group that sentinels manage")
	}
	return p.source.CheckNode(uc.addr, hello)
}

// logUnreachable logs, once, that a node cannot be reached.
func (p *Proxy) logUnreachable(addr string, err error) {
	if p.source.SetError(addr, err.Error()) {
		p.log.Warn("cannot connect to node", "node", addr, "err", err)
	}
}

func (p *Proxy) logReached(addr string) {
	if p.source.SetError(addr, "") {
		p.log.Info("connected to node", "node", addr)
	}
}

// logLogin logs, once, that a node refuses the proxy's own user.
func (p *Proxy) logLogin(addr, why string) {
	if p.source.SetError("login at "+addr, why) && why != "" {
		p.log.Warn("node refuses the proxy's login: check auth-user and auth-pass", "node", addr, "err", why)
	}
}
