package consensus

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"holdfast/backend/netio/testkit"
	"holdfast/election/internal/consensus/memnet"
)

// faultyNetwork calls a function after each AppendEntries has been answered, or before it if it has entries. The
// function may wait or make the request fail.
type faultyNetwork struct {
	Network
	fault atomic.Pointer[linkFault]
}

type linkFault func(from, to string, req *raft.AppendEntriesRequest) error

func (w *faultyNetwork) set(f linkFault) { w.fault.Store(&f) }

func (w *faultyNetwork) Join(ctx context.Context, addr raft.ServerAddress, greeting func() Greeting) raft.Transport {
	return faultyTransport{w.Network.Join(ctx, addr, greeting).(*memnet.Transport), w}
}

type faultyTransport struct {
	*memnet.Transport
	network *faultyNetwork
}

func (t faultyTransport) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	steps := []func() error{
		func() error { return t.Transport.AppendEntries(id, addr, req, resp) },
		func() error { return (*t.network.fault.Load())(string(req.ID), string(id), req) },
	}
	if len(req.Entries) > 0 {
		slices.Reverse(steps)
	}
	if err := steps[0](); err != nil {
		return err
	}
	return steps[1]()
}

func noFault(string, string, *raft.AppendEntriesRequest) error { return nil }

func linkedTrio(t *testing.T, timeout time.Duration) (*trio, *faultyNetwork) {
	c := emptyTrio(t)
	w := &faultyNetwork{Network: c.network}
	w.set(noFault)
	for _, m := range c.members {
		c.open(m.ID, func(cfg *Config) { cfg.Network, cfg.Timeout = w, timeout })
	}
	return c, w
}

// followersOf returns the other two members.
func (c *trio) followersOf(leader *Node) (one, other *Node) {
	ids := slices.DeleteFunc([]string{"s1", "s2", "s3"}, func(id string) bool { return id == leader.ID() })
	return c.nodes[ids[0]], c.nodes[ids[1]]
}

// dropEntries makes requests with entries fail on the links that match.
func dropEntries(match func(from, to string) bool) linkFault {
	return func(from, to string, req *raft.AppendEntriesRequest) error {
		if len(req.Entries) > 0 && match(from, to) {
			return errors.New("dropped")
		}
		return nil
	}
}

// The only follower's replies stay away for longer than raft's lease, and the leader remains. Those replies were sent
// before Verify began, so they do not confirm it.
func TestLateRepliesKeepButDoNotConfirmTheLeader(t *testing.T) {
	simulated(t, func(t *testing.T) {
		c, network := linkedTrio(t, raftTimeout)
		leader := c.commit("one")
		term := leader.Term()
		_, absent := c.followersOf(leader)
		c.stop(absent.ID())

		held, release := make(chan struct{}, 100), make(chan struct{})
		network.set(func(string, string, *raft.AppendEntriesRequest) error {
			held <- struct{}{}
			<-release
			return nil
		})
		<-held
		time.Sleep(2 * raftTimeout)
		network.set(func(string, string, *raft.AppendEntriesRequest) error { <-t.Context().Done(); return t.Context().Err() })
		checks, verified := leader.gate.confirmations.checks.Load(), make(chan error, 1)
		go func() { verified <- leader.Verify() }()
		testkit.Eventually(t, "the check has begun", func() bool { return leader.gate.confirmations.checks.Load() > checks })
		close(release)
		select {
		case err := <-verified:
			t.Fatalf("Verify returned %v without a new reply", err)
		case <-time.After(raftTimeout / 2):
		}
		if !leader.leadsIn(term) {
			t.Error("the leader has stepped down")
		}
	})
}

func TestSilentMembersEndTheLeadership(t *testing.T) {
	simulated(t, func(t *testing.T) {
		var sent atomic.Int64
		c, network := linkedTrio(t, shortTimeout)
		leader := c.commit("one")
		one, other := c.followersOf(leader)
		one.StandBack(true)
		other.StandBack(true)
		term := leader.Term()
		network.set(func(string, string, *raft.AppendEntriesRequest) error {
			sent.Add(1)
			<-t.Context().Done()
			return t.Context().Err()
		})
		testkit.Eventually(t, "the leader steps down", func() bool { return sent.Load() > 0 && !leader.leadsIn(term) })
	})
}

