package consensus

import (
	"slices"

	"github.com/hashicorp/raft"
)

// The raft library refuses a candidate that is no voter in the local list of members. That list may be the outdated
// one: a member that was down has missed the candidate's addition. If only such candidates have all committed
// entries, a majority could run and never elect a leader.

// vouchFor makes raft judge a candidate with a later log like any voter, by giving its request the ID of one. Raft uses
// that ID only to search the list, and stores a vote under the candidate's address.
func (n *Node) vouchFor(candidate *raft.RPCHeader, last position) {
	if !n.opened.Load() || !mayHaveLaterList(last, n.store.lastPosition()) {
		return
	}
	if voters := n.Members(); len(voters) > 0 {
		candidate.ID = []byte(voters[0].ID)
	}
}

// mayHaveLaterList compares the last entries of two logs. An empty log is no measure: it may have been lost, and any
// removed member would have a later one.
func mayHaveLaterList(candidate, own position) bool {
	return own.index > 1 && slices.Compare([]uint64{candidate.term, candidate.index}, []uint64{own.term, own.index}) > 0
}

// lastPosition returns the position of the last entry, which may be only in an installed snapshot.
func (s *store) lastPosition() position {
	var e raft.Log
	last, _ := s.LastIndex() // the log is in memory
	if s.GetLog(last, &e) != nil {
		return s.base.position()
	}
	return position{e.Index, e.Term}
}
