package consensus

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holdfast/election/internal/consensus/memnet"

	"github.com/hashicorp/raft"
)

// volatileDisk needs time for each write, and loses the write if the power is cut meanwhile.
type volatileDisk struct {
	disk
	delay time.Duration
	off   atomic.Bool
}

func (d *volatileDisk) write(values map[string][]byte, changes []logChange) error {
	if time.Sleep(d.delay); d.off.Load() {
		return errors.New("no power")
	}
	return d.disk.write(values, changes)
}

// voter is a real member whose two rivals are played by the test. They grant all that it asks for, and record
// the votes that leave it: its replies, and its vote for itself once it acts as the leader.
type voter struct {
	t      *testing.T
	cfg    Config
	rivals map[string]raft.Transport
	node   *Node
	disk   *volatileDisk

	mu    sync.Mutex
	votes map[uint64]string // the candidate, by term
	last  uint64            // the term of the latest vote
}

var rivalIDs = []string{"s2", "s3"}

// newVoter must be called in a synctest bubble.
func newVoter(t *testing.T) *voter {
	v := &voter{t: t, rivals: map[string]raft.Transport{}, votes: map[uint64]string{}}
	v.cfg = Config{ID: "s1", Members: []Member{{"s1", "s1"}, {"s2", "s2"}, {"s3", "s3"}}, Dir: t.TempDir(), Network: memnet.New[Greeting](),
		NoSync: true, Logger: slog.New(slog.DiscardHandler), wrapDisk: func(d disk) disk { v.disk.disk = d; return v.disk }}
	for _, id := range rivalIDs {
		v.rivals[id] = v.cfg.Network.Join(t.Context(), raft.ServerAddress(id), nil)
		go v.follow(v.rivals[id].Consumer())
	}
	t.Cleanup(v.cutPower)
	return v
}

func (v *voter) start(writeDelay time.Duration) {
	v.disk = &volatileDisk{delay: writeDelay}
	var err error
	if v.node, err = Open(v.cfg, &list{}); err != nil {
		v.t.Fatal(err)
	}
}

func (v *voter) cutPower() {
	if v.node == nil {
		return
	}
	v.disk.off.Store(true)
	if err := v.node.Close(); err != nil {
		v.t.Error(err)
	}
	v.node = nil
}

func (v *voter) follow(requests <-chan raft.RPC) {
	for {
		select {
		case <-v.t.Context().Done():
			return
		case rpc := <-requests:
			switch req := rpc.Command.(type) {
			case *raft.RequestPreVoteRequest:
				rpc.Respond(&raft.RequestPreVoteResponse{Term: req.Term, Granted: true}, nil)
			case *raft.RequestVoteRequest:
				rpc.Respond(&raft.RequestVoteResponse{Term: req.Term, Granted: true}, nil)
			case *raft.AppendEntriesRequest:
				v.record(req.Term, "s1")
				rpc.Respond(&raft.AppendEntriesResponse{Term: req.Term, Success: true}, nil)
			}
		}
	}
}

func (v *voter) record(term uint64, candidate string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if earlier := v.votes[term]; earlier != "" && earlier != candidate {
		v.t.Errorf("in term %d it has voted for %s and for %s", term, earlier, candidate)
	}
	v.votes[term], v.last = candidate, max(v.last, term)
}

func (v *voter) lastTerm() uint64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.last
}

// ask requests the vote for a rival whose log ends in logTerm. The request is that of a leadership transfer, which
// a member considers even while it knows a leader.
func (v *voter) ask(rival string, term, logTerm uint64) (granted bool) {
	req := &raft.RequestVoteRequest{Term: term, LastLogTerm: logTerm, LastLogIndex: logTerm << 20, LeadershipTransfer: true,
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(rival), Addr: []byte(rival)}}
	var resp raft.RequestVoteResponse
	if v.rivals[rival].RequestVote("s1", "s1", req, &resp) != nil || !resp.Granted {
		return false
	}
	v.record(term, rival)
	return true
}

// The power is cut at random moments of elections, which a rival or the member itself has called. After each
// restart both rivals ask for the vote that was cast last. The clock is simulated.
func TestNoMemberVotesTwiceInATerm(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				v, random := newVoter(t), rand.New(rand.NewPCG(seed, 0))
				upTo := func(limit time.Duration) time.Duration { return time.Duration(random.Int64N(int64(limit))) }
				for range 60 {
					v.start(upTo(200 * time.Millisecond))
					for _, i := range random.Perm(len(rivalIDs)) {
						v.ask(rivalIDs[i], v.lastTerm(), v.lastTerm())
					}
					var election sync.WaitGroup
					if term, rival := v.node.Term()+1, rivalIDs[random.IntN(len(rivalIDs))]; random.IntN(2) == 0 {
						election.Go(func() { v.ask(rival, term, term) })
					} else {
						time.Sleep(DefaultTimeout) // soon after this, it stands for election itself
					}
					time.Sleep(upTo(2 * DefaultTimeout))
					v.cutPower()
					election.Wait()
				}
				count := map[string]int{}
				for _, candidate := range v.votes {
					count[candidate]++
				}
				if len(count) != len(v.cfg.Members) {
					t.Errorf("not every member has got a vote: %v", count)
				}
			})
		})
	}
}

// Raft stores the term of a vote and then its candidate. If only the term reached the disk, the member would restart
// with a vote for the previous candidate, and confirm that one without looking at its log.
func TestPowerCutInventsNoVote(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		v := newVoter(t)
		v.start(0)
		if !v.ask("s2", 5, 5) {
			t.Fatal("the first vote is refused")
		}
		store := v.node.store
		if err := errors.Join(store.SetUint64([]byte(termKey), 6), store.SetUint64([]byte(voteTermKey), 6), store.sync()); err != nil {
			t.Fatal(err)
		}
		v.cutPower()
		v.start(0)
		if v.ask("s2", 6, 0) {
			t.Error("a candidate with an empty log has got the vote")
		}
		if !v.ask("s3", 6, 6) {
			t.Error("a candidate with a current log is refused")
		}
	})
}