func TestSilencedLeaderKnowsItBeforeItStepsDown(t *testing.T) {
	simulated(t, func(t *testing.T) {
		c, network := linkedTrio(t, raftTimeout)
		leader := c.commit("one")
		follower, absent := c.followersOf(leader)
		follower.StandBack(true)
		c.stop(absent.ID())
		if time.Sleep(2 * raftTimeout); !leader.HearsMajority() {
			t.Error("one follower and the leader are no majority")
		}
		network.set(func(string, string, *raft.AppendEntriesRequest) error { <-t.Context().Done(); return t.Context().Err() })
		if time.Sleep(2 * raftTimeout); !leader.IsLeader() || leader.HearsMajority() {
			t.Errorf("without replies, it leads: %t, and hears a majority: %t", leader.IsLeader(), leader.HearsMajority())
		}
	})
}

func TestElectionTimeoutFollowsTheRoundTrip(t *testing.T) {
	t.Parallel()
	c := emptyTrio(t)
	c.start("s1") // alone it gets no pre-vote, so no ballot suspends the timeout
	n := c.nodes["s1"]
	for _, c := range []struct{ roundTrip, want time.Duration }{
		{raftTimeout / 100, raftTimeout},
		{raftTimeout, 2 * raftTimeout},
		{time.Minute, 3 * raftTimeout},
		{0, raftTimeout},
	} {
		n.SetRoundTrip(c.roundTrip)
		if got := n.raft.ReloadableConfig().ElectionTimeout.Round(time.Millisecond); got != c.want {
			t.Errorf("with a round trip of %v, the timeout is %v, want %v", c.roundTrip, got, c.want)
		}
	}
}

func TestOnlyOneOfTwoCrossingPreVotesIsGranted(t *testing.T) {
	ask := func(id string, term, index uint64) *raft.RequestPreVoteRequest {
		return &raft.RequestPreVoteRequest{RPCHeader: raft.RPCHeader{ID: []byte(id)}, Term: term, LastLogIndex: index}
	}
	for name, c := range map[string]struct {
		own, rival *raft.RequestPreVoteRequest
		age        time.Duration
		want       bool
	}{
		"lower ID":     {ask("a", 2, 5), ask("b", 2, 5), 0, true},
		"higher ID":    {ask("b", 2, 5), ask("a", 2, 5), 0, false},
		"longer log":   {ask("b", 2, 6), ask("a", 2, 5), 0, true},
		"shorter log":  {ask("a", 2, 5), ask("b", 2, 6), 0, false},
		"earlier term": {ask("a", 2, 5), ask("b", 3, 5), 0, false},
		"not crossing": {ask("a", 2, 5), ask("b", 2, 5), 2 * time.Hour, false},
	} {
		transport := &durableTransport{timeouts: &timeouts{roundTrip: time.Hour}}
		transport.preVote.Store(&preVote{*c.own, time.Now().Add(-c.age)})
		if got := transport.precedes(c.rival); got != c.want {
			t.Errorf("%s: the rival is refused: %v", name, got)
		}
	}
}

// With raft's own transfer, the second attempt would block for ever, and all later entries would be refused.
func TestFailedTransfersLeaveNoTrace(t *testing.T) {
	simulated(t, func(t *testing.T) {
		c, network := linkedTrio(t, raftTimeout)
		leader := c.commit("one")
		behind, other := c.followersOf(leader)
		stuck := make(chan struct{})
		defer close(stuck)
		network.set(func(_, to string, req *raft.AppendEntriesRequest) error {
			if to == behind.ID() && len(req.Entries) > 0 {
				<-stuck
			}
			return nil
		})
		c.commit("two")
		for range 2 {
			if err := leader.Transfer(behind.ID()); err == nil {
				t.Fatal("a member without the whole log was appointed")
			}
		}
		if err := propose(leader, "three"); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, "another member leads", func() bool { return leader.Transfer(other.ID()) == nil })
		testkit.Eventually(t, "the first leader is back", func() bool {
			return c.leader() == leader || c.leader().Transfer(leader.ID()) == nil && c.leader() == leader
		})
		if err := propose(leader, "four"); err != nil {
			t.Error(err)
		}
	})
}

func TestLeaderThatCannotCommitGivesWay(t *testing.T) {
	simulated(t, func(t *testing.T) {
		c, network := linkedTrio(t, raftTimeout)
		old := c.commit("one")
		if _, err := old.GiveWay(t.Context()); err == nil || old.Stalled() != 0 {
			t.Fatalf("a leader that commits has stalled for %v, and GiveWay returned %v", old.Stalled(), err)
		}
		network.set(dropEntries(func(from, _ string) bool { return from == old.ID() }))
		testkit.Eventually(t, "a proof is overdue", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), raftTimeout/10)
			defer cancel()
			old.ProveCommit(ctx)
			return old.Stalled() > 0
		})
		testkit.Eventually(t, "it gives way", func() bool { _, err := old.GiveWay(t.Context()); return err == nil })
		if c.commit("two") == old {
			t.Error("the entry was committed by the leader whose entries are dropped")
		}
	})
}

