package backend

import (
	"errors"
	"fmt"
	"time"

	"holdfast/backend/internal/member"
	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
)

// reportStranger reports a problem if the configured master belongs to another group.
func (u *upstream) reportStranger(cs *protocol.Conditions) {
	if s := u.status(); s.Stranger {
		cs.Problemf(protocol.KindStranger, "cannot replicate: %s", s.LastError)
	}
}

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

// writePromise saves to disk which group the node belongs to, and the lowest epoch (failover number)
// for which it still accepts requests. The first call also locks the data directory and assigns the
// node ID.
func (n *Node) writePromise(next member.Promise) error {
	err := n.dirs.LockForGroup()
	if err == nil {
		if n.identity.NodeID() == "" {
			n.identity.LoadNodeID(n.dirs.Home())
		}
		err = next.Write(n.dirs.Home())
	}
	if err != nil {
		if n.disk.LogRefusal(time.Now()) {
			n.Log.Error(err.Error())
		}
		return fmt.Errorf("ERR %w", err)
	}
	if dir := n.Config().Dir; dir != n.dirs.Home() { // the dir setting has changed since the start, and the next start may use the new directory
		if err := next.Write(dir); err != nil {
			n.Log.Warn(err.Error())
		}
	}
	return nil
}

// renewIdentity replaces the node ID and the incarnation (the ID of this copy of the data) when the
// sentinels report that another process has the same IDs. A master or replica keeps its IDs, because
// its acknowledgements are recorded under them; the result is then false, and the other process must
// change instead.
func (n *Node) renewIdentity(why string) bool {
	n.roles.change.Lock()
	defer n.roles.change.Unlock()
	if n.SharedRole.Load().Kind != role.None || n.Loading.Load() {
		return false
	}
	n.identity.Renew(true, why)
	return true
}
