package consensus

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// Raft's own LeadershipTransfer is never called. Two attempts at a member that is behind can leave it in a state in
// which it refuses all entries, in every later term (hashicorp/raft issue 696). The steps are few: stop appending,
// wait until the successor has the whole log, and tell it to begin an election.

var errTransferring = fmt.Errorf("%w (a leadership transfer is in progress)", ErrNotLeader)

// plainHeader is the header of the requests that raft does not make itself.
var plainHeader = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}

// Transfer hands the leadership to the voter with that ID. It returns when this member has stepped down, or an error
// if a step takes longer than the election timeout and its round trips.
func (n *Node) Transfer(id string) error {
	others := n.otherVoters()
	i := slices.IndexFunc(others, func(m Member) bool { return m.ID == id })
	if i < 0 {
		return fmt.Errorf("raft: %q is not a member of the sentinels' cluster, so it cannot become the leader: see SENTINEL RAFT LIST", id)
	}
	if n.transferring.Swap(true) {
		return errTransferring
	}
	defer n.transferring.Store(false)
	term := n.Term()
	catchUp := n.timeouts.current() + n.timeouts.distance() // the last entry may have to wait for the reply to an earlier request
	if !holdsWithin(catchUp, func() bool { return !n.leadsIn(term) || n.hasWholeLog(id, term) }) {
		return fmt.Errorf("raft: %s has not stored the whole log, so it cannot become the leader: check that it runs, and that its disk works", id)
	}
	return n.appoint(others[i], term)
}

// hasWholeLog reports whether a member has confirmed all entries of this leader.
func (n *Node) hasWholeLog(id string, term uint64) bool {
	last, _ := n.store.LastIndex() // the log is in memory
	return n.copies.of(id, term).index >= last
}

// appoint makes a member begin an election, and waits until that has ended this member's term.
func (n *Node) appoint(m Member, term uint64) error {
	if !n.leadsIn(term) {
		return ErrNotLeader
	}
	err := within(n.timeouts.current(), func() error {
		req := &raft.TimeoutNowRequest{RPCHeader: plainHeader}
		return n.transport.TimeoutNow(raft.ServerID(m.ID), raft.ServerAddress(m.Addr), req, new(raft.TimeoutNowResponse))
	})
	if err == nil && !holdsWithin(n.timeouts.current(), func() bool { return !n.leadsIn(term) }) {
		err = errTooSlow
	}
	if err != nil && n.leadsIn(term) {
		return fmt.Errorf("raft: %s did not take over the leadership: %w", m.ID, err)
	}
	return nil
}

