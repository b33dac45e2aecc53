package engine

import (
	"slices"

	"holdfast/election/topology"
	"holdfast/proxy/internal/nodeconn"
)

// sessionKey is what sessions must have in common to share a connection to a node.
type sessionKey struct {
	proto  int
	db     int
	cred   nodeconn.Credentials
	stripe int // selects one of the parallel connections configured by shared-connections

	tracker *tracker // set for a client with CLIENT TRACKING in a cluster, which shares no connection
}

// upstreamSet holds the node connections shared by all client sessions with the same RESP version,
// user and database. It also caches that user's permissions.
type upstreamSet struct {
	loop      *loop
	key       sessionKey
	pools     []*upstreamPool // the node connections for each shard, by shard index
	sessions  int
	rights    userRights
	idleSince uint32 // when the set was first found to have no sessions, in ms since the proxy started; 0 while it has some

	generation    generation // of the user, as the master last reported it
	commandDenial commandDenial
	scripting     probedRight // for EVAL
	transactions  probedRight // for MULTI and EXEC; a denial is not recorded
}

// to returns the set's connections to the master and replicas of shard sh.
func (s *upstreamSet) to(sh *shard) *upstreamPool { return s.pools[sh.index] }

// anyMaster returns the shared request queue for the master, for requests that involve no keys.
func (s *upstreamSet) anyMaster() *upstream {
	if v := s.loop.cluster; v != nil {
		return s.to(v.reachableShard()).master
	}
	return s.to(s.loop.anyShard()).master
}

// upstreamPool holds the upstreams (request queues) for one master and its replicas, all with the same
// protocol, user and database. They connect on first use.
type upstreamPool struct {
	loop      *loop
	set       *upstreamSet
	shard     *shard
	master    *upstream
	replicas  []*upstream // connections to the replicas, in the order in which the topology lists them
	dryRun    *upstream   // validates commands queued after MULTI; nil until needed
	broadcast *broadcast  // for subscribers that share a connection; nil until needed
	dedicated []*upstream // node connections that serve one client at a time, including idle ones
	idle      []*upstream // single-client node connections that are free for reuse

	rounds *readRounds // nil unless replicas serve fresh reads

	keepsDownReplica bool // a replica that is hidden, or that the sentinels consider down, is still executing a long read
}

func (s *upstreamPool) newUpstream() *upstream {
	return &upstream{loop: s.loop, set: s.set, shard: s.shard, pool: s}
}

// newDedicated adds a node connection for the exclusive use of the client owner, which may be nil. It
// does not check the limit on such connections.
func (s *upstreamPool) newDedicated(owner *client) *upstream {
	u := s.newUpstream()
	u.owner, u.dedicated = owner, true
	s.loop.countDedicated(1)
	s.dedicated = append(s.dedicated, u)
	return u
}

// dryRunUpstream returns the connection on which the master validates commands queued after MULTI
// without executing them. It creates the connection if necessary.
func (s *upstreamPool) dryRunUpstream() *upstream {
	if s.dryRun == nil {
		s.dryRun = s.newUpstream()
		s.dryRun.dryRun = true
	}
	return s.dryRun
}

// upstreamsFor returns the set of node connections for the RESP version, user and database in key,
// creating it if necessary.
func (l *loop) upstreamsFor(key sessionKey) *upstreamSet {
	s := l.upstreamSets[key]
	if s == nil {
		s = &upstreamSet{loop: l, key: key}
		l.upstreamSets[key] = s
		if len(l.upstreamSets) > maxUnusedSets {
			l.io.Post(l.limitUnusedSets)
		}
		for _, sh := range l.shards {
			s.addPool(sh)
		}
	}
	return s
}

// addPool adds the upstreams for sh, which must be the shard with the next index.
func (s *upstreamSet) addPool(sh *shard) {
	p := &upstreamPool{loop: s.loop, set: s, shard: sh}
	p.master = p.newUpstream()
	if s.loop.engine.rounds {
		p.rounds = newReadRounds(p)
	}
	s.pools = append(s.pools, p)
	if sh.topology != nil {
		p.follow(sh.topology)
	}
}

// follow updates the pool for a new topology.
func (s *upstreamPool) follow(t *topology.Topology) {
	old := s.replicas
	s.replicas = make([]*upstream, 0, len(t.Replicas))
	s.keepsDownReplica = false
	for _, r := range t.Replicas {
		u := s.replica(old, r.Addr)
		offered := r.Up && !u.node.hidden
		if long, _ := u.longRead(); offered || u.node.native && long != nil {
			s.replicas = append(s.replicas, u)
			s.keepsDownReplica = s.keepsDownReplica || !offered
		}
	}
	for _, u := range old {
		if !slices.Contains(s.replicas, u) {
			u.disconnect("the node is no longer a replica of the group", false)
			u.moveToMaster()
			u.close()
		}
	}
	s.master.followMaster()
	if s.dryRun != nil {
		s.dryRun.followMaster()
	}
	if s.broadcast != nil {
		s.broadcast.u.followMaster()
	}
	for _, u := range s.dedicated {
		u.followMaster()
	}
}

func (s *upstreamPool) replica(old []*upstream, addr string) *upstream {
	for _, u := range old {
		if u.node.addr == addr {
			return u
		}
	}
	u := s.newUpstream()
	u.node = s.loop.nodeAt(addr)
	return u
}
