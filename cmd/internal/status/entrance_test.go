package status

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"

	"holdfast/backend/protocol"
	"holdfast/backend/resp"
	"holdfast/cmd/internal/up"
	"holdfast/cmd/internal/view"
	"holdfast/conf"
	"holdfast/election/topology"
)

func TestEntranceDoesNotExposeTheLogin(t *testing.T) {
	for _, c := range []struct {
		userTLS, groupTLS bool
		password, refusal string
	}{
		{false, false, "secret", ""},
		{true, true, "secret", ""},
		{true, false, "", ""},
		{true, false, "secret", "do not use TLS"},
		{false, true, "secret", "nodes use TLS"},
	} {
		from := target{state: new(up.State), access: view.Access{Nodes: view.Login{Password: c.password}}}
		if c.userTLS {
			from.proxyAccess.TLS = new(tls.Config)
		}
		told := protocol.Whereabouts{Group: "a b,c=d", GroupID: "id", Sentinels: []string{"s:1", "[::1]:2"}, TLS: c.groupTLS}
		got, err := from.through(view.Entrance{Addr: "p:1", Kind: conf.Proxy, Whereabouts: protocol.ParseWhereabouts(resp.ParseInfo(told.InfoLine()))})
		switch {
		case c.refusal != "":
			if !strings.Contains(fmt.Sprint(err), c.refusal) || !strings.Contains(fmt.Sprint(err), "--sentinel s:1,[::1]:2 ") {
				t.Errorf("%+v: %v", c, err)
			}
		case err != nil || (got.access.TLS != nil) != c.groupTLS || got.group != told.Group || len(got.state.Sentinels) != 2:
			t.Errorf("%+v: %+v, %v", c, got, err)
		}
	}
}

func TestEntranceDoesNotLeadToAnotherGroup(t *testing.T) {
	at := target{entrance: "p:1", groupID: "ours", state: new(up.State)}
	for id, fails := range map[string]bool{"ours": false, "theirs": true, "": true} {
		if err := at.checkGroup(&view.Group{Topology: &topology.Topology{GroupID: id}}); (err != nil) != fails {
			t.Errorf("the id %q: %v", id, err)
		}
	}
}

// An application's TLS flags are enough for the endpoint, but not for the sentinels behind it.
func TestDistrustIsNoOutage(t *testing.T) {
	for err, want := range map[error]string{
		&net.OpError{Op: "remote error", Err: errors.New("tls: certificate required")}: "--tls-group-ca",
		x509.UnknownAuthorityError{}: "--tls-group-ca",
		syscall.ECONNREFUSED:         "start the sentinels",
	} {
		p := &groupStatus{Group: view.Group{Err: err, Sentinels: []view.Sentinel{{Addr: "s:1", Err: err}}}}
		if waits := p.report(new(up.State)).Waits; !strings.Contains(waits, want) {
			t.Errorf("%v: no %q in %q", err, want, waits)
		}
	}
}

func TestProxyDoesNotStandInForItsGroup(t *testing.T) {
	for backEnd, healthy := range map[string]bool{"cluster": true, "redis-sentinel": true, "master": true, "holdfast": false, "unknown": false, "": false} {
		if r := (endpointStatus{checkBackEnd(view.Proxy{BackEnd: backEnd})}).report(); r.Healthy != healthy {
			t.Errorf("the back end %q: healthy is %v", backEnd, r.Healthy)
		}
	}
}

func TestMemoryIsShown(t *testing.T) {
	p := &groupStatus{Group: view.Group{Topology: new(topology.Topology), Nodes: []view.Node{
		{Addr: "a:1", Memory: 3 << 19}, {Addr: "b:1", Memory: 1 << 20, MaxMemory: 2 << 30},
	}}}
	var out strings.Builder
	printNodes(&out, viaJSON(t, p.report(new(up.State))).Nodes)
	for _, want := range []string{" MEMORY ", " 1.50M ", " 1.00M/2.00G "} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
}
