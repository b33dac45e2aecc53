package proxysession

import (
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/backend/protocol"
	"holdfast/conf"
	"holdfast/election/topology"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/nodeconn"
)

func TestScopeOf(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*conf.ProxyConfig)
		want   Scope
	}{
		"the default":    {func(*conf.ProxyConfig) {}, RemoteClients},
		"no":             {func(c *conf.ProxyConfig) { c.LoadBalanced = "no" }, NoClients},
		"a token":        {func(c *conf.ProxyConfig) { c.Join = "token" }, NoClients},
		"no sentinels":   {func(c *conf.ProxyConfig) { c.Sentinels = nil }, NoClients},
		"Redis Sentinel": {func(c *conf.ProxyConfig) { c.SentinelKind = "redis" }, NoClients},
		"only loopback":  {func(c *conf.ProxyConfig) { c.Bind = []string{"127.0.0.2", "-::1"} }, NoClients},
		"yes":            {func(c *conf.ProxyConfig) { c.LoadBalanced, c.Join, c.Bind = "yes", "token", nil }, AllClients},
	} {
		cfg := conf.Default[conf.ProxyConfig]()
		cfg.Bind, cfg.Sentinels = []string{"*"}, []string{"sentinel:1"}
		c.change(&cfg)
		if got := ScopeOf(&cfg); got != c.want {
			t.Errorf("%s: scope %d, want %d", name, got, c.want)
		}
	}
}

type testConn struct{ from, to net.Addr }

func (c testConn) RemoteAddr() net.Addr { return c.from }
func (c testConn) LocalAddr() net.Addr  { return c.to }

func TestWhichClientsAreRemote(t *testing.T) {
	tcp := func(from, to string) testConn {
		addr := func(ip string) net.Addr {
			return net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(ip), 1))
		}
		return testConn{addr(from), addr(to)}
	}
	for name, c := range map[string]struct {
		conn             testConn
		floating, remote bool
	}{
		"another host":         {tcp("192.0.2.9", "192.0.2.1"), false, true},
		"the floating address": {tcp("192.0.2.9", "192.0.2.100"), true, false},
		"the own address":      {tcp("::ffff:192.0.2.1", "192.0.2.1"), false, false},
		"loopback":             {tcp("127.0.0.1", "192.0.2.1"), false, false},
		"loopback of IPv6":     {tcp("::1", "2001:db8::1"), false, false},
		"a Unix socket":        {testConn{new(net.UnixAddr), new(net.UnixAddr)}, false, false},
	} {
		for scope, want := range map[Scope]bool{NoClients: false, RemoteClients: c.remote, AllClients: true} {
			if scope.Includes(c.conn, c.floating) != want {
				t.Errorf("%s: in scope %d: %v", name, scope, !want)
			}
		}
	}
}

// newSessions returns sessions that get no proof, and the function that tells them of other proxies.
func newSessions(scope Scope) (_ *Sessions, noteOthers func(known bool)) {
	source := new(discovery.Source)
	ss := New(scope, Options{Group: new(topology.Watch), Nodes: &nodeconn.Dialer{Source: source}, Log: slog.New(slog.DiscardHandler)})
	return ss, source.OtherProxies.OnChange
}

func TestClientsAreProtectedWhileThereIsAnotherProxy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ss, noteOthers := newSessions(RemoteClients)
		id, _ := ss.Admit(time.Now)
		plain := ss.ForLink("")
		for _, known := range []bool{true, false} {
			noteOthers(known)
			want := map[bool]protocol.ProxySession{true: {ID: id, Balanced: true}, false: plain}[known]
			if got := ss.ForLink(id); got != want || ss.ForLink("") != plain || plain.ID == "" || plain.Balanced {
				t.Errorf("with other proxies %v, the links name %v and %v", known, got, ss.ForLink(""))
			}
		}

		time.Sleep(time.Minute)
		ss.NoteRefusal(id)
		if ss.BalancedID() != id || ss.IsCutOff() {
			t.Error("the session of the only proxy has ended")
		}
		noteOthers(true)
		if ss.BalancedID() == id || ss.ForLink(id).ID != "" {
			t.Error("the session has outlasted the news of another proxy, to which its clients may have gone")
		}
	})
}

// A proxy of 0.5.0 has the scope NoClients or AllClients, and reads only the first session.
func TestReloadContinuesTheSessionsOfBothScopes(t *testing.T) {
	scopes := []Scope{NoClients, RemoteClients, AllClients}
	for _, from := range scopes {
		old, _ := newSessions(from)
		first, second := old.State()
		if first.Balanced != (from == AllClients) {
			t.Errorf("scope %d passes on %v first", from, first)
		}
		for _, to := range scopes {
			next, _ := newSessions(to)
			next.Inherit(first)
			next.Inherit(second)
			if from != NoClients && to != NoClients && next.BalancedID() != old.BalancedID() {
				t.Errorf("from scope %d to %d, the balanced session changes", from, to)
			}
			if from != AllClients && to != AllClients && next.ForLink("") != old.ForLink("") {
				t.Errorf("from scope %d to %d, the plain session changes", from, to)
			}
			if next.Protects() != (to == AllClients) {
				t.Errorf("from scope %d to %d, the session is not dormant until the sentinels have reported", from, to)
			}
		}
	}
}
