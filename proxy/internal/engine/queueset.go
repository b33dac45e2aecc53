package engine

import (
	"slices"

	"holdfast/election/topology"
	"holdfast/proxy/internal/link"
)

// queueSet holds the node connections shared by all client sessions with the same RESP version, user and database. It
// also caches that user's permissions.
type queueSet struct {
	loop      *loop
	key       sessionKey
	pools     []*queuePool // the node connections for each shard, by shard index
	sessions  int
	rights    userRights
	userSlot  userSlot
	idleSince uint64 // when the set was first found to have no sessions, in ms since the proxy started; 0 while it has some

	generation   generation  // of the user, as the master last reported it
	unchecked    bool        // a client of the user may have another generation, or none
	describing   probedRight // for COMMAND INFO; only a denial is recorded
	scripting    probedRight // for EVAL
	transactions probedRight // for MULTI and EXEC; a denial is not recorded
}

// to returns the set's connections to the master and replicas of shard sh.
func (s *queueSet) to(sh *shard) *queuePool { return s.pools[sh.index] }

// anyMaster returns the shared node queue for the master, for requests that involve no keys.
func (s *queueSet) anyMaster() *nodeQueue {
	if v := s.loop.cluster; v != nil {
		return s.to(v.reachableShard()).master
	}
	return s.to(s.loop.anyShard()).master
}

// queuePool holds the node queues for one master and its replicas, all with the same protocol, user and database. They
// connect on first use.
type queuePool struct {
	loop      *loop
	set       *queueSet
	shard     *shard
	master    *nodeQueue
	replicas  []*nodeQueue // connections to the replicas, in the order in which the topology lists them
	dryRun    *nodeQueue   // validates commands queued after MULTI; nil until needed
	broadcast *broadcast   // for subscribers that share a connection; nil until needed
	dedicated []*nodeQueue // node connections that serve one client at a time, including idle ones
	idle      []*nodeQueue // single-client node connections that are free for reuse

	bundles bundles
	rounds  *readRounds // nil unless replicas serve fresh reads

	keepsDownReplica bool // a replica that is hidden, or that the sentinels consider down, is still executing a long read
}

func (s *queuePool) newNodeQueue() *nodeQueue {
	return &nodeQueue{loop: s.loop, set: s.set, shard: s.shard, pool: s}
}

// queues returns all node queues of the pool.
func (s *queuePool) queues() []*nodeQueue {
	shared := []*nodeQueue{s.master, s.dryRun, s.bundles.opener}
	if s.broadcast != nil {
		shared = append(shared, s.broadcast.nq)
	}
	return without(slices.Concat(shared, s.replicas, s.dedicated), nil)
}

// newDedicated adds a node connection for the exclusive use of the client owner, which may be nil. It
// does not check the limit on such connections.
func (s *queuePool) newDedicated(owner *client) *nodeQueue {
	nq := s.newNodeQueue()
	nq.owner, nq.dedicated = owner, true
	s.loop.countDedicated(1)
	s.dedicated = append(s.dedicated, nq)
	return nq
}

// dryRunQueue returns the connection on which the master validates commands queued after MULTI without executing them.
// It creates the connection if necessary.
func (s *queuePool) dryRunQueue() *nodeQueue {
	if s.dryRun == nil {
		s.dryRun = s.newNodeQueue()
		s.dryRun.dryRun = true
	}
	return s.dryRun
}

// queueSetFor returns the set of node connections for the RESP version, user and database in key, creating it if
// necessary.
func (l *loop) queueSetFor(key sessionKey) *queueSet {
	s := l.queueSets.Get(key)
	if s == nil {
		s = &queueSet{loop: l, key: key, userSlot: slotOfUser(key.cred.UserName())}
		l.queueSets.Put(key, s)
		if l.queueSets.Len() > maxUnusedLogins {
			l.io.Post(l.limitUnusedSets)
		}
		for _, sh := range l.shards {
			s.addPool(sh)
		}
	}
	return s
}

// addPool adds the node queues for sh, which must be the shard with the next index.
func (s *queueSet) addPool(sh *shard) {
	p := &queuePool{loop: s.loop, set: s, shard: sh}
	p.master = p.newNodeQueue()
	if s.loop.engine.rounds {
		p.rounds = newReadRounds(p)
	}
	s.pools = append(s.pools, p)
	if sh.topology != nil {
		p.follow(sh.topology)
	}
}

// follow updates the pool for a new topology.
func (s *queuePool) follow(t *topology.Topology) {
	old := s.replicas
	s.replicas = make([]*nodeQueue, 0, len(t.Replicas))
	s.keepsDownReplica = false
	for _, r := range t.Replicas {
		nq := s.replica(old, r.Addr)
		offered := r.Up && !nq.node.hidden
		if long, _ := nq.longRead(); offered || nq.node.native && long != nil {
			s.replicas = append(s.replicas, nq)
			s.keepsDownReplica = s.keepsDownReplica || !offered
		}
	}
	for _, nq := range old {
		if !slices.Contains(s.replicas, nq) {
			nq.disconnect(link.Dropped, "the node is no longer a replica of the group")
			nq.moveToMaster()
			nq.close()
		}
	}
	if s.rounds != nil {
		s.rounds.readers.forgetOrder()
	}
	for _, nq := range s.queues() {
		nq.followMaster()
	}
}

func (s *queuePool) replica(old []*nodeQueue, addr string) *nodeQueue {
	for _, nq := range old {
		if nq.node.addr == addr {
			return nq
		}
	}
	nq := s.newNodeQueue()
	nq.node = s.loop.nodeAt(addr)
	return nq
}