// The only follower needs the leader's vote, and gets it only if it has all entries. Otherwise the leader would be
// elected again, and could then grant no leases, because it commits nothing in its new term.
func TestLeaderGivesWayOnlyToAMemberThatCanWin(t *testing.T) {
	for name, hasEntries := range map[string]bool{"entries are dropped": false, "their replies are dropped": true} {
		t.Run(name, func(t *testing.T) {
			simulated(t, func(t *testing.T) {
				c, network := linkedTrio(t, raftTimeout)
				leader := c.commit("one")
				term := leader.Term()
				follower, absent := c.followersOf(leader)
				c.commitOn(follower.ID(), "two")
				c.stop(absent.ID())
				network.set(func(from, _ string, req *raft.AppendEntriesRequest) error {
					if from != leader.ID() || len(req.Entries) == 0 {
						return nil
					}
					if hasEntries {
						_ = leader.transport.(faultyTransport).Transport.AppendEntries("", raft.ServerAddress(follower.addr), req, new(raft.AppendEntriesResponse))
					}
					return errors.New("dropped")
				})
				ctx, cancel := context.WithTimeout(t.Context(), raftTimeout)
				defer cancel()
				_ = leader.Propose(ctx, []byte("three"))
				if _, err := leader.GiveWay(t.Context()); (err == nil) != hasEntries || leader.leadsIn(term) == hasEntries {
					t.Fatalf("GiveWay has returned %v, and it still leads: %t", err, leader.leadsIn(term))
				}
				if hasEntries && c.commit("four") != follower {
					t.Error("the follower has not taken over")
				}
			})
		})
	}
}

// The leader cannot tell from the confirmations which follower has the entry. Only that one can win.
func TestLeaderGivesWayToTheLongestLog(t *testing.T) {
	for which, name := range []string{"first follower", "second follower"} {
		t.Run(name, func(t *testing.T) {
			simulated(t, func(t *testing.T) {
				c, network := linkedTrio(t, raftTimeout)
				leader := c.commit("one")
				first, second := c.followersOf(leader)
				ahead := []*Node{first, second}[which]
				testkit.Eventually(t, "both have the log", func() bool {
					return leader.hasWholeLog(first.ID(), leader.Term()) && leader.hasWholeLog(second.ID(), leader.Term())
				})
				network.set(func(from, to string, req *raft.AppendEntriesRequest) error {
					if from != leader.ID() || len(req.Entries) == 0 {
						return nil
					}
					if to == ahead.ID() {
						_ = leader.transport.(faultyTransport).Transport.AppendEntries("", raft.ServerAddress(ahead.addr), req, new(raft.AppendEntriesResponse))
					}
					return errors.New("dropped")
				})
				ctx, cancel := context.WithTimeout(t.Context(), raftTimeout)
				defer cancel()
				_ = leader.Propose(ctx, []byte("two"))
				if successor, err := leader.GiveWay(t.Context()); err != nil || successor != ahead.ID() {
					t.Errorf("%s has the entry, but GiveWay has returned %q, %v", ahead.ID(), successor, err)
				}
			})
		})
	}
}

// A former leader's uncommitted entries win it no vote.
func TestLongLogOfAnEarlierTermIsNoSuccessor(t *testing.T) {
	simulated(t, func(t *testing.T) {
		c, network := linkedTrio(t, raftTimeout)
		leader := c.commit("one")
		current, former := c.followersOf(leader)
		network.set(dropEntries(func(_, to string) bool { return to == former.ID() }))
		if err := propose(leader, "two"); err != nil {
			t.Fatal(err)
		}
		last := leader.raft.LastIndex()
		ready := []Greeting{{ID: former.ID(), Entries: last + 10}, {ID: current.ID(), Entries: last}}
		if got := leader.bestSuccessor(ready, leader.Term()); got.ID != current.ID() {
			t.Errorf("the successor is %s, which lacks a committed entry", got.ID)
		}
	})
}

