package api

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"holdfast/backend/groupca"
	"holdfast/backend/protocol"
	"holdfast/election/internal/group"
)

type connFrom struct {
	net.Conn
	ip string
}

func (c connFrom) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.ip), Port: 40000} }

func connect(s *Server, ip string, declares bool) *conn {
	return &conn{server: s, id: s.nextID.Add(1), nc: connFrom{ip: ip}, knowsVersions: declares}
}

func watch(t *testing.T, c *conn, group string, args ...string) *watcher {
	p, err := c.describeWatcher(args)
	if err != nil {
		t.Fatal(err)
	}
	w := &watcher{Proxy: c.asBearer(p, nil)}
	c.server.watchers.set(group, w, true)
	return w
}

func TestProxiesAreListedByVersion(t *testing.T) {
	s := new(Server)
	watch(t, connect(s, "10.0.0.1", true), "g", "0.2.0", "10.0.0.1:6380")
	watch(t, connect(s, "10.0.0.1", true), "g", "0.2.0", "10.0.0.1:6380") // under another name of the sentinel
	watch(t, connect(s, "fd00::2", true), "g", "0.2.0", "[fd00::2]:6380")
	watch(t, connect(s, "10.0.0.3", false), "g")                           // an old proxy
	watch(t, connect(s, "10.0.0.4", true), "g")                            // a tool
	watch(t, connect(s, "10.0.0.5", true), "g", "0.2.0", "a\r\nrun_id:no") // must not reach INFO
	s.watchers.set("g", watch(t, connect(s, "10.0.0.6", false), "g"), false)
	want := []string{"name=g,version=0.1.0,count=2,addrs=10.0.0.3 10.0.0.5", "name=g,version=0.2.0,count=2,addrs=10.0.0.1:6380 [fd00::2]:6380"}
	for i := range 100 {
		watch(t, connect(s, fmt.Sprint("10.0.1.", i), false), "many")
	}
	if got := s.LiveProxies("g").InfoLines("g", "0.3.0"); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := s.LiveProxies("many").InfoLines("many", "0.3.0")[0]; !strings.Contains(got, "count=100,") || len(strings.Fields(got)) != 16 {
		t.Errorf("100 proxies are listed as %q", got)
	}
	for _, bad := range []string{"", "{}", `{"id":"app.1/a"}`, `{"id":"a","zone":"` + strings.Repeat("z", maxMember+1) + `"}`} {
		if _, err := connect(s, "10.0.0.7", true).describeWatcher([]string{"0.3.0", "a:1", bad}); err == nil {
			t.Errorf("the description %q is accepted", bad)
		}
	}
}

func TestTokenHasOneVote(t *testing.T) {
	s := new(Server)
	const description = `{"id":"a","machine":"10.0.0.1"}`
	member := watch(t, connect(s, "10.0.0.1", true), "g", "0.3.0", "10.0.0.1:6380", description)
	bearer := func(key string) *conn {
		c := connect(s, "10.0.0.9", false)
		c.bearer = groupca.Bearer{Token: "app.1", Key: key}
		return c
	}
	for _, key := range []string{"x", "x", "y", "z"} {
		watch(t, bearer(key), "g")
		if w := watch(t, bearer(key), "g", "0.1.0", member.Addr, description); w.ID == member.ID || w.Addr != "10.0.0.9:6380" || w.Machine != "" || w.Version != "0.3.0" {
			t.Errorf("a token's proxy is listed as %+v", w.Proxy)
		}
	}
	if live := s.LiveProxies("g"); len(live) != 4 || live.Votes() != 2 {
		t.Errorf("%d votes of %+v", live.Votes(), live)
	}
	for _, key := range []string{"x", "y"} {
		o := protocol.Outage{Witness: key, Via: key}
		if !bearer(key).vote("g", &o) || o.Witness != "token app.1" || o.Via != group.ViaToken {
			t.Errorf("the report of %s is not the token's: %+v", key, o)
		}
	}
	if bearer("x").vote("not watched", new(protocol.Outage)) {
		t.Error("a token without a live proxy has a vote")
	}
}

// A proxy that knows a sentinel under two names reports twice. It is as many witnesses as it has votes.
func TestWitnessesMatchVotes(t *testing.T) {
	for _, args := range [][]string{nil, {"0.2.0", "10.0.0.1:6380"}, {"0.3.0", "10.0.0.1:6380", `{"id":"a"}`}} {
		s, witnesses := new(Server), map[string]bool{}
		for _, via := range []string{"name:26379", "10.0.0.2:26379"} {
			c, o := connect(s, "10.0.0.1", args != nil), protocol.Outage{Witness: "p", Via: via}
			if watch(t, c, "g", args...); c.vote("g", &o) {
				witnesses[o.Witness+o.Via] = true
			}
		}
		if votes := s.LiveProxies("g").Votes(); votes != len(witnesses) {
			t.Errorf("%q: %d votes, and the witnesses %v", args, votes, witnesses)
		}
	}
}
