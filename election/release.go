package election

import (
	"context"
	"errors"
	"sync"
	"time"

	"holdfast/backend/protocol"
	"holdfast/election/internal/api"
	"holdfast/election/internal/group"
	"holdfast/election/internal/probe"
)

// Once the removal of a group is committed, its nodes are released: they are told that no sentinel decides
// their roles any more. A node that is never reached keeps refusing REPLICAOF, which is safe.
const (
	releaseWait  = api.LeaderWait / 2 // how long SENTINEL REMOVE waits for the nodes
	releaseRetry = time.Second
	releaseFor   = time.Minute // how long each sentinel keeps trying afterward
)

// release tries once to release each node of g, so that a client can send REPLICAOF as soon as
// SENTINEL REMOVE has returned.
func (ld leader) release(g *group.Group) {
	var nodes []probe.Options
	ld.loop.look(func(l *loop) { nodes = l.nodesToRelease(g) })
	ctx, cancel := context.WithTimeout(context.Background(), releaseWait)
	defer cancel()
	var wg sync.WaitGroup
	for _, node := range nodes {
		wg.Go(func() { _ = releaseNode(ctx, g, node) }) // releaseRemoved retries, and logs a failure
	}
	wg.Wait()
}

// releaseRemoved releases, in the background, the nodes of the groups that were removed between two
// states. Every sentinel does so, because the leader may fail right after the commit.
func (l *loop) releaseRemoved(before, state *group.State) {
	if before == nil {
		return
	}
	for name := range state.Removed {
		g := before.Groups[name]
		for _, node := range l.nodesToRelease(g) {
			l.start(func(ctx context.Context) {
				if err := keepReleasing(ctx, g, node); err != nil {
					l.log.Warn("A node was not told that its group was removed, so it may still refuse REPLICAOF", "node", node.Addr, "error", err.Error())
				}
			})
		}
	}
}

// nodesToRelease returns how to connect to each node of g, or nil if g never controlled its nodes.
func (l *loop) nodesToRelease(g *group.Group) (nodes []probe.Options) {
	if g == nil || g.Epoch == 0 {
		return nil
	}
	tuning := l.tuning(g)
	tuning.Timeout = releaseWait
	for _, n := range g.Nodes {
		nodes = append(nodes, probe.Options{Addr: n.Addr, Control: n.Control, Tuning: tuning, Client: l.s.nodeOptions()})
	}
	return nodes
}

func keepReleasing(ctx context.Context, g *group.Group, node probe.Options) error {
	ctx, cancel := context.WithTimeout(ctx, releaseFor)
	defer cancel()
	for {
		err := releaseNode(ctx, g, node)
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(releaseRetry):
		}
	}
}

// releaseNode returns nil if the node no longer obeys these sentinels, whoever has released it.
func releaseNode(ctx context.Context, g *group.Group, node probe.Options) error {
	err := probe.SendOnce(ctx, node, protocol.CapRelease, protocol.Request{Command: protocol.Release, Group: g.ID, Founding: g.Founding})
	if r := protocol.RefusalOf(err); r == protocol.OtherSentinels || r == protocol.WrongGroup || errors.As(err, new(*protocol.StrangerError)) {
		return nil
	}
	return err
}
