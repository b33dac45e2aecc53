package backend

import (
	"errors"
	"fmt"

	"holdfast/backend/internal/member"
)

// ResetGroupID erases the group ID from the data directory of a stopped node, so that the node accepts
// the next sentinels that contact it. The data is kept. found is false if dir does not belong to a
// member of a group. With dryRun, the function only checks that the node is stopped.
func ResetGroupID(dir string, dryRun bool) (found bool, err error) {
	p, found, err := member.ReadPromise(dir)
	if !found || err != nil {
		return found, err
	}
	lock, err := member.LockDir(dir, true, 0)
	if errors.As(err, new(*member.InUse)) {
		return true, fmt.Errorf("a node is running in %s: stop it first", dir)
	}
	if err != nil {
		return true, err
	}
	defer lock.Close()
	if dryRun {
		return true, nil
	}
	return true, member.ResetGroup(dir, p)
}
