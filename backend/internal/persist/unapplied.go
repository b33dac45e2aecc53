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

func isUnapplied(dir string) bool { return strings.HasPrefix(filepath.Base(dir), unappliedPrefix) }

// Unapplied preserves the data of a replica that cannot apply its master's stream. The master may be the one whose data
// is wrong, and the full resync that follows would then destroy the good copy. A replica that only lacks memory keeps
// nothing, because it may need the disk for that resync. Unapplied is safe for concurrent use.
type Unapplied struct {
	Keeper  *Keeper
	Salvage *snapshot.Snapshotter // also takes snapshots of an unfit node

	mu sync.Mutex // held during Keep, so that a full resync waits for a copy that has begun
}

// Keep preserves the data if the node is such a replica, and returns the directory. Repeated calls make one copy. It
// links the append-only files if they have all the data. Otherwise it saves what is in memory, which may include a part
// of the transaction that failed. The caller does not hold the engine lock.
func (u *Unapplied) Keep(ctx context.Context) (dir string, err error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	k := u.Keeper
	if fault := k.Fitness.Fault(); fault == nil || fault.Dropped || fault.Memory {
		return "", nil
	}
	root := k.Config().Dir
	k.AOF.Flush()
	k.Mu.Lock()
	dir = filepath.Join(root, fmt.Sprintf("%s%.12s-%d", unappliedPrefix, k.Stream.History().ID, k.Stream.Offset()))
	inFiles := k.AOF.Complete() && k.AOF.Writer().Pos() == k.Stream.Offset()
	k.Mu.Unlock()
	others := slices.DeleteFunc(unusedDirs(root), func(d string) bool { return d == dir || !isUnapplied(d) })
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
