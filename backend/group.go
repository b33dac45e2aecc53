package backend

import (
	"errors"
	"fmt"

	"holdfast/backend/internal/datadir"
	"holdfast/conf"
)

// ResetGroupID erases the group ID from the data directory of a stopped node, so that the node accepts
// the next sentinels that contact it. The data is kept. found is false if dir does not belong to a
// member of a group. With dryRun, the function only checks that the node is stopped.
func ResetGroupID(dir string, dryRun bool) (found bool, err error) {
	p, found, err := datadir.ReadPromise(dir)
	if errors.Is(err, conf.ErrDamaged) {
		return true, fmt.Errorf("the file %s in %s is damaged: start and stop the node, which replaces it", datadir.PromiseFile, dir)
	}
	if !found || err != nil {
		return found, err
	}
	lock, err := datadir.LockDir(dir, true, 0)
	if errors.As(err, new(*datadir.InUse)) {
		return true, fmt.Errorf("a node is running in %s: stop it first", dir)
	}
	if err != nil {
		return true, err
	}
	defer lock.Close()
	if dryRun {
		return true, nil
	}
	return true, datadir.ResetGroup(dir, p)
}