// Nobody could be elected, and a leader without commits can still grant leases. Its heartbeats pass through raft's main
// goroutine at the follower, and do not wait for the disk there.
func TestLeaderStaysIfTheFollowersDiskHangs(t *testing.T) {
	simulated(t, func(t *testing.T) {
		c, disks := emptyTrio(t), map[string]*faultyDisk{}
		for _, m := range c.members {
			f := new(faultyDisk)
			disks[m.ID], c.wrapDisk = f, func(d disk) disk { f.disk = d; return f }
			c.start(m.ID)
		}
		leader := c.commit("one")
		follower, absent := c.followersOf(leader)
		c.stop(absent.ID())
		defer disks[follower.ID()].stall(t)()
		ctx, cancel := context.WithTimeout(t.Context(), 2*raftTimeout)
		defer cancel()
		if leader.Propose(ctx, []byte("two")) == nil || leader.Stalled() == 0 {
			t.Fatal("the leader has not stalled")
		}
		if successor, err := leader.GiveWay(t.Context()); err == nil {
			t.Errorf("%s was appointed", successor)
		}
		if err := leader.Verify(); err != nil {
			t.Error(err)
		}
	})
}

func TestBehindNamesVotersWithoutTheLog(t *testing.T) {
	simulated(t, func(t *testing.T) {
		c, network := linkedTrio(t, raftTimeout)
		old := c.commit("one")
		next, cut := c.followersOf(old)
		network.set(dropEntries(func(_, to string) bool { return to == cut.ID() }))
		testkit.Eventually(t, "a new term", func() bool { return old.Transfer(next.ID()) == nil })
		leader := c.commit("two")
		testkit.Eventually(t, "one voter is behind", func() bool { return slices.Equal(leader.Behind(), []string{cut.ID()}) })
		network.set(noFault)
		testkit.Eventually(t, "no voter is behind", func() bool { return leader.IsLeader() && leader.Behind() == nil })
	})
}

// After each error, raft would double its pause before it sends entries again.
func TestRaftSeesNoErrorOfReplication(t *testing.T) {
	simulated(t, func(t *testing.T) {
		c, network := linkedTrio(t, raftTimeout)
		leader := c.commit("one")
		follower, _ := c.followersOf(leader)
		var first atomic.Pointer[raft.Log]
		var retries atomic.Int64
		network.set(func(_, to string, req *raft.AppendEntriesRequest) error {
			if to != follower.ID() || len(req.Entries) == 0 {
				return nil
			}
			if !first.CompareAndSwap(nil, req.Entries[0]) && first.Load() == req.Entries[0] { // raft reads the entries anew for each request
				retries.Add(1)
			}
			return errors.New("dropped")
		})
		c.commit("two")
		testkit.Eventually(t, "the transport repeats the request", func() bool { return retries.Load() > 0 })
	})
}

// A candidate has its votes, but cannot count them before its disk recovers. Meanwhile it hears the leader of the next
// term.
func TestLateVotesElectNobodyInTheNextTerm(t *testing.T) {
	t.Parallel()
	c, disks := faultyTrio(t, nil)
	old := c.commit("one")
	late, other := c.followersOf(old)
	for _, n := range c.nodes {
		n.StandBack(true)
	}
	testkit.Eventually(t, "the only request for a vote needs no new connection", func() bool {
		return late.answers(other.Self()) && !late.Disk().Pending
	})
	resume := disks[late.ID()].stall(t)
	defer resume()
	to, asked := late.Self(), time.Now()
	testkit.Eventually(t, "the candidate has a vote", func() bool {
		if late.raft.State() != raft.Candidate || !late.Disk().Pending {
			_ = old.transport.TimeoutNow(raft.ServerID(to.ID), raft.ServerAddress(to.Addr), &raft.TimeoutNowRequest{RPCHeader: plainHeader}, new(raft.TimeoutNowResponse))
		}
		return other.Term() == late.Term() && late.Heard(other.ID()).After(asked) && late.Disk().Pending
	})
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(other.ID()), Addr: []byte(other.Self().Addr)}
	heartbeat := &raft.AppendEntriesRequest{RPCHeader: header, Term: late.Term() + 1}
	if err := other.transport.AppendEntries(raft.ServerID(to.ID), raft.ServerAddress(to.Addr), heartbeat, new(raft.AppendEntriesResponse)); err != nil {
		t.Fatal(err)
	}
	resume()
	testkit.Eventually(t, "its disk has recovered", func() bool { return !late.Disk().Pending })
	for until := time.Now().Add(shortTimeout); time.Now().Before(until); time.Sleep(time.Millisecond) {
		if late.IsLeader() {
			t.Fatalf("%s leads in term %d, in which nobody has voted for it", late.ID(), late.Term())
		}
	}
}

