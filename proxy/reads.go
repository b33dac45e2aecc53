package proxy

import (
	"slices"
	"time"

	"holdfast/backend/protocol"
)

// Which node answers a read. The rules:
//
//  1. A session's token is the newest state of the data that it has seen: the position of the
//     node that gave its last reply.
//  2. A replica may answer if its history is known to be of the topology's epoch and to reach
//     the token. What a replica, or the master about it, has said of its history stays true as
//     long as its process lives.
//  3. It must also have reached what was answered on any connection of the proxy about the keys
//     of the read (keypositions.go).
//  4. If no replica is known to be fresh enough, the master answers, and a replica is asked how
//     far it is, for the next time.
//  5. Plain Redis nodes report no positions. After a write its session stays with the master for
//     max-replica-lag, and so do all reads of the written keys. All sessions do while a replica
//     lags by more.
//  6. The cursor of an iteration means something to nodes of the same scan order only. So SCAN,
//     SSCAN, HSCAN and ZSCAN go to replicas that have the master's, and else to the master,
//     with any read-policy.
//  7. A replica that is slow, silent or stale gets no reads (replicawatch.go).

// chooseReader chooses where a read goes while the session has nothing unanswered. nil means
// that the read has to wait for a replica.
func (s *upstreamSet) chooseReader(c *client, needs readNeeds) *upstream {
	n := len(s.replicas)
	if n == 0 {
		return s.master
	}
	best := s.freshReplica(c, n, needs, false)
	if best == nil && s.needsReplica() {
		best = s.freshReplica(c, n, needs, true)
	}
	switch policy := s.loop.proxy.policy; {
	case policy == readNearest && (best == nil || s.loop.masterIsNearer(best.node)):
		return s.master
	case best != nil:
		return best
	}
	s.learnAboutReplicas(needs)
	if s.loop.proxy.policy == readReplica && !needs.mastersOrder {
		return nil
	}
	return s.master
}

// needsReplica reports whether a read that no replica takes would have to wait.
func (s *upstreamSet) needsReplica() bool {
	return s.loop.proxy.policy == readReplica || s.master.isDown()
}

// freshReplica returns a replica that may answer the session, if possible the one that it used
// last: that one certainly has what it showed before.
func (s *upstreamSet) freshReplica(c *client, n int, needs readNeeds, lastResort bool) *upstream {
	for i := range n {
		at := c.lastReplica + i
		for at >= n {
			at -= n
		}
		if u := s.replicas[at]; u.mayAnswer(c, needs, lastResort) {
			c.lastReplica = at
			return u
		}
	}
	return nil
}

// mayAnswer reports whether a replica may answer a read of the session.
func (u *upstream) mayAnswer(c *client, needs readNeeds, lastResort bool) bool {
	uc := u.conn
	if uc == nil || !uc.takesRequests() || !u.loop.replicaWatch.admits(u, lastResort) {
		return false
	}
	if !u.hasMastersRights() || needs.mastersOrder && !u.loop.hasMastersOrder(u.node) {
		return false
	}
	switch p := c.loop.proxy; {
	case p.eventual:
		return u.node.isWithinMaxLag(c.loop.proxy)
	case uc.native:
		return u.node.covers(needs.position, c.loop.topology.Epoch)
	default:
		lag := p.cfg.MaxReplicaLag + turnMost
		wroteLately := c.lastWrite != 0 && time.Duration(p.clock.coarse()-c.lastWrite)*time.Millisecond <= lag
		writtenLately := needs.lastWrite != 0 && time.Duration(p.clock.elapsed()-needs.lastWrite)*time.Millisecond <= lag
		return !wroteLately && !writtenLately && u.node.isWithinMaxLag(p)
	}
}

// hasMastersOrder reports whether a replica understands the cursors that the master gives.
func (l *loop) hasMastersOrder(replica *node) bool {
	return replica.scanOrder != "" && replica.scanOrder == l.nodeAt(l.topology.Master.Addr).scanOrder
}

// covers reports whether the node is known to have reached a position, in a group at epoch (0: the
// proxy has no sentinels).
func (n *node) covers(need protocol.Position, epoch uint64) bool {
	known, _ := n.reached.position()
	return covers(known, need, epoch)
}

func covers(known, need protocol.Position, epoch uint64) bool {
	if known == (protocol.Position{}) || epoch != 0 && known.Epoch != epoch {
		return false
	}
	return !known.Before(need)
}

// learnAboutReplicas has replicas connected that are not, and asked how far they are.
func (s *upstreamSet) learnAboutReplicas(needs readNeeds) {
	for _, u := range s.replicas {
		switch uc := u.conn; {
		case s.loop.replicaWatch.standingOf(u.node) > slow: // the poller finds out when it is back
		case uc == nil:
			if u.hasMastersRights() {
				u.dialReplica()
			}
		case uc.takesRequests() && uc.native && !u.node.covers(needs.position, s.loop.topology.Epoch):
			uc.askPosition()
		}
	}
}

// awaitReplica has a read wait for a replica. After hold-timeout it answers that there is none.
func (c *client) awaitReplica() bool {
	p := c.loop.proxy
	if c.awaitsReplicaSince == 0 {
		c.awaitsReplicaSince = p.clock.now()
	}
	if p.clock.since(c.awaitsReplicaSince) >= p.cfg.HoldTimeout {
		c.awaitsReplicaSince = 0
		c.loop.stats.unavailable++
		why := "was fresh enough for this read"
		if slices.ContainsFunc(c.upstreams.replicas, func(u *upstream) bool { return u.comparedRights == otherRights }) {
			why = "gives this user the rights that it has at the master: ACL SETUSER is not replicated. None took this read"
		}
		return c.reply(appendError("UNAVAILABLE no replica " + why + " within " + p.cfg.HoldTimeout.String()))
	}
	if !c.awaitsReplica {
		c.awaitsReplica = true
		if c.loop.awaitingReplica = append(c.loop.awaitingReplica, c); len(c.loop.awaitingReplica) == 1 {
			c.loop.io.After(replicaCheck, c.loop.retryReads)
		}
	}
	return false
}

// loginRefusedPause is how long a replica that refused to log in a user is not tried again for
// that user, ms.
const loginRefusedPause = 1000

const replicaCheck = 5 * time.Millisecond

// retryReads lets the reads that wait for a replica try again.
func (l *loop) retryReads() {
	waiting := l.awaitingReplica
	l.awaitingReplica = nil
	for _, c := range waiting {
		c.awaitsReplica = false
		l.wake(c)
	}
}
