package view

import (
	"context"
	"time"

	"holdfast/cmd/internal/poll"
)

const (
	// ElectionWait is how long a command waits for the sentinels to elect a leader.
	ElectionWait = 10 * time.Second

	electionPoll = 200 * time.Millisecond
)

// AwaitElection queries the group again while hasLeader rejects it. It gives up after ElectionWait, or once a
// sentinel reports that the leader has been missing for longer than an election takes.
func (g *Group) AwaitElection(ctx context.Context, hasLeader func(*Group) bool) {
	deadline := time.Now().Add(ElectionWait)
	for !hasLeader(g) && g.mayBeElecting() {
		if time.Now().After(deadline) || !poll.Sleep(ctx, electionPoll) {
			return
		}
		*g = AskGroup(ctx, g.Name, nil, g.Answering())
	}
}

func (g *Group) mayBeElecting() bool { return g.Topology != nil && g.Topology.Leaderless == "" }
