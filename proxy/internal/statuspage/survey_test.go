package statuspage

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http/httptest"
	"testing"

	"holdfast/backend/client"
	"holdfast/election/topology"
	"holdfast/election/verdict"
	"holdfast/proxy/internal/nodeconn"
)

func TestVerdictsUseAnnouncedAddresses(t *testing.T) {
	dial := func(context.Context, string) (*client.Conn, error) {
		near, far := net.Pipe()
		go func() {
			defer far.Close()
			const info = "role:master\r\n"
			if _, err := far.Read(make([]byte, 100)); err == nil {
				fmt.Fprintf(far, "$%d\r\n%s\r\n", len(info), info)
			}
		}()
		return client.New(near, client.Options{}), nil
	}
	s := Snapshot{
		BackEnd: "holdfast", Nodes: []Node{{Addr: "nat:1", Announced: "a:1", Role: "master"}},
		Topology: &topology.Topology{Epoch: 1, Phase: topology.Stable, Master: topology.Node{Addr: "a:1", Up: true}},
	}
	v := survey{nodes: nodeconn.Pool{Dial: dial}}
	defer v.nodes.Disconnect()
	v.complete(t.Context(), &s)
	if got := s.Verdicts.Serving; got.Answer != verdict.Yes {
		t.Errorf("the verdict on serving is %v", got)
	}
}

func TestSurveyTellsRejectionFromSilence(t *testing.T) {
	untrusted := httptest.NewTLSServer(nil)
	defer untrusted.Close()
	var v survey
	v.nodes.Dial = v.noting(func(_ context.Context, addr string) (*client.Conn, error) {
		return client.Dial(t.Context(), addr, client.Options{TLS: new(tls.Config)})
	})
	for addr, want := range map[string]bool{untrusted.Listener.Addr().String(): true, "127.0.0.1:0": false} {
		if err := v.askNodes(t.Context(), new(Snapshot), []*Node{{Addr: addr}})[0].Err; verdict.IsRejection(err) != want {
			t.Errorf("%s: got %v", addr, err)
		}
	}
}
