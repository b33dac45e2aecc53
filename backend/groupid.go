package backend

import (
	"errors"
	"fmt"

	"holdfast/backend/internal/member"
	"holdfast/backend/protocol"
)

// groupID returns the id of the group that decides the node's role, or "" if none does.
func (st *roleState) groupID() string {
	if !st.managed {
		return ""
	}
	return st.Group
}

// reportStranger names a master of another group at the address that this node was told to follow.
func (u *upstream) reportStranger(cs *protocol.Conditions) {
	if s := u.status(); s.Stranger {
		cs.Problemf(protocol.KindStranger, "cannot replicate: %s", s.LastError)
	}
}

// ResetGroupID makes the stopped node in dir forget its group's id, so that it accepts the next
// sentinels that contact it. It keeps the data. found is false if dir is not that of a node of a
// group. With dryRun it only checks that the node is stopped.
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
