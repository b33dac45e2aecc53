package consensus

import (
	"sync"

	"github.com/hashicorp/raft"
)

// commitNotices tells followers at once that their entries are committed, so that they log the events
// and inform their proxies. Raft itself tells them with the next entry, or after CommitTimeout. A notice
// is an AppendEntries without entries, which every release understands and which costs no write.
type commitNotices struct {
	transport raft.Transport
	wg        *sync.WaitGroup

	mu          sync.Mutex
	index, term uint64 // of the newest entry that this member has committed as leader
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

// send sends the notices that are due. What a follower accepted in another term may not be what was
// committed. CommitTimeout makes up for a notice that is lost.
func (c *commitNotices) send() {
	for id, n := range c.followers {
		if upTo := min(c.index, n.PrevLogEntry); n.Term == c.term && upTo > n.LeaderCommitIndex {
			n.LeaderCommitIndex = upTo
			req := n.AppendEntriesRequest
			c.wg.Go(func() { _ = c.transport.AppendEntries(id, n.addr, &req, new(raft.AppendEntriesResponse)) })
		}
	}
}

// stop keeps further notices from being sent. Raft has stopped, so no follower is added.
func (c *commitNotices) stop() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.followers)
}
