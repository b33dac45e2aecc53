package statuspage

import (
	"slices"
	"testing"
	"time"

	"holdfast/backend/resp"
	"holdfast/election/topology"
	"holdfast/election/verdict"
)

func TestPageNamesAllReplicasWithTheSameProblem(t *testing.T) {
	unlinked := resp.Info{"role": "slave", "master_host": "m", "master_port": "1", "master_sync_in_progress": "0", "loading": "0", "master_link_down_since_seconds": "9"}
	var s Snapshot
	s.judge(verdict.Facts{
		Topology: &topology.Topology{Phase: topology.Stable, Master: topology.Node{Addr: "m:1", Up: true}, Replicas: []topology.Node{{Addr: "a:1"}, {Addr: "b:1"}}},
		Nodes:    []verdict.Node{{Addr: "m:1", Info: resp.Info{"role": "master"}}, {Addr: "a:1", Info: unlinked}, {Addr: "b:1", Info: unlinked}},
	})
	got := verdict.NewDigest(s.reported, time.Now()).Problems
	if !slices.ContainsFunc(got, func(e verdict.Entry) bool { return e.Kind == "link-down" && e.Subject == "a:1 b:1" }) {
		t.Errorf("got %v", got)
	}
}
