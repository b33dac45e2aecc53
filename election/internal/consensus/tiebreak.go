package consensus

import (
	"bytes"
	"cmp"
	"time"

	"github.com/hashicorp/raft"
)

// preVote is a request with which a member has asked whether it could win an election.
type preVote struct {
	raft.RequestPreVoteRequest
	at time.Time
}

// precedes reports whether this member refuses a rival's pre-vote in favor of its own. On slow links the two requests
// often cross. If both were granted, each member would vote for itself, and the election would have to be repeated.
func (t *durableTransport) precedes(rival *raft.RequestPreVoteRequest) bool {
	own := t.preVote.Load()
	return own != nil && time.Since(own.at) < t.timeouts.distance() && outranks(&own.RequestPreVoteRequest, rival)
}

// outranks orders the candidates of one term: by their logs as raft does, and then by their IDs.
func outranks(a, b *raft.RequestPreVoteRequest) bool {
	return a.Term == b.Term && cmp.Or(cmp.Compare(a.LastLogTerm, b.LastLogTerm), cmp.Compare(a.LastLogIndex, b.LastLogIndex), bytes.Compare(b.ID, a.ID)) > 0
}
