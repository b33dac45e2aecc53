package view

import (
	"context"
	"slices"
	"time"

	"holdfast/cmd/internal/poll"
)

const (
	// ElectionWait is how long a command waits for the sentinels to elect a leader.
	ElectionWait = 10 * time.Second

	electionPoll = 200 * time.Millisecond
)

// AwaitElection queries the group again while hasLeader rejects it. It gives up after ElectionWait, or once all
// sentinels report that the leader has been missing for some seconds.
func (g *Group) AwaitElection(ctx context.Context, hasLeader func(*Group) bool) {
	sentinels, deadline := g.Answering(), time.Now().Add(ElectionWait)
	for !hasLeader(g) && g.mayBeElecting() {
		if time.Now().After(deadline) || !poll.Sleep(ctx, electionPoll) {
			return
		}
		again := AskGroup(ctx, g.Name, nil, sentinels)
		if len(again.Answering()) > 0 && again.Err == nil && again.Topology.SameGroup(g.Topology) {
			*g = again
		}
	}
}

func (g *Group) mayBeElecting() bool {
	return slices.ContainsFunc(g.Answering(), func(addr string) bool {
		return g.Monitors(addr) && g.topologies[addr].Leaderless == ""
	})
}
