package serve

import (
	"strings"
	"testing"

	"holdfast/backend/resp"
	"holdfast/conf"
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

func TestRemovalAdvisesWriteAcks(t *testing.T) {
	for _, c := range []struct {
		machines   int
		acks, want string
	}{
		{4, "2", ""},
		{3, "2", "SENTINEL SET m write-acks 1 "},
		{4, "3", "SENTINEL SET m write-acks 1 "},
		{3, "1", ""},
		{1, "1", ""},
	} {
		got := (&removal{group: "m"}).writeAcksAdvice(map[string]resp.Value{"write-acks": {Text: c.acks}}, c.machines)
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestRemovalDoesNotWaitForLostNodes(t *testing.T) {
	lost, loading := &topology.Topology{Reason: "run SENTINEL FAILOVER m FORCE on any sentinel"}, &topology.Topology{Reason: "still loading: b:1"}
	if !needsOperator(lost, 2*restartWait) || needsOperator(lost, 0) || needsOperator(loading, stepWait) {
		t.Error("a removal must give up early exactly if the group waits for nodes that stay down")
	}
}

func TestNewGroupSurvivesAMinority(t *testing.T) {
	p := plan{options: &options{}, self: "a"}
	for machines, want := range map[string]string{"a": "1", "abc": "1", "abcd": "1", "abcde": "2", "abcdef": "2", "abcdefg": "3"} {
		got := p.membership(entrance{machines: strings.Split(machines, "")})
		if got.Value(conf.Sentinel, "monitor.write-acks") != want {
			t.Errorf("%d machines: got %v, want write-acks %s", len(machines), got, want)
		}
	}
}
