package view

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"holdfast/backend/netio/freeport"
	"holdfast/backend/netio/testkit"
	"holdfast/backend/resp"
	"holdfast/election/topology"
)

// sentinel is what a scripted sentinel reports.
type sentinel struct {
	id       string
	topology topology.Topology
	leads    func() bool
}

func (s sentinel) start(t *testing.T) string {
	return testkit.StartScripted(t, func(request string) []byte {
		switch {
		case strings.HasPrefix(request, "HOLDFAST WATCH"):
			return resp.AppendBulk(nil, s.topology.Marshal())
		case request != "INFO":
			return resp.AppendSimple(nil, "OK")
		}
		info := "holdfast_raft_term:1\r\nholdfast_raft_id:" + s.id + "\r\n"
		if s.leads() {
			info += "holdfast_raft_leader:" + s.id + "\r\n"
		}
		return resp.AppendBulkString(nil, info)
	})
}

func hasLeader(g *Group) bool { return g.Leader() != "" }

// The leader of another group answers at an address that only the topology lists, and has the same raft ID.
func TestElectionIsAwaitedInTheOwnGroup(t *testing.T) {
	var asked atomic.Int32
	stranger := sentinel{"a", topology.Topology{GroupID: "other"}, func() bool { return true }}.start(t)
	listed := []string{stranger, freeport.Addr(t)}
	own := sentinel{"a", topology.Topology{GroupID: "own", Sentinels: listed}, func() bool { return asked.Add(1) > 2 }}.start(t)

	g := AskGroup(t.Context(), "m", nil, []string{own})
	if !slices.Equal(g.Answering(), []string{own}) || len(g.Strangers) != 1 {
		t.Fatalf("%v answer, and the strangers are %v", g.Answering(), g.Strangers)
	}
	g.AwaitElection(t.Context(), hasLeader)
	if g.Leader() != own {
		t.Errorf("the leader is %q, want %s", g.Leader(), own)
	}
}

// The given sentinel is cut off, and the topology's others are a stranger and the next leader.
func TestElectionIsAwaitedBeyondASentinelThatIsCutOff(t *testing.T) {
	var asked atomic.Int32
	stranger := sentinel{"c", topology.Topology{GroupID: "other"}, func() bool { return true }}.start(t)
	next := sentinel{"b", topology.Topology{GroupID: "own", Version: 2}, func() bool { return asked.Add(1) > 2 }}.start(t)
	stale := topology.Topology{GroupID: "own", Version: 1, Sentinels: []string{stranger, next}, Leaderless: "no majority"}
	cutOff := sentinel{"a", stale, func() bool { return false }}.start(t)

	g := AskGroup(t.Context(), "m", nil, []string{cutOff})
	if g.Topology.Version != 2 {
		t.Errorf("got version %d of the topology, want 2", g.Topology.Version)
	}
	g.AwaitElection(t.Context(), hasLeader)
	if g.Leader() != next {
		t.Errorf("the leader is %q, want %s", g.Leader(), next)
	}
}

func TestLostQuorumIsNotAwaited(t *testing.T) {
	var asked atomic.Int32
	own := sentinel{"a", topology.Topology{GroupID: "own", Leaderless: "no majority"}, func() bool { return asked.Add(1) > 1 }}.start(t)
	g := AskGroup(t.Context(), "m", nil, []string{own})
	g.AwaitElection(t.Context(), hasLeader)
	if asked.Load() != 1 {
		t.Errorf("the sentinel was asked %d times", asked.Load())
	}
}
