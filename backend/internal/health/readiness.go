package health

import (
	"cmp"
	"errors"
	"fmt"

	"holdfast/backend/internal/role"
)

// Readiness describes a node that has loaded its data and is not shutting down. It decides what the node
// answers at /readyz.
//
// A rolling update stops the next node as soon as the previous one is ready. So a node is ready only
// if the group can rely on it in place of another node. Readiness says nothing about the other nodes.
type Readiness struct {
	Role      role.State
	Monitored bool   // the sentinel leader has contacted the node recently
	WaitsFor  string // why the node is waiting for its group; may be empty

	// The remaining fields matter only for a replica.
	Linked     bool   // the resync has finished, and the master's writes arrive
	LinkError  string // why the last connection to the master ended; may be empty
	Behind     int64  // bytes still missing of what the master had when this process joined the group
	Promotable bool   // replica-priority is above 0
	Holder     bool   // the replica's acknowledgements count in the current epoch
	Spare      bool   // only its zone keeps the replica from being a holder
}

// Check returns nil if the node is ready, or else the reason why it is not. The rules:
//
//  1. A node of a group needs a role and contact with the sentinel leader. Without that contact, no
//     failover could use it.
//  2. A master must serve.
//  3. A replica must have finished its resync and be connected to its master.
//  4. A replica of a group must have what the master wrote before the replica started. Until then, its
//     data may name it as a holder although the sentinels have dropped it since.
//  5. A replica that may be promoted must be a holder. Otherwise a failover would not count it, and would
//     wait for the node that is stopped next. No failover waits for a spare replica.
func (f Readiness) Check() error {
	switch st := f.Role; {
	case st.Kind == role.None:
		return errors.New(cmp.Or(f.WaitsFor, "the sentinels have not given this node a role yet"))
	case st.Managed && !f.Monitored:
		return errors.New(cmp.Or(f.WaitsFor, "the sentinel leader does not contact this node"))
	case st.Kind == role.Replica:
		return f.checkReplica()
	case !st.Serving || st.Draining:
		return errors.New("this master does not serve, because a failover is in progress")
	}
	return nil
}

func (f Readiness) checkReplica() error {
	switch {
	case !f.Linked:
		return fmt.Errorf("this replica is not in sync with its master %s: %s", f.Role.Master, cmp.Or(f.LinkError, "the resync has not finished"))
	case !f.Role.Managed:
		return nil
	case f.Behind > 0:
		return fmt.Errorf("this replica is catching up, and is at least %d bytes behind its master", f.Behind)
	case f.Promotable && !f.Holder && !f.Spare:
		return errors.New("the sentinels do not count this replica's acknowledgements yet")
	}
	return nil
}
