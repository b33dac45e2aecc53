package sites

import (
	"strings"
	"testing"

	"holdfast/backend/peer"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

func TestIsRival(t *testing.T) {
	const (
		ahead     = " master_replid:a master_repl_offset:20 db0:keys=1"
		running   = "role:master" + ahead
		restarted = "role:master master_replid:b db0:keys=1"
		empty     = "role:master master_replid:b"
	)
	fence := func(group string) string {
		return "role:slave master_port:0 master_host:" + strings.TrimSuffix(peer.Fence(group), ":0")
	}
	for _, c := range []struct {
		state       protocol.SiteState
		group, info string // of the other side
		turn        uint64
		want        bool
	}{
		{protocol.SiteFollowing, "", running, 0, true},
		{protocol.SiteFollowing, "far", running, 1, true},
		{protocol.SiteFollowing, "far", restarted, 1, true},
		{protocol.SiteFollowing, "", empty, 0, false},
		{protocol.SiteFollowing, "", fence("own") + ahead, 0, true},
		{protocol.SiteFollowing, "", fence("own"), 0, false},
		{protocol.SiteFollowing, "", fence("other"), 0, true},
		{protocol.SiteFollowing, "", "role:slave master_link_status:up", 0, true},
		{protocol.SiteStuck, "", running, 0, true},
		{protocol.SiteStuck, "far", restarted, 1, false},
		{protocol.SiteCopying, "", restarted, 0, true},
		{protocol.SiteCopying, "", empty, 0, false},
		{protocol.SiteFenced, "", restarted, 0, true},
		{protocol.SiteFenced, "far", running, 2, false}, // it has left the pair
		{protocol.SitePrimary, "", running, 0, true},
		{protocol.SitePrimary, "far", running, 0, false}, // it will fence itself
		{protocol.SitePrimary, "far", running, 1, true},
		{protocol.SitePrimary, "far", running, 2, true},
	} {
		own := protocol.SiteReport{Group: "own", Followed: protocol.StreamPoint{ID: "a", Offset: 10}}
		own.Site = protocol.Site{State: c.state, Turn: 1, Peer: protocol.SitePeer{Addrs: []string{"far:1"}, Group: c.group}}
		other := protocol.SiteReport{Site: protocol.Site{Turn: c.turn}}
		if isRival(own, other, resp.ParseInfo(strings.ReplaceAll(c.info, " ", "\r\n"))) != c.want {
			t.Errorf("wrong for %+v", c)
		}
	}
}
