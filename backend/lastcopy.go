package backend

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"holdfast/backend/internal/persist"
	"holdfast/backend/internal/repl"
	"holdfast/backend/protocol"
)

// lastCopy keeps a full resync from destroying data that may exist nowhere else. It concerns a replica
// that has data, and a master whose history does not continue that data (repl.Kinship):
//
//  1. While sentinels are about to choose the first master, the replica refuses the snapshot of a Holdfast
//     master. That master has probably restarted without its data, and the sentinels will prefer the
//     replica. An operator overrides this with REPLICAOF or HOLDFAST DROPDATA.
//  2. Otherwise the replica first saves unrelated data (persist.Keeper), and refuses the snapshot if it
//     cannot.
//  3. It saves diverged data too, unless that is the ordinary result of a failover: in a group, if the
//     writes fit into the file of discarded writes or were never confirmed; outside, after REPLICAOF.
//  4. Outside a group, a master may start a new history at every restart, as a cache does, and its replicas
//     must follow it unattended. So a replica saves what it has received from that master only until it has
//     maxUnused such copies, and a replica without data files follows even if it cannot save.
//
// Whatever the histories say, a replica that cannot apply its master's stream keeps its data too (persist.Unapplied).
type lastCopy struct {
	n         *Node
	unapplied persist.Unapplied

	watchedAt atomic.Pointer[time.Time] // the last probe of sentinels that have no epoch yet; nil if there was none

	// loadedID is the fingerprint of the files that a node outside a group has loaded, if they have no
	// replication ID. The engine lock guards it.
	loadedID string
	// keptLineage is the lineage of the data that was last saved. Only the replication link uses it.
	keptLineage string
}

const (
	// watchTime is how long rule 1 outlasts the last probe. It covers the election of another leader, and
	// ends the refusal after SENTINEL REMOVE, of which the node is not told.
	watchTime = 15 * time.Second
	// maxUnused is the limit of rule 4. The oldest directories stay, because a master that restarts
	// repeatedly has lost its data the first time.
	maxUnused = 3
)

var errBeforeFirstMaster = errors.New("refusing a full resync: the master lacks data that this node has, and the sentinels have not chosen the first master yet. " +
	"To follow the master anyway, send the node HOLDFAST DROPDATA: it saves its data first")

// noteWatched records a probe of sentinels that have not chosen the first master yet.
func (c *lastCopy) noteWatched() {
	now := time.Now()
	c.watchedAt.Store(&now)
}

// watched reports whether such sentinels still probe the node.
func (c *lastCopy) watched() bool {
	at := c.watchedAt.Load()
	return at != nil && time.Since(*at) < watchTime
}

// size returns the number of keys and function libraries. The engine lock is held.
func (c *lastCopy) size() int { return c.n.Store.Len() + len(c.n.scripts.Codes()) }

// origin describes the node's data. The engine lock is held.
func (c *lastCopy) origin() repl.Origin {
	n := c.n
	return repl.Origin{History: n.Stream.History(), Offset: n.Stream.Offset(), Lineage: n.Store.ScanOrder().Lineage(), Managed: n.Role.Managed}
}

// unrelatedTo reports whether the node's data has another origin than that of m.
func (c *lastCopy) unrelatedTo(m repl.Master) bool {
	c.n.Mu.Lock()
	defer c.n.Mu.Unlock()
	o := c.origin()
	if _, dropped := c.n.Fitness.Dropped(); dropped { // the files have the data, and only its lineage is left in memory
		return m.Lineage != "" && m.Lineage != o.Lineage
	}
	return o.UnrelatedTo(m)
}

// supersededBy reports whether the node's data is unrelated to that of the master which its sentinels
// have named. A higher epoch or offset then does not make it newer.
func (c *lastCopy) supersededBy(m repl.Master) bool {
	st := c.n.SharedRole.Load()
	return st.Managed && m.Epoch >= st.ActedEpoch && c.unrelatedTo(m)
}

