package backend

import (
	"context"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/join"
	"holdfast/backend/internal/role"
	"holdfast/backend/internal/rolechange"
	"holdfast/backend/protocol"
)

// The master does not see the reads of a replica's direct clients, and of proxies whose reads are not fresh. So the
// replica sends REPLCONF RECALL before them, which the master takes for a use of the data, and repeats it while they
// continue. Such reads must not depend on the master, so they also run if it does not answer.
const (
	recallTimeout = maxReadLease + 100*time.Millisecond
	recallLasts   = protocol.LeaseQuiet * 19 / 20
	recallAgain   = protocol.LeaseQuiet * 2 / 5
)

func isRecall(args [][]byte) bool { return len(args) == 2 && equalFold(string(args[1]), "recall") }

// leaseRecaller sends REPLCONF RECALL for a replica. The engine lock guards it.
type leaseRecaller struct {
	*engine.State
	clients  *clientTable
	joiner   *join.Joiner
	upstream *rolechange.Upstream

	needed  bool   // a proxy with fresh reads has connected; other groups have no leases
	epoch   uint64 // of the master that was asked last
	askedAt int64  // State.Uptime at the beginning of the last finished recall
	asking  bool
	stalled stalledSessions
}

// admit is readLease.admit at a replica. The master knows of the reads on a link that has sent HOLDFAST REACH.
func (r *leaseRecaller) admit(s *session, now int64) bool {
	if s.reach.epoch != 0 || r.refresh(now) {
		return true
	}
	r.stalled.add(s)
	return false
}

// isNeeded reports whether the group may have leases. No proxy tells a hidden replica.
func (r *leaseRecaller) isNeeded() bool { return r.needed || !r.Config().ReplicaAnnounced }

// serveListeners runs every second, for the clients that learn of changes without a request.
func (r *leaseRecaller) serveListeners() {
	if r.isNeeded() && r.Role.Kind == role.Replica && r.clients.anyListens(func(c *session) bool { return !c.native }) {
		r.refresh(r.Uptime())
	}
}

// refresh begins a recall if one is due, and reports whether reads may run meanwhile.
func (r *leaseRecaller) refresh(now int64) bool {
	age, epoch, master := time.Duration(now-r.askedAt), r.Role.Epoch, r.Role.Master
	if r.epoch != epoch {
		age = recallLasts
	}
	if !r.isNeeded() || age < recallAgain || !r.upstream.Connected() || r.Tasks.Canceled() {
		return true
	}
	if !r.asking {
		r.asking = true
		r.Tasks.Go(func() {
			r.ask(master)
			r.Mu.LockDuringScript()
			defer r.Mu.Unlock()
			r.asking, r.askedAt, r.epoch = false, now, epoch
			r.stalled.resume()
		})
	}
	return age < recallLasts
}

func (r *leaseRecaller) ask(master string) {
	ctx, cancel := context.WithTimeout(r.Tasks.Context(), recallTimeout)
	defer cancel()
	if conn, err := r.joiner.ConnectAsReplica(ctx, master); err == nil {
		_, _ = conn.Do(ctx, "REPLCONF", "RECALL") // a master of 0.3.0 answers with an error, and has no lease
		conn.Close()
	}
}
