// Package membership adds sentinels to the raft cluster and removes them. In addition to the rules of
// package consensus:
//
//  1. Only one change runs at a time. The caller enforces this.
//  2. Every sentinel must have reported that it runs a release which reads the member list from the
//     raft log. An older release would fail to restart after the change.
//  3. A sentinel is removed only if a majority of the remaining ones is reachable, and enough remain
//     for the quorum of every group.
//  4. A new sentinel must not belong to a cluster, and copies the log before it gets a vote.
//  5. An ID belongs to one process at a time. It is reused only after its previous owner has stopped
//     responding and was removed. Otherwise the ID could vote twice.
package membership

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"holdfast/backend/protocol"
	"holdfast/election/internal/consensus"
)

// ErrChanging rejects a membership change while another is in progress.
var ErrChanging = errors.New("TRYAGAIN another membership change is in progress: try again in a moment")

// View is what the leader knows about the members when a change begins.
type View struct {
	Voters   []consensus.Member
	Joining  []consensus.Member // still copying the log, without a vote
	Heard    []string           // IDs of the voters with recent raft contact
	Leader   string
	Outdated []string       // IDs of the voters that have not reported support for membership changes
	Quorums  map[string]int // number of sentinels that must agree that a master is down, by group name
}

// checkVersions returns an error unless every voter runs a release that supports membership changes.
// An older release would fail to restart after the change.
func (v *View) checkVersions() error {
	if len(v.Outdated) == 0 {
		return nil
	}
	return fmt.Errorf("TRYAGAIN when every sentinel runs a release that supports membership changes: upgrade and start %s first", strings.Join(v.Outdated, ", "))
}

// mayRemove returns an error if id is not a member, or if no reachable majority of voters would remain
// without it.
func (v *View) mayRemove(id string) error {
	if Contains(v.Joining, id) {
		return nil
	}
	var left, silent []string
	for _, m := range v.Voters {
		if m.ID == id {
			continue
		}
		left = append(left, m.ID)
		if !slices.Contains(v.Heard, m.ID) {
			silent = append(silent, m.ID)
		}
	}
	switch {
	case len(left) == len(v.Voters):
		return fmt.Errorf(protocol.PhraseNoSuchMember+"%s: the sentinels are %s", id, Format(v.Voters))
	case len(left) == 0:
		return fmt.Errorf("ERR %s is the only sentinel: without it there is no failover", id)
	case len(left)-len(silent) < len(left)/2+1:
		return fmt.Errorf("ERR without %s no majority would be left that can replace a master: %s would remain, and raft cannot reach %s. Start or remove the unreachable sentinels first",
			id, strings.Join(left, ", "), strings.Join(silent, ", "))
	}
	return nil
}

// checkQuorums returns an error if removing id would leave fewer sentinels than some group's quorum.
func (v *View) checkQuorums(id string) error {
	for name, quorum := range v.Quorums {
		if quorum > len(v.Voters)-1 && !Contains(v.Joining, id) {
			return fmt.Errorf("ERR %s needs a quorum of %d, and without %s there would be %d sentinels: lower the quorum with SENTINEL SET %s quorum %d, or add another sentinel first",
				name, quorum, id, len(v.Voters)-1, name, len(v.Voters)/2)
		}
	}
	return nil
}

// place checks the new member m against the current members. The first result is true if m is already
// a voter. The second is the address of another member with m's ID, which must be removed first, or
// "".
func (v *View) place(m consensus.Member) (there bool, old string, err error) {
	for _, known := range slices.Concat(v.Voters, v.Joining) {
		switch {
		case known == m:
			return Contains(v.Voters, m.ID), "", nil
		case known.Addr == m.Addr:
			return false, "", fmt.Errorf("ERR the sentinel at %s is %s already: two sentinels cannot share an address; remove the existing sentinel first, or give the new one its id", m.Addr, known.ID)
		case known.ID == m.ID:
			old, err = known.Addr, v.mayRemove(m.ID)
		}
	}
	return false, old, err
}

// Format returns the members in the syntax of raft.members, sorted by ID.
func Format(all []consensus.Member) string {
	var words []string
	for _, m := range all {
		words = append(words, m.ID+"="+m.Addr)
	}
	slices.Sort(words)
	return strings.Join(words, " ")
}

// Contains reports whether one of the members has the given ID.
func Contains(all []consensus.Member, id string) bool {
	return slices.ContainsFunc(all, func(m consensus.Member) bool { return m.ID == id })
}