// protect returns nil when the snapshot may replace the node's data, after saving the data if necessary.
func (c *lastCopy) protect(ctx context.Context, sync repl.Sync) error {
	n, cfg := c.n, c.n.Config()
	if n.Fitness.Damaged() {
		return n.repair.keepFiles()
	}
	if err := c.protectUnapplied(ctx); err != nil {
		return err
	}
	o, atRisk := c.atRisk(sync)
	waived := n.upstream.MayDrop.Load()
	switch {
	case !atRisk:
		return nil
	case o.Managed || n.upstream.Asked.Load():
	case c.watched() && sync.Master.Native && !waived:
		return errBeforeFirstMaster
	case n.upstream.Joined.Load() && n.keeper.Count() >= maxUnused:
		n.Log.Warn("The master's history does not continue this node's data. Replacing that data without saving it, because earlier copies are still there. "+
			"Move the directories unused-… elsewhere to have data saved again", "dir", cfg.Dir, "master", sync.Master.Addr)
		return nil
	}
	dir := persist.ReplacedDir(cfg.Dir, o.History.ID, o.Offset)
	var err error
	if n.Fitness.Fit() {
		err = n.keeper.KeepData(ctx, dir)
	}
	if !n.Fitness.Fit() || err != nil && waived {
		err = errors.Join(err, n.keeper.KeepFiles(dir))
	}
	switch {
	case err == nil:
		c.keptLineage = o.Lineage
		n.Log.Warn("The master's history does not continue this node's data. Keeping that data before the full resync replaces it", "dir", dir, "master", sync.Master.Addr)
	case waived:
		n.Log.Error("Replacing data that the master lacks without saving it, as allowed by HOLDFAST DROPDATA. The node's files are kept if possible", "dir", dir, "err", err)
	case !o.Managed && !cfg.AppendOnly && len(cfg.Save) == 0 && ctx.Err() == nil:
		n.Log.Error("Replacing data that the master lacks: it cannot be saved, and this node is configured to keep nothing on disk", "dir", dir, "err", err)
	default:
		return fmt.Errorf("the master lacks this node's data, which cannot be saved in %s: %w. Make room on the disk, or send the node HOLDFAST DROPDATA", dir, err)
	}
	return nil
}

// protectUnapplied is protect for a replica that cannot apply its master's stream.
func (c *lastCopy) protectUnapplied(ctx context.Context) error {
	n, cfg := c.n, c.n.Config()
	dir, err := c.unapplied.Keep(ctx)
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	diskless := !n.SharedRole.Load().Managed && !cfg.AppendOnly && len(cfg.Save) == 0 // see rule 4
	if !diskless && !n.upstream.MayDrop.Load() {
		return fmt.Errorf("this node could not apply a command, so the master's data may be wrong, and its own cannot be saved in %s: %w. "+
			"Make room on the disk, or send the node HOLDFAST DROPDATA", dir, err)
	}
	n.Log.Error("Replacing data that cannot be saved, although this replica could not apply its master's stream. The node's files are kept if possible",
		"dir", dir, "err", errors.Join(err, n.keeper.KeepFiles(dir)))
	return nil
}

// atRisk reports whether the snapshot would destroy data that needs protection.
func (c *lastCopy) atRisk(sync repl.Sync) (repl.Origin, bool) {
	n := c.n
	unrelated := c.unrelatedTo(sync.Master)
	n.Mu.Lock()
	defer n.Mu.Unlock()
	o := c.origin()
	if _, dropped := n.Fitness.Dropped(); dropped {
		return o, unrelated && o.Lineage != c.keptLineage
	}
	kinship, from := o.Kinship(sync)
	switch {
	case kinship == repl.Continued || c.size() == 0:
		return o, false
	case kinship == repl.Unrelated:
		return o, true
	case !o.Managed:
		return o, !n.upstream.Asked.Load()
	case o.History.DataEpoch() == 0:
		return o, true
	}
	return o, n.Stream.CommitInfo().ConfirmedAfter(from) && (from == 0 || !n.Stream.HasTail(from))
}

// nameFiles gives a replication ID to the data that was just loaded from files that have none. It is
// derived from their contents, so the sentinels recognize the same files on several machines.
// The engine lock is held.
func (c *lastCopy) nameFiles() {
	n, id := c.n, c.n.loading.Fingerprint()
	if n.Role.Managed {
		n.Stream.Reset(repl.NewHistory(id, 0, 0), 0, 0)
	} else { // a master without replicas records no stream
		c.loadedID = id
	}
}

// describe returns what the sentinels need to compare the node's data with that of others. The engine
// lock is held.
func (c *lastCopy) describe() protocol.DataSet {
	n, o := c.n, c.origin()
	d := protocol.DataSet{Known: true, Keys: int64(c.size()), Lineage: o.Lineage, ID: o.History.ID,
		FormerID: o.History.ID2, FormerUntil: int64(o.History.Second), Holders: n.Stream.CommitInfo().GroupString()}
	if d.FormerID == "" && c.loadedID != "" && !n.saves.EverChanged() && !n.upstream.Joined.Load() {
		d.FormerID, d.FormerUntil = c.loadedID, int64(o.Offset)
	}
	return d
}

// forSeal returns the description for the reply to SEAL.
func (c *lastCopy) forSeal() protocol.DataSet {
	c.n.Mu.Lock()
	defer c.n.Mu.Unlock()
	return c.describe()
}

// forProbe returns the description for sentinels that have no epoch yet. It is unknown while the engine
// lock is busy, because a probe must not wait.
func (c *lastCopy) forProbe() protocol.DataSet {
	if c.n.Loading.Load() || !c.n.Mu.TryLock() {
		return protocol.DataSet{}
	}
	defer c.n.Mu.Unlock()
	return c.describe()
}
