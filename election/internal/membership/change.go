package membership

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"holdfast/election/internal/consensus"
	"holdfast/election/internal/health"
)

// AddWait is how long a new sentinel may take to copy the raft log and send its first report to the
// leader.
const AddWait = 20 * time.Second

// Add adds a sentinel, and gives it a vote once awaitReport confirms that it has copied the log.
func Add(raft *consensus.Node, v *View, m consensus.Member, awaitReport func(ctx context.Context, id string) error) error {
	if err := v.checkVersions(); err != nil {
		return err
	}
	there, old, err := v.place(m)
	if there || err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), AddWait)
	defer cancel()
	if !slices.Contains(v.Joining, m) {
		if err := greet(ctx, raft, m); err != nil {
			return err
		}
		if old != "" {
			if err := replace(ctx, raft, m.ID, old); err != nil {
				return err
			}
		}
		if err := raft.Add(m); err != nil {
			return err
		}
	}
	if err := awaitReport(ctx, m.ID); err != nil {
		return err
	}
	return raft.Promote(m)
}

// greet checks that the new sentinel m answers with the expected ID and address, and does not already
// belong to a raft cluster.
func greet(ctx context.Context, raft *consensus.Node, m consensus.Member) error {
	g, err := raft.Greet(ctx, m.Addr)
	switch {
	case err != nil:
		return fmt.Errorf("TRYAGAIN cannot reach a new sentinel at %s, which must be its raft address: %w. Start it with --join and the address of this one", m.Addr, err)
	case g.ID != m.ID:
		return fmt.Errorf("ERR the sentinel at %s is %s, not %s: see its raft.id", m.Addr, g.ID, m.ID)
	case g.Addr != m.Addr:
		return fmt.Errorf("ERR sentinel %s advertises the raft address %s, not %s: use the advertised address", m.ID, g.Addr, m.Addr)
	case !g.New() && !raft.BeganToJoin(ctx, m):
		return fmt.Errorf("ERR the sentinel at %s already belongs to a group: stop it, move raft.db and snapshots out of its dir, and start it with --join", m.Addr)
	}
	return nil
}

// replace removes the raft member with the given ID so that a new sentinel can reuse the ID. It fails
// if the member still responds at its old address, because two processes could then vote under one ID.
func replace(ctx context.Context, raft *consensus.Node, id, old string) error {
	if g, err := raft.Greet(ctx, old); err == nil && g.ID == id {
		return fmt.Errorf("ERR sentinel %s runs at %s: stop it first, or give the new one another id", id, old)
	}
	return raft.Remove(id)
}

// Remove removes a sentinel. A leader does not remove itself: it steps down and returns
// consensus.ErrNotLeader, so that the request is retried on the next leader.
func Remove(raft *consensus.Node, v *View, id string) error {
	if err := cmp.Or(v.checkVersions(), v.mayRemove(id), v.checkQuorums(id)); err != nil {
		return err
	}
	if id == v.Leader {
		return stepDown(raft, id)
	}
	return raft.Remove(id)
}

// stepDownWait limits how long stepDown retries.
const stepDownWait = 5 * time.Second

// stepDown transfers leadership and returns ErrNotLeader on success. A busy machine may need several
// attempts.
func stepDown(raft *consensus.Node, self string) error {
	for deadline := time.Now().Add(stepDownWait); ; time.Sleep(health.Tick) {
		err := raft.StepDown()
		switch {
		case err == nil || !raft.IsLeader():
			return consensus.ErrNotLeader
		case time.Now().After(deadline):
			return fmt.Errorf("TRYAGAIN %s is the leader and cannot transfer leadership: %w", self, err)
		}
	}
}