// holdsWithin reports whether the condition comes true within the limit.
func holdsWithin(limit time.Duration, holds func() bool) bool {
	for deadline := time.Now().Add(limit); !holds(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// StepDown hands the leadership to the voter that is most up to date. It does nothing on a follower.
func (n *Node) StepDown() error {
	if !n.IsLeader() {
		return nil
	}
	others := n.otherVoters()
	if len(others) == 0 {
		return errors.New("raft: no other sentinel has a vote")
	}
	term := n.Term()
	return n.Transfer(slices.MaxFunc(others, func(a, b Member) int { return n.compareProgress(a.ID, b.ID, term) }).ID)
}

// compareProgress orders two members by the entries that they have confirmed, and then by their last reply.
func (n *Node) compareProgress(a, b string, term uint64) int {
	return cmp.Or(cmp.Compare(n.copies.of(a, term).index, n.copies.of(b, term).index), n.Heard(a).Compare(n.Heard(b)))
}

// Resign offers the leadership to the members with the given IDs, one after the other, until this member
// no longer leads. It gives up after limit.
func (n *Node) Resign(ids []string, limit time.Duration) error {
	err := within(limit, func() (err error) {
		for _, id := range ids {
			if err = n.Transfer(id); !n.IsLeader() {
				return nil
			}
		}
		return err
	})
	if errors.Is(err, errTooSlow) {
		return fmt.Errorf("raft: no other sentinel took over within %v", limit)
	}
	return err
}

// GiveWay is for a leader that cannot commit. It appoints a successor even if that lacks uncommitted entries, and returns its ID.
//
// The leader stays if too few members are ready for an election. It can still grant leases, and a group without a
// leader could not. A voter with an empty log supports any appointed successor, although it may have lost committed
// entries (see hearing). The successor then needs the whole log, because a new leader does not know what is committed.
func (n *Node) GiveWay(ctx context.Context) (successor string, err error) {
	term := n.Term()
	retry, cancel := context.WithTimeout(ctx, n.timeouts.current())
	defer cancel()
	n.ProveCommit(retry) // raft may only have refused one change
	greetings := n.greetVoters(ctx)
	ready := n.readyAmong(greetings)
	if len(ready) == 0 || len(ready) < len(n.Members())/2 {
		return "", errors.New("too few other sentinels answer and can write to their disks")
	}
	if err := n.Verify(); err != nil { // the request for an election has no term, and would also depose a later leader
		return "", err
	}
	if n.Stalled() == 0 {
		return "", errors.New("it has committed an entry meanwhile")
	}
	m := n.bestSuccessor(ready, term)
	if slices.ContainsFunc(greetings, Greeting.New) && !n.hasWholeLog(m.ID, term) {
		return "", errors.New("a sentinel has an empty log, and no other has the whole log")
	}
	if !n.canWin(m, greetings) {
		return "", errors.New("the successor lacks entries, and cannot win without this sentinel's vote")
	}
	return m.ID, n.appoint(m, term)
}

// canWin reports whether a majority could vote for a successor. This leader refuses its vote to a shorter log. It would
// then be elected again, and grant no leases, because it cannot commit in its new term either.
func (n *Node) canWin(successor Member, greetings []Greeting) bool {
	votes := 0
	for _, g := range greetings {
		if g.Idle {
			votes++
		}
		if g.ID == successor.ID && g.Entries >= n.raft.LastIndex() {
			votes++ // this leader's
		}
	}
	return votes > len(n.Members())/2
}

// readyAmong returns the members that have the committed entries, and nothing left to write.
func (n *Node) readyAmong(greetings []Greeting) (ready []Greeting) {
	for _, g := range greetings {
		if g.Idle && g.Entries >= n.raft.CommitIndex() {
			ready = append(ready, g)
		}
	}
	return ready
}

// bestSuccessor returns the member that most likely wins. Confirmed entries count first, because a log may be long only
// by those of an earlier leader. Beyond the committed ones its own word counts, because a confirmation may be lost.
func (n *Node) bestSuccessor(ready []Greeting, term uint64) Member {
	committed := n.raft.CommitIndex()
	confirmed := func(g Greeting) uint64 { return min(n.copies.of(g.ID, term).index, committed) }
	best := slices.MaxFunc(ready, func(a, b Greeting) int {
		return cmp.Or(cmp.Compare(confirmed(a), confirmed(b)), cmp.Compare(a.Entries, b.Entries), n.compareProgress(a.ID, b.ID, term))
	})
	return Member{best.ID, best.Addr}
}

// greetVoters returns the greetings of the other voters that answer.
func (n *Node) greetVoters(ctx context.Context) (greetings []Greeting) {
	ctx, cancel := context.WithTimeout(ctx, networkTimeout+HandshakeTrips*n.timeouts.distance()) // a frozen voter must not delay a failover
	defer cancel()
	others := n.otherVoters()
	answers := make(chan Greeting, len(others))
	for _, m := range others {
		go func() {
			g, _ := n.Greet(ctx, m.Addr)
			answers <- g
		}()
	}
	for range others {
		if g := <-answers; slices.Contains(others, Member{g.ID, g.Addr}) {
			greetings = append(greetings, g)
		}
	}
	return greetings
}
