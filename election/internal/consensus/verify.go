package consensus

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Verify returns nil if a majority of the voters has recognized this member as the leader since the call
// began.
//
// The raft library's check is of no use. It counts the replies of non-voters, replies that were sent before the call,
// and members that are merely in contact (see heartbeats). A replaced leader would pass it, and go on granting leases.
func (n *Node) Verify() error {
	term, check := n.Term(), n.gate.confirmations.checks.Add(1)
	if !n.leadsIn(term) {
		return ErrNotLeader
	}
	n.heartbeats.hurry(term, n.otherVoters())
	for deadline := time.Now().Add(n.gate.limit); n.leadsIn(term) && time.Now().Before(deadline); {
		confirmed, changed := n.gate.confirmations.majority(n.Members(), n.cfg.ID, confirmation{term, check})
		if confirmed {
			return nil
		}
		select {
		case <-changed:
		case <-time.After(n.cfg.Timeout / batchesPerTimeout): // raft may have stepped down
		}
	}
	return leaderError(raft.ErrLeadershipLost)
}

// HearsMajority reports whether a majority of the voters, counting this member, has replied within an election timeout.
// A leader that is cut off stays for much longer (see heartbeats), although the others replace it after that time.
// Unlike Verify it does not wait, and proves nothing.
func (n *Node) HearsMajority() bool {
	voters, limit, heard := n.Members(), n.timeouts.current(), 0
	for _, m := range voters {
		if m.ID == n.cfg.ID || time.Since(n.gate.heard(m.ID)) <= limit {
			heard++
		}
	}
	return heard > len(voters)/2
}

// confirmation says that a member accepted a request from the leader of term, and that the leader sent the
// request after it had begun its leadership check number check.
type confirmation struct{ term, check uint64 }

// confirmations holds the newest confirmation from each member.
type confirmations struct {
	checks atomic.Uint64 // the number of leadership checks begun

	mu      sync.Mutex
	newest  map[string]confirmation // by member ID
	changed chan struct{}           // closed when newest changes
}

func newConfirmations() *confirmations {
	return &confirmations{newest: map[string]confirmation{}, changed: make(chan struct{})}
}

func (c *confirmations) add(id string, next confirmation) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if last := c.newest[id]; next.term > last.term || next.term == last.term && next.check > last.check {
		c.newest[id] = next
		close(c.changed)
		c.changed = make(chan struct{})
	}
}

// majority reports whether most of the voters, counting the leader, have confirmed the wanted check or a later
// one of its term. The channel is closed when the answer may have changed.
func (c *confirmations) majority(voters []Member, leader string, want confirmation) (bool, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	count := 0
	for _, m := range voters {
		if got := c.newest[m.ID]; m.ID == leader || got.term == want.term && got.check >= want.check {
			count++
		}
	}
	return count > len(voters)/2, c.changed
}
