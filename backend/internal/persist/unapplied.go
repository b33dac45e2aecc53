package persist

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"holdfast/backend/internal/format/snapshot"
	"holdfast/backend/internal/rdb"
	"holdfast/backend/internal/repl"
)

const (
	unappliedPrefix = unusedPrefix + "unfit-"
	// maxUnapplied limits the copies, because a master may send such commands without end. The oldest ones stay: after
	// the first full resync, the replica has only its master's data.
	maxUnapplied = 3
)

// Unapplied preserves the data of a replica that cannot apply its master's stream. The master may be the one whose data
// is wrong, and the full resync that follows would then destroy the good copy. It is safe for concurrent use.
type Unapplied struct {
	Keeper  *Keeper
	Salvage *snapshot.Snapshotter // also takes snapshots of an unfit node
	Stalled func() bool           // reports whether replication has stopped before a command, as for lack of memory

	mu sync.Mutex // held during Keep, so that a full resync waits for a copy that has begun
}

// Keep preserves the data if the node is such a replica, and returns the directory. Repeated calls make one copy. It
// links the append-only files if they have all the data. Otherwise it saves what is in memory, which may include a part
// of the transaction that failed. The caller does not hold the engine lock.
func (u *Unapplied) Keep(ctx context.Context) (dir string, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	k, root := u.Keeper, u.Keeper.Config().Dir
	if _, dropped := k.Fitness.Dropped(); dropped || k.Fitness.Fit() && !u.Stalled() {
		return "", nil
	}
	k.AOF.Flush()
	k.Mu.Lock()
	dir = filepath.Join(root, fmt.Sprintf("%s%.12s-%d", unappliedPrefix, k.Stream.History().ID, k.Stream.Offset()))
	inFiles := k.AOF.Complete() && k.AOF.Writer().Pos() == k.Stream.Offset()
	k.Mu.Unlock()
	others := slices.DeleteFunc(unusedDirs(root), func(d string) bool { return d == dir || !strings.HasPrefix(filepath.Base(d), unappliedPrefix) })
	switch {
	case len(others) >= maxUnapplied:
		k.Log.Warn("This replica cannot apply its master's stream. Not keeping its data, because earlier copies are still there. "+
			"Move the directories "+unappliedPrefix+"… elsewhere to have data kept again", "dir", root)
		return "", nil
	case inFiles:
		err = k.KeepFiles(dir)
	default:
		err = k.keepSnapshot(ctx, u.Salvage, dir, u.header)
	}
	if err == nil {
		k.Log.Warn("This replica cannot apply its master's stream. Keeping its data before a full resync, in case the master's is wrong", "dir", dir)
	}
	return dir, err
}

// header describes the data without a replication position, which the data does not match. The engine lock is held.
func (u *Unapplied) header() rdb.Info { return u.Keeper.Describe(repl.Cut{}) }
