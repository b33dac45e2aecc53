package engine

import (
	"log/slog"
	"testing"

	"holdfast/backend/resp"
	"holdfast/conf"
	"holdfast/election/topology"
	"holdfast/proxy/internal/discovery"
	"holdfast/proxy/internal/freshness"
	"holdfast/proxy/internal/nodeconn"
)

// A node that names no capabilities, like those of the first release, has none.
func TestLinkKnowsAbilities(t *testing.T) {
	for capa, want := range map[string]bool{"one": true, "another one": true, "": false, "ones": false} {
		words := []string{"version", "1", "run-id", "r", "role", "replica"}
		if capa != "" {
			words = append(words, "capa", capa)
		}
		v, err := resp.Parse(resp.AppendCommand(nil, words...))
		if err != nil {
			t.Fatal(err)
		}
		l := &loop{engine: &Engine{nodes: new(nodeconn.Dialer), progress: make(map[string]*freshness.Progress)}}
		l.engine.source = discovery.New(&conf.ProxyConfig{}, nil, slog.Default(), new(topology.Watch))
		qc := &queueConn{nodeQueue: &nodeQueue{loop: l, node: &node{}}, node: &node{}}
		if trouble := takeHello(qc, v); trouble != "" || qc.hello.Can("one") != want {
			t.Errorf("capa %q: %q, can %v", capa, trouble, qc.hello.Can("one"))
		}
	}
}
