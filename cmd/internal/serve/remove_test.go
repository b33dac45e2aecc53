package serve

import (
	"testing"

	"holdfast/backend/resp"
	"holdfast/election/topology"
)

func TestRemovalLeavesEnoughReplicas(t *testing.T) {
	group := &topology.Topology{Master: topology.Node{Addr: "a:1"}, Replicas: []topology.Node{{Addr: "b:1"}, {Addr: "c:1"}}}
	for _, c := range []struct {
		host, acks, policy string
		refused            bool
	}{
		{"a", "2", "strict", true},
		{"c", "2", "strict", true},
		{"c", "1", "strict", false},
		{"c", "2", "degrade", false},
		{"d", "2", "strict", false}, // a machine without a node
	} {
		settings := map[string]resp.Value{"write-acks": {Text: c.acks}, "write-acks-policy": {Text: c.policy}}
		if err := (&removal{host: c.host}).checkWriteAcks(settings, group); (err != nil) != c.refused {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
