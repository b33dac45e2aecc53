package consensus

import (
	"sync"

	"github.com/hashicorp/raft"
)

// commitNotices tells followers immediately that their entries are committed, so that they log the events
// and inform their proxies. Raft itself tells them with the next entry, or after CommitTimeout. A notice is
// an AppendEntries without entries, which every release understands and which costs no write.
type commitNotices struct {
	transport raft.Transport
	wg        *sync.WaitGroup

	mu          sync.Mutex
	index, term uint64 // the latest entry that this member committed as leader
	followers   map[raft.ServerID]*commitNotice
}

// commitNotice names the last entry that a follower has stored, and the commit index that it knows.
type commitNotice struct {
	addr raft.ServerAddress
	raft.AppendEntriesRequest
}

// stored records that a follower has accepted the entries of a request.
func (c *commitNotices) stored(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest) {
	n, last := &commitNotice{addr, *req}, req.Entries[len(req.Entries)-1]
	n.Entries, n.PrevLogEntry, n.PrevLogTerm = nil, last.Index, last.Term
	c.mu.Lock()
	defer c.mu.Unlock()
	c.followers[id] = n
	c.send()
}

// committed records that an entry is committed.
func (c *commitNotices) committed(e *raft.Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.Index > c.index {
		c.index, c.term = e.Index, e.Term
		c.send()
	}
}

// send sends the new commit index to each follower that has stored committed entries without knowing
// that they are committed. It skips a follower that stored its entries in another term, because they
// may differ from the committed ones. If a notice is lost, raft informs the follower after
// CommitTimeout.
func (c *commitNotices) send() {
	for id, n := range c.followers {
		if upTo := min(c.index, n.PrevLogEntry); n.Term == c.term && upTo > n.LeaderCommitIndex {
			n.LeaderCommitIndex = upTo
			req := n.AppendEntriesRequest
			c.wg.Go(func() { _ = c.transport.AppendEntries(id, n.addr, &req, new(raft.AppendEntriesResponse)) })
		}
	}
}

// stop forgets all followers, so that no more commit indexes are sent to them. Raft has already
// stopped, so no follower can be added again.
func (c *commitNotices) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.followers)
}
