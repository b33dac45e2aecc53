package proxy

import (
	"crypto/rand"

	"holdfast/election/topology"
)

// sessionKey is what sessions must have in common to share a connection to a node.
type sessionKey struct {
	proto  int
	db     int
	cred   credentials
	stripe int // one of shared-connections
}

// credentials are the user as which a connection logs in. The zero value does not log in: the
// connection is the default user's, as long as that one needs no password.
type credentials struct {
	user, pass string // may be empty; a user with nopass takes any
	login      bool
}

// authArgs is the AUTH for a connection that may have been another user's before.
func (c credentials) authArgs() []string {
	switch {
	case !c.login:
		return []string{"AUTH", "default", noPassword}
	case c.user == "":
		return []string{"AUTH", c.pass}
	}
	return []string{"AUTH", c.user, c.pass}
}

// noPassword is a random text that is nobody's password: only a user that needs none can log in
// with it.
var noPassword = rand.Text()

func (c credentials) userName() string {
	if c.user == "" {
		return "default"
	}
	return c.user
}

// upstreamSet holds the upstreams that the sessions of one key use.
type upstreamSet struct {
	loop      *loop
	key       sessionKey
	master    *upstream
	replicas  []*upstream // in the topology's order
	dryRun    *upstream   // checks what may be queued after MULTI; nil until a session needs it
	broadcast *broadcast  // of the subscribers that share a connection; nil until there is one
	dedicated []*upstream // those that belong to one client each, idle ones too
	idle      []*upstream // dedicated ones that no client uses now
	sessions  int
	rights    userRights // what the user may do

	keepsDownReplica bool // until it has finished a long read, for which the sentinels take it to be down

	idleSince uint32 // since when it has no sessions, coarse; 0: it has some
}

// upstreamsFor returns the upstreams of a key, and makes them at the first call.
func (l *loop) upstreamsFor(key sessionKey) *upstreamSet {
	s := l.upstreamSets[key]
	if s == nil {
		s = &upstreamSet{loop: l, key: key}
		s.master = &upstream{loop: l, set: s}
		l.upstreamSets[key] = s
		if l.topology != nil {
			s.follow(l.topology)
		}
	}
	return s
}

// follow makes the set match a new topology.
func (s *upstreamSet) follow(t *topology.Topology) {
	old := s.replicas
	s.replicas = make([]*upstream, 0, len(t.Replicas))
	s.keepsDownReplica = false
	for _, r := range t.Replicas {
		if u := s.replica(old, r.Addr); r.Up || u.node.native && u.longReader() != nil {
			s.replicas = append(s.replicas, u)
			s.keepsDownReplica = s.keepsDownReplica || !r.Up
		}
	}
	for _, u := range old {
		if !contains(s.replicas, u) {
			u.disconnect("it is no replica of the group any more", false)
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

func (s *upstreamSet) replica(old []*upstream, addr string) *upstream {
	for _, u := range old {
		if u.node.addr == addr {
			return u
		}
	}
	return &upstream{loop: s.loop, set: s, node: s.loop.nodeAt(addr)}
}

func contains(all []*upstream, u *upstream) bool {
	for _, x := range all {
		if x == u {
			return true
		}
	}
	return false
}
