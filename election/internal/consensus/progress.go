package consensus

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Heartbeats show only that a leader runs. That it can commit is shown by its commits, and that it could do so
// without some member, by the others' copies of its log.

// Stalled returns for how long this leader has tried to commit without any success. It is 0 on a follower.
func (n *Node) Stalled() time.Duration {
	term := n.Term()
	if !n.leadsIn(term) {
		return 0
	}
	return n.commits.stalled(term, time.Now())
}

// ProveCommit commits an empty entry, so that Stalled also describes an idle leader. It does nothing if other entries
// are on their way, or were committed a moment ago.
func (n *Node) ProveCommit(ctx context.Context) {
	if term := n.Term(); n.leadsIn(term) && n.commits.wantsProof(term, time.Now()) {
		_ = n.Barrier(ctx) // Stalled has the outcome
	}
}

// Behind returns the IDs of the voters that have not recently confirmed that they have this leader's whole log. Raft
// asks each of them at least every two seconds. It returns nil on a follower.
func (n *Node) Behind() (ids []string) {
	term := n.Term()
	if !n.leadsIn(term) {
		return nil
	}
	for _, m := range n.otherVoters() {
		if time.Since(n.copies.of(m.ID, term).completeAt) > rpcTimeout {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// commits follows a leader's attempts to commit in its latest term.
type commits struct {
	mu      sync.Mutex
	term    uint64
	waiting int       // attempts without an outcome
	since   time.Time // when the leader began to wait for a commit; zero if it does not
	proof   proof
}

// proof is the last commit that did not overlap with the one before.
type proof struct {
	ended time.Time
	took  time.Duration
	until time.Time // no further proof is needed before
}

// proofPause is how many times its duration a commit counts as a proof. On slow disks, frequent proofs would be in
// the way of a failover. The faster of the last two commits decides, because a single slow one says nothing of the disks.
const proofPause = 20

// after returns the proof that a further commit leaves. Commits that overlap may have waited for the same stall.
func (p proof) after(began, ended time.Time) proof {
	if began.Before(p.ended) {
		return p
	}
	took := ended.Sub(began)
	return proof{ended: ended, took: took, until: ended.Add(min(proofPause*min(took, p.took), time.Minute))}
}

// begin records an attempt. The caller reports its outcome to end.
func (c *commits) begin(term uint64, began time.Time) (end func(committed bool, now time.Time)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if term > c.term {
		c.term, c.waiting, c.since, c.proof = term, 0, time.Time{}, proof{}
	}
	if term == c.term {
		c.waiting++
		if c.since.IsZero() {
			c.since = began
		}
	}
	return func(committed bool, now time.Time) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if term != c.term {
			return
		}
		c.waiting--
		if !committed {
			return
		}
		c.since, c.proof = time.Time{}, c.proof.after(began, now)
		if c.waiting > 0 {
			c.since = now
		}
	}
}

func (c *commits) stalled(term uint64, now time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if term != c.term || c.since.IsZero() {
		return 0
	}
	return now.Sub(c.since)
}

func (c *commits) wantsProof(term uint64, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return term != c.term || c.waiting == 0 && (!c.since.IsZero() || now.After(c.proof.until))
}

// logCopy says how much of a leader's log a follower has confirmed.
type logCopy struct {
	term, index uint64
	completeAt  time.Time // when it last confirmed all that the leader had when it asked
}

// logCopies holds the latest logCopy of each follower. The zero value is ready to use.
type logCopies struct {
	mu   sync.Mutex
	byID map[string]logCopy
}

// confirmed records that a follower has accepted a request, which was sent when the leader's log ended at last.
func (c *logCopies) confirmed(id string, req *raft.AppendEntriesRequest, last uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	known := c.byID[id]
	if req.Term < known.term {
		return
	}
	next := logCopy{term: req.Term, index: req.PrevLogEntry + uint64(len(req.Entries))}
	if next.index >= last {
		next.completeAt = time.Now()
	} else if known.term == req.Term {
		next.completeAt = known.completeAt
	}
	if c.byID == nil {
		c.byID = map[string]logCopy{}
	}
	c.byID[id] = next
}

func (c *logCopies) of(id string, term uint64) logCopy {
	c.mu.Lock()
	defer c.mu.Unlock()
	if known := c.byID[id]; known.term == term {
		return known
	}
	return logCopy{}
}
