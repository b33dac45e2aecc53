package discovery

import "slices"

// Ballot names one attempt to bootstrap a cluster, and afterwards the cluster. The zero value is no vote.
type Ballot struct {
	Addr  string `json:"addr"`  // raft address of the candidate
	Nonce string `json:"nonce"` // random, so that an abandoned attempt never returns
}

// Vote is the one ballot that a sentinel supports. It is on disk before another sentinel sees it.
type Vote struct {
	Ballot    Ballot `json:"ballot,omitzero"`
	Candidate bool   `json:"candidate,omitempty"` // the ballot is this sentinel's own
}

func (v Vote) cast() bool { return v.Ballot != Ballot{} }

// Status is what a sentinel tells those that are looking for a cluster.
type Status struct {
	Vote
	ID     string `json:"id"`     // raft ID
	Addr   string `json:"addr"`   // raft address
	Client string `json:"client"` // address of the client port
	RunID  string `json:"run_id"`
	Member bool   `json:"member,omitempty"` // it is a voter of a raft cluster
}

// view is the input of one decision.
type view struct {
	self    Status
	peers   []Status // sorted by address; each was requested after the last change of self.Vote
	needed  int      // how many sentinels must agree to bootstrap
	settled bool     // the members of an existing cluster have had time to answer
	nonce   string   // for a new ballot
}

// decision is the next step of a sentinel that is not a member yet.
type decision struct {
	vote      Vote
	bootstrap []Status // if not empty, the members with which to bootstrap
	join      []Status // if not empty, members that can add this sentinel
}

// decide keeps these rules:
//
//  1. A sentinel votes for one ballot at a time, and enters only the cluster of that ballot.
//  2. A candidate bootstraps once it has the needed votes, with its voters as the members.
//  3. A vote is withdrawn only after the candidate has abandoned the ballot, never after a timeout.
//     So no sentinel counts for two clusters, and there is one cluster if a majority is needed.
//  4. A candidate abandons its ballot for an existing cluster, or for a candidate with a lower
//     address. That resolves a split vote.
func decide(v view) decision {
	own := v.self.Vote
	members := v.where(func(p Status) bool { return p.Member && p.cast() })
	candidates := v.where(func(p Status) bool { return p.Candidate })
	undecided := v.where(func(p Status) bool { return !p.cast() })
	voters := v.where(func(p Status) bool { return p.Ballot == own.Ballot })
	switch {
	case own.cast() && !own.Candidate:
		return v.asVoter()
	case len(members) > 0:
		return decision{vote: Vote{Ballot: members[0].Ballot}}
	case len(candidates) > 0 && (!own.cast() || candidates[0].Addr < v.self.Addr):
		return decision{vote: Vote{Ballot: candidates[0].Ballot}}
	case own.Candidate && len(voters)+1 >= v.needed:
		return decision{vote: own, bootstrap: append(voters, v.self)}
	case !own.cast() && v.settled && len(undecided)+1 >= v.needed && v.self.Addr < undecided[0].Addr:
		return decision{vote: Vote{Ballot{v.self.Addr, v.nonce}, true}}
	}
	return decision{vote: own}
}

// asVoter decides for a sentinel that has voted for another's ballot.
func (v view) asVoter() decision {
	own := v.self.Vote
	members := v.where(func(p Status) bool { return p.Member && p.Ballot == own.Ballot })
	abandoned := slices.ContainsFunc(v.peers, func(p Status) bool { return p.Addr == own.Ballot.Addr && p.Ballot != own.Ballot })
	if len(members) == 0 && abandoned {
		return decision{}
	}
	return decision{vote: own, join: members}
}

func (v view) where(matches func(Status) bool) []Status {
	return slices.DeleteFunc(slices.Clone(v.peers), func(p Status) bool { return !matches(p) })
}

// needed returns how many sentinels must agree to bootstrap. known is the number of other sentinels
// that redis-sentinel has listed in the file.
func needed(quorum, known int) int { return max(2, quorum, (known+1)/2+1) }
