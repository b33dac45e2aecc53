package backend

import (
	"testing"

	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
)

func TestStreamsKeepTheirNodesWhileRedisMayBeReplayed(t *testing.T) {
	t.Parallel()
	n := atRest(t)
	server, group := protocol.SitePeer{Addrs: []string{"127.0.0.1:1"}}, protocol.SitePeer{Addrs: []string{"127.0.0.1:1"}, Group: "g"}
	member := role.State{Kind: role.Replica, Managed: true}
	for name, c := range map[string]struct {
		role role.State
		site protocol.Site
		want bool
	}{
		"standalone master":            {role: role.State{Kind: role.Master}},
		"replica in a group":           {role: member},
		"standby of a group":           {role: member, site: protocol.Site{State: protocol.SiteFollowing, Peer: group}},
		"primary with a way back":      {role: member, site: protocol.Site{Peer: server}},
		"standby of a server":          {role: member, site: protocol.Site{State: protocol.SiteFollowing, Peer: server}, want: true},
		"replica of an unknown master": {role: role.State{Kind: role.Replica}, want: true},
	} {
		n.Role, n.Site = c.role, c.site
		n.Loading.Store(false)
		if got := n.mayReplayRedis(); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