// An entry was committed by the leader and a member that has lost it since. That member would elect the third.
func TestLeaderDoesNotGiveWayToALossOfEntries(t *testing.T) {
	simulated(t, func(t *testing.T) {
		c, network := linkedTrio(t, raftTimeout)
		leader := c.commit("shared")
		emptied, behind := c.followersOf(leader)
		c.commitOn(behind.ID(), "shared")
		network.set(dropEntries(func(_, to string) bool { return to == behind.ID() }))
		c.commit("rare")
		network.set(dropEntries(func(from, _ string) bool { return from == leader.ID() }))
		behind.StandBack(true)
		c.dirs[emptied.ID()] = t.TempDir()
		for _, id := range []string{leader.ID(), emptied.ID()} { // a restart makes the leader forget what is committed
			c.stop(id)
			c.open(id, func(cfg *Config) { cfg.Network = network })
		}
		c.nodes[emptied.ID()].StandBack(true)
		restarted := c.leader()
		if successor, err := restarted.GiveWay(t.Context()); err == nil || restarted.Stalled() == 0 {
			t.Errorf("after a stall of %v, %q was appointed", restarted.Stalled(), successor)
		}
	})
}

func TestMemberThatStandsBackDelaysNoRival(t *testing.T) {
	g := &gate{mayAskForVotes: func() bool { return true }}
	g.standsBack.Store(true)
	transport := &durableTransport{gate: g, store: &writeBehind{writer: newWriter(nil, nil)}, ballot: new(ballot), timeouts: &timeouts{roundTrip: time.Hour}}
	err := transport.RequestPreVote("b", "b", &raft.RequestPreVoteRequest{LastLogIndex: 9}, nil)
	if !errors.Is(err, errStandsBack) || transport.precedes(new(raft.RequestPreVoteRequest)) {
		t.Errorf("the rival is refused, or its own request has returned %v", err)
	}
}

// Each group's lease has its own check. Those that find all connections in use share the next heartbeat.
func TestManyChecksWaitForNoBatch(t *testing.T) {
	simulated(t, func(t *testing.T) {
		const roundTrip = time.Millisecond
		c, network := linkedTrio(t, raftTimeout)
		leader := c.commit("one")
		network.set(func(string, string, *raft.AppendEntriesRequest) error { time.Sleep(roundTrip); return nil })
		var checks sync.WaitGroup
		for range 3 * maxUnderWay {
			checks.Go(func() {
				began := time.Now()
				if err := leader.Verify(); err != nil || time.Since(began) > 2*roundTrip {
					t.Errorf("a check has returned %v after %v", err, time.Since(began))
				}
			})
			synctest.Wait()
		}
		checks.Wait()
	})
}

func TestReplyDoesNotWaitForEverForTheDisk(t *testing.T) {
	simulated(t, func(t *testing.T) {
		store := &writeBehind{writer: newWriter(nil, nil)} // the writer does not run
		store.writer.add(0, nil)
		transport, replies := &durableTransport{ctx: t.Context(), wg: new(sync.WaitGroup), store: store}, make(chan raft.RPCResponse, 1)
		transport.replyWhenDurable(replies) <- raft.RPCResponse{}
		if r := <-replies; !errors.Is(r.Error, context.DeadlineExceeded) {
			t.Errorf("the reply has the error %v", r.Error)
		}
	})
}

// Both followers hear the leader, so raft itself notices nothing.
func TestFollowersNoticeACutBetweenThem(t *testing.T) {
	simulated(t, func(t *testing.T) {
		c := newTrio(t)
		one, other := c.followersOf(c.commit("one"))
		unreached := func(want ...string) func() bool {
			return func() bool {
				one.TestLinks()
				return slices.Equal(one.Unreached(), want)
			}
		}
		testkit.Eventually(t, "all links work", unreached())
		c.network.Cut(one.Self().Addr, other.Self().Addr)
		testkit.Eventually(t, "the cut is noticed", unreached(other.ID()))
		c.network.Heal(one.Self().Addr, other.Self().Addr)
		testkit.Eventually(t, "the repair is noticed", unreached())
	})
}

// A leader begins to test its links whenever the round trip has grown, as under load.
func TestLeadersLinksWorkDuringTheirFirstTest(t *testing.T) {
	simulated(t, func(t *testing.T) {
		const roundTrip = raftTimeout / 10
		c, network := linkedTrio(t, raftTimeout)
		leader := c.commit("one")
		network.set(func(string, string, *raft.AppendEntriesRequest) error { time.Sleep(roundTrip); return nil })
		leader.SetRoundTrip(roundTrip)
		if leader.TestLinks(); leader.Unreached() != nil {
			t.Errorf("it does not reach %v", leader.Unreached())
		}
	})
}
