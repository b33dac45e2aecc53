package backend

import (
	"context"
	"errors"
	"time"

	"holdfast/backend/internal/engine"
	"holdfast/backend/internal/group/join"
	"holdfast/backend/internal/group/rolechange"
	"holdfast/backend/internal/role"
	"holdfast/backend/protocol"
	"holdfast/backend/resp"
)

// The master does not see the reads of a replica's direct clients, and of proxies whose reads are not fresh. So a read
// lease needs the consent of every replica. The rules:
//
//  1. A replica consents while it has had no such reads for protocol.LeaseQuiet, and has no listeners or replicas.
//  2. It does so only once a proxy with fresh reads has connected, so the reads of other groups do not wait. A hidden
//     replica, which gets no such connection, needs none.
//  3. Before such a read, it withdraws its consent, and waits until the lease has run out.
//  4. The reply to REPLCONF RECALL ends that wait early. It needs a new connection, because the stream has no replies.
//  5. Without that reply, the withdrawal may be lost too while the stream still arrives, so the lease may continue. Each
//     renewal tells its proxy the end of the stream. So the replica refuses other proxies' reads while its data is newer
//     than one lease, and repeats the recall every second. Direct clients have no other node to ask, and are served.

// recallTimeout leaves time for the withdrawal to reach the master.
const recallTimeout = protocol.MaxReadLease + 100*time.Millisecond

func isRecall(args [][]byte) bool { return len(args) == 2 && equalFold(string(args[1]), "recall") }

// leaseConsent is a replica's side of the read lease. The engine lock guards it.
type leaseConsent struct {
	*engine.State
	clients  *clientTable
	joiner   *join.Joiner
	upstream *rolechange.Upstream

	wanted    bool  // a proxy with fresh reads has connected
	quietAt   int64 // the State.Uptime at which the last read is old enough
	given     bool
	recalling bool
	stalled   stalledSessions

	attempts   uint64            // counts the recalls
	unanswered bool              // the last recall has got no reply
	applied    protocol.Position // the node's position when showsRecentData last ran
	appliedAt  int64             // the State.Uptime at which it first found that position
}

// admit is readLease.admit at a replica. The master knows of the reads on a link that has sent HOLDFAST REACH.
func (c *leaseConsent) admit(s *session, now int64) bool {
	if s.reach.epoch != 0 {
		return true
	}
	c.quietAt = now + int64(protocol.LeaseQuiet)
	if c.withdraw(); c.recalling {
		c.stalled.add(s)
	} else if c.unanswered && s.linkID != "" && c.Role.Kind == role.Replica && c.showsRecentData(now) {
		s.refusedWith = laggingText
	}
	return !c.recalling
}

// showsRecentData reports whether the node may have applied a write within the length of a lease, from a master that
// still counts its consent.
func (c *leaseConsent) showsRecentData(now int64) bool {
	if at := c.Stream.Position(); at != c.applied {
		c.applied, c.appliedAt = at, now
	}
	down := c.upstream.Status().DownSince
	return now-c.appliedAt < int64(protocol.MaxReadLease) && (down.IsZero() || time.Since(down) < protocol.MaxReadLease)
}

// noteFreshProxy applies rule 2.
func (c *leaseConsent) noteFreshProxy() {
	if !c.wanted {
		c.wanted = true
		c.review()
	}
}

// review applies rule 1 every second.
func (c *leaseConsent) review() {
	switch {
	case !c.Role.Managed || c.Role.Kind == role.Master:
		c.set(false)
	case c.Role.Kind != role.Replica: // the lease of a crashed master outlasts SEAL
	case !c.wanted && c.Config().ReplicaAnnounced, c.recalling, c.Uptime() < c.quietAt, c.Feeds.Any(),
		c.clients.anyListens(func(s *session) bool { return !s.native }):
		if c.withdraw(); c.unanswered && !c.recalling {
			c.beginRecall()
		}
	default:
		c.set(true)
	}
}

func (c *leaseConsent) set(given bool) {
	c.given, c.unanswered = given, false
	if link := c.upstream.Link(); link != nil {
		link.AllowLease(given)
	}
}

// withdraw applies rule 3.
func (c *leaseConsent) withdraw() {
	if !c.given || c.Tasks.Canceled() {
		return
	}
	c.set(false)
	c.recalling = true
	c.showsRecentData(c.Uptime()) // the present data is old enough when the wait ends
	c.beginRecall()
}

// beginRecall recalls the lease in the background. Only the result of the latest attempt counts.
func (c *leaseConsent) beginRecall() {
	if c.Tasks.Canceled() {
		return
	}
	c.attempts++
	master, attempt := c.Role.Master, c.attempts
	c.Tasks.Go(func() {
		answered := c.recall(master)
		c.Mu.LockDuringScript()
		defer c.Mu.Unlock()
		if attempt == c.attempts {
			c.recalling, c.unanswered = false, !answered
			c.stalled.resume()
		}
	})
}

// recall applies rule 4.
func (c *leaseConsent) recall(master string) (answered bool) {
	wait := recallTimeout
	if down := c.upstream.Status().DownSince; !down.IsZero() { // a later grant covers all that this replica has
		wait = protocol.MaxReadLease - time.Since(down)
	}
	ctx, cancel := context.WithTimeout(c.Tasks.Context(), wait)
	defer cancel()
	conn, err := c.joiner.ConnectAsReplica(ctx, master)
	if err == nil {
		_, err = conn.Do(ctx, "REPLCONF", "RECALL")
		conn.Close()
	}
	if err != nil && !errors.Is(err, resp.Error("ERR syntax error")) { // the reply of 0.3.0, which has no lease
		<-ctx.Done()
		return false
	}
	return true
}
